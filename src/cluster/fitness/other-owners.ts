/**
 * Asks other brokers whether clients are using their partitions. A broker cannot see clients that fail to reach it, so it compares its own
 * traffic with that of the others to find out whether it is unreachable.
 */
import { ignoreTrouble } from "../../base/trouble.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import { type StreamId, streamKey } from "../../storage/types.ts";
import { DIRECTIONS, findLongestPause, isActiveWithin } from "../load/activity.ts";
import { type PartitionWork, WORK } from "../load/load-report.ts";

export interface OtherOwnersOptions {
  readonly metadata: { readonly image: ClusterImage };
  readonly peers: Pick<PeerNetwork, "request">;
  readonly nodeId: number;
}

const ASK_WITHIN_MS = 1_000;
/**
 * A partition counts as in use if it had client traffic within this many of the latest load samples (`WorkMeter`). A broker waits longer
 * than that for clients to follow a moved partition, so traffic from before the move does not count.
 */
const RECENT_SAMPLES = 3;
const COMPARED_BROKERS = 3;

/** Asks the other brokers that now lead `partitions`, and returns those partitions that have had recent client traffic there. */
export async function findResumed(options: OtherOwnersOptions, partitions: readonly StreamId[]): Promise<readonly PartitionWork[]> {
  const owners = partitions.flatMap((id) => options.metadata.image.getPartition(id.topicId, id.partition)?.ownerNodeId ?? []);
  const keys = new Set(partitions.map(streamKey));
  const measured = await ask(options, listOthers(options, owners));
  return measured.filter((work) => keys.has(streamKey(work)) && isRecent(work));
}

/**
 * Returns the partitions in `own`, which this broker leads, whose topic is busy on other brokers. Up to `COMPARED_BROKERS` brokers are
 * asked. A topic is busy if at least half of its partitions on those brokers have regular client traffic.
 */
export async function findBusyElsewhere(options: OtherOwnersOptions, own: readonly StreamId[]): Promise<readonly StreamId[]> {
  const byTopic = Map.groupBy(own, ({ topicId }) => topicId);
  const topics = [...options.metadata.image.topics()].filter(({ topicId }) => byTopic.has(topicId));
  const owners = new Map(topics.map(({ topicId, partitions }) => [topicId, partitions.map(({ ownerNodeId }) => ownerNodeId)]));
  const asked = listOthers(options, [...owners.values()].flat()).slice(0, COMPARED_BROKERS);
  const measured = Map.groupBy(await ask(options, asked), ({ topicId }) => topicId);
  return [...byTopic].flatMap(([topicId, partitions]) => {
    const count = owners.get(topicId)?.filter((owner) => asked.includes(owner)).length ?? 0;
    const isBusy = DIRECTIONS.some((direction) => {
      const used = (measured.get(topicId) ?? []).flatMap((work) => work[direction] || []);
      return 2 * used.length >= count && findLongestPause(used.reduce((all, bits) => all | bits, 0)) !== undefined;
    });
    return isBusy ? partitions : [];
  });
}

/**
 * Returns whether the partitions on other brokers have no clients either. Up to `COMPARED_BROKERS` leaders of non-internal partitions are
 * asked. The result is false if there is no such leader, or if one does not respond.
 */
export async function areOthersIdle(options: OtherOwnersOptions): Promise<boolean> {
  const { image } = options.metadata;
  const owners = [...image.topics()].flatMap(({ isInternal, partitions }) =>
    isInternal ? [] : partitions.map((each) => each.ownerNodeId),
  );
  const responses = await askEach(options, listOthers(options, owners).slice(0, COMPARED_BROKERS));
  const isUsed = (work: PartitionWork): boolean => image.getTopicById(work.topicId)?.isInternal === false && isRecent(work);
  return responses.length > 0 && responses.every((measured) => measured !== undefined && !measured.some(isUsed));
}

function isRecent({ writes = 0, reads = 0 }: PartitionWork): boolean {
  return isActiveWithin(writes | reads, RECENT_SAMPLES);
}

function listOthers({ nodeId }: OtherOwnersOptions, owners: readonly number[]): readonly number[] {
  return [...new Set(owners)].filter((owner) => owner !== nodeId && owner >= 0);
}

async function ask(options: OtherOwnersOptions, nodeIds: readonly number[]): Promise<readonly PartitionWork[]> {
  return (await askEach(options, nodeIds)).flatMap((work) => work ?? []);
}

function askEach({ peers }: OtherOwnersOptions, nodeIds: readonly number[]): Promise<(readonly PartitionWork[] | undefined)[]> {
  return Promise.all(nodeIds.map((nodeId) => peers.request(nodeId, WORK, null, ASK_WITHIN_MS).catch(ignoreTrouble)));
}
