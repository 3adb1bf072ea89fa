/**
 * Which partitions a broker that has joined takes from the others, by number. The broker with the most gives first, down to its own share, and mostly of the
 * topics of which the newcomer has the fewest, so that the load of a topic is spread.
 *
 * A partition that a client has assigned to a broker stays with that broker, and returns to it first when it comes back.
 */

import { assert } from "../../base/assert.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { getAssignment } from "../../metadata/replica-assignments.ts";
import { BATCH_PARTITIONS } from "../../partition/hand-over.ts";
import type { StreamId } from "../../storage/types.ts";

/** A broker that lacks no more than this part of its share has enough: moves cost a pause. */
const LITTLE = 0.1;

/** Partitions by topic. */
type Holding = Map<string, number[]>;

/**
 * The next batch, all of it from one broker. Empty: the newcomer has its share. A partition of a coordinator comes alone, since its groups or transactions have to
 * be loaded again. `hasBegun`: the share is filled up, however little is left. `silent`: brokers that neither give nor count.
 */
export function planBalance(image: ClusterImage, nodeId: number, hasBegun: boolean, silent: readonly number[] = []): readonly StreamId[] {
  const answering = listServing(image).filter((broker) => !silent.includes(broker.nodeId));
  const holdings = new Map<number, Holding>(answering.map((broker) => [broker.nodeId, new Map()]));
  const own = holdings.get(nodeId);
  if (own === undefined) return [];
  /** By their present owner: partitions that are assigned to the newcomer. */
  const returning = new Map<number, StreamId[]>();
  for (const { topicId, partitionCount } of image.topics()) {
    for (let partition = 0; partition < partitionCount; partition++) {
      const { ownerNodeId = -1, term = 0 } = image.getPartition(topicId, partition) ?? {};
      const holding = holdings.get(ownerNodeId);
      if (holding === undefined) continue;
      const assignedTo = getAssignment(image, topicId, partition, term).replicas?.[0];
      if (assignedTo === nodeId && ownerNodeId !== nodeId) append(returning, ownerNodeId, { topicId, partition });
      // A partition whose assigned broker runs belongs to no share.
      if (assignedTo === undefined || !holdings.has(assignedTo)) append(holding, topicId, partition);
    }
  }
  const [returned] = returning.values();
  if (returned !== undefined) return cutBatch(image, returned.slice(0, BATCH_PARTITIONS));
  const counts = [...holdings.values()].map(countOf);
  const share = Math.floor(counts.reduce((sum, count) => sum + count, 0) / counts.length);
  const lacking = share - countOf(own);
  if (lacking <= (hasBegun ? 0 : share * LITTLE)) return [];

  const most = Math.max(...counts);
  const giver = [...holdings.values()].find((holding) => countOf(holding) === most);
  assert(giver !== undefined && giver !== own, `broker ${nodeId} lacks partitions, but no other broker has more`);
  return cutBatch(image, listMostUneven(giver, own).slice(0, Math.min(lacking, most - share, BATCH_PARTITIONS)));
}

function append<Key, Value>(lists: Map<Key, Value[]>, key: Key, value: Value): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [value]);
  else list.push(value);
}

function cutBatch(image: ClusterImage, wanted: readonly StreamId[]): readonly StreamId[] {
  const ordinary = wanted.filter(({ topicId }) => image.getTopicById(topicId)?.isInternal !== true);
  return ordinary.length > 0 ? ordinary : wanted.slice(0, 1);
}

/** All that the giver has, first those of the topics of which it has most more than the newcomer at that time. */
function listMostUneven(giver: Holding, own: Holding): readonly StreamId[] {
  const candidates: { readonly id: StreamId; readonly difference: number }[] = [];
  for (const [topicId, partitions] of giver) {
    const difference = partitions.length - (own.get(topicId)?.length ?? 0);
    for (const [taken, partition] of partitions.toReversed().entries()) {
      candidates.push({ id: { topicId, partition }, difference: difference - 2 * taken });
    }
  }
  return candidates.sort((left, right) => right.difference - left.difference).map(({ id }) => id);
}

function countOf(holding: Holding): number {
  let count = 0;
  for (const partitions of holding.values()) count += partitions.length;
  return count;
}
