/** Plans the drain of a broker, and submits partition moves to the cluster. */

import { nonRetryable } from "../../base/trouble.ts";
import { findDescribedValue } from "../../config/topic-settings.ts";
import { BROKERS_CALL } from "../../protocol/broker-report.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../protocol/messages/alter-partition-reassignments.ts";
import { OWNER_MOVE } from "../../protocol/own-tags.ts";
import { expectNone, expectSuccess } from "../client-troubles.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { task } from "../plain-errors.ts";
import { describeConfigs } from "./configs.ts";

export interface Move {
  readonly topic: string;
  readonly partition: number;
  readonly to: number;
}

/** The fields of a topic that a drain needs. */
export interface LedTopic {
  readonly name: string;
  readonly partitions: readonly { readonly partition: number; readonly leaderId: number }[];
}

interface Receiver {
  readonly nodeId: number;
  readonly rack: string | null;
  readonly marks: readonly string[];
}

const REFUSING_MARKS = ["leaving", "operator", "unwritable", "unreadable", "unproven", "unreachable", "keyless"];

type Homes = ReadonlyMap<string, readonly number[]>;

export const ZONE_SETTING = "weir.zone";
const TIMEOUT_MS = 30_000;

/**
 * Plans the partition moves that drain a broker. The plan covers only the topics that this user may describe, and the result lists those
 * topics too. The brokers in `alsoDrained` are drained by the same plan, and receive no partitions. Returns undefined if the broker is not
 * running.
 */
export async function prepareDrain(
  client: KafkaClient,
  nodeId: number,
  alsoDrained: readonly number[] = [],
): Promise<{ readonly topics: readonly LedTopic[]; readonly moves: readonly Move[] } | undefined> {
  const { brokers } = await client.retrying(() => client.metadata([]));
  if (!brokers.some((broker) => broker.nodeId === nodeId)) return undefined;
  // The plan treats partitions on the brokers in `alsoDrained` as if broker `nodeId` led them, so that one plan drains all these brokers.
  const topics = (await client.retrying(() => client.owners(null))).map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partition, leaderId }) => ({ partition, leaderId: alsoDrained.includes(leaderId) ? nodeId : leaderId })),
  }));
  const others = await client.retrying(() => listOthers(client, brokers, [nodeId, ...alsoDrained]));
  const homes = await client.retrying(() => findHomes(client, topics, others, nodeId));
  return { topics, moves: planDrain(topics, preferUnmarked(others), nodeId, homes) };
}

/**
 * Requests partition moves with AlterPartitionReassignments. It resolves when they are accepted, and they then continue in the background.
 */
export async function submitMoves(client: KafkaClient, moves: readonly Move[], isDrain: boolean): Promise<void> {
  const topics = [...Map.groupBy(moves, ({ topic }) => topic)].map(([name, ofTopic]) =>
    newReassignableTopic({
      name,
      partitions: ofTopic.map(({ partition, to }) => newReassignablePartition({ partitionIndex: partition, replicas: [to] })),
    }),
  );
  await client.retrying(async () => {
    const connection = await client.any();
    const answer = await connection.request(
      alterPartitionReassignmentsApi,
      newAlterPartitionReassignmentsRequest({ topics, timeoutMs: TIMEOUT_MS, unknownTaggedFields: OWNER_MOVE.write({ isDrain }) }),
    );
    expectSuccess(answer, task("the partitions cannot be moved", "move partitions", ["ALTER", "cluster"]));
    for (const { name, partitions } of answer.responses)
      for (const { partitionIndex, errorCode, errorMessage } of partitions)
        expectNone(errorCode, `partition ${partitionIndex} of topic ${name} cannot be moved`, errorMessage);
  });
}

/**
 * Lists the brokers that can receive the partitions of the drained brokers `drainedIds`. Brokers that are shutting down, are kept empty,
 * or are cordoned because of a fault (`REFUSING_MARKS`), are left out.
 */
async function listOthers(
  client: KafkaClient,
  brokers: readonly Omit<Receiver, "marks">[],
  drainedIds: readonly number[],
): Promise<readonly Receiver[]> {
  const reports = await askBroker(await client.any(), BROKERS_CALL, null);
  const marksOf = (wanted: number): readonly string[] => reports?.find(({ id }) => id === wanted)?.marks ?? [];
  return brokers
    .map(({ nodeId, rack }) => ({ nodeId, rack, marks: marksOf(nodeId) }))
    .filter(({ nodeId, marks }) => !drainedIds.includes(nodeId) && !marks.some((mark) => REFUSING_MARKS.includes(mark)));
}

/** Returns the ids of the brokers that are not cordoned, or of all if each is cordoned. */
function preferUnmarked(receivers: readonly Receiver[]): readonly number[] {
  const unmarked = receivers.filter(({ marks }) => marks.length === 0);
  return (unmarked.length > 0 ? unmarked : receivers).map(({ nodeId }) => nodeId);
}

/**
 * Maps each topic that is pinned to a zone by `weir.zone` to the brokers in that zone that can receive its partitions. A topic is left out
 * if there are none.
 */
async function findHomes(client: KafkaClient, topics: readonly LedTopic[], others: readonly Receiver[], nodeId: number): Promise<Homes> {
  if (new Set(others.map(({ rack }) => rack)).size < 2) return new Map();
  const led = topics.filter(({ partitions }) => partitions.some(({ leaderId }) => leaderId === nodeId));
  const zones = await readHomeZones(
    client,
    led.map(({ name }) => name),
  );
  return new Map(
    [...zones].flatMap(([name, zone]) => {
      const home = others.filter(({ rack }) => rack === zone);
      return home.length === 0 ? [] : [[name, preferUnmarked(home)] as const];
    }),
  );
}

/**
 * Maps topic names to their `weir.zone`. Topics whose settings this user may not read are missing. If a drain moves their partitions to
 * another zone, the balancer later moves them back.
 */
async function readHomeZones(client: KafkaClient, names: readonly string[]): Promise<ReadonlyMap<string, string>> {
  if (names.length === 0) return new Map();
  const results = await describeConfigs(await client.any(), ConfigResourceType.TOPIC, names, [ZONE_SETTING]);
  return new Map(
    results.flatMap(({ resourceName, configs }) => {
      const zone = findDescribedValue(configs, ZONE_SETTING);
      return zone ? [[resourceName, zone] as const] : [];
    }),
  );
}

/**
 * Plans the moves that drain broker `nodeId`. Each of its partitions goes to the broker of `brokerIds` that leads the fewest partitions at
 * that point. `homes` maps a topic that is pinned to a zone to the only brokers that may receive its partitions. It throws if there is
 * no other broker, even for a broker without partitions, because new partitions need one.
 */
export function planDrain(
  topics: readonly LedTopic[],
  brokerIds: readonly number[],
  nodeId: number,
  homes: Homes = new Map(),
): readonly Move[] {
  const counts = new Map(
    [brokerIds, ...homes.values()]
      .flat()
      .filter((id) => id !== nodeId)
      .map((id) => [id, 0]),
  );
  if (counts.size === 0)
    throw nonRetryable(
      "no-other-broker",
      `no other broker is running that could take the partitions of broker ${nodeId}`,
      "start or undrain another broker first; or stop this one: its partitions are there again when it, or another broker, starts",
    );
  const led: Omit<Move, "to">[] = [];
  for (const { name, partitions } of topics) {
    for (const { partition, leaderId } of partitions) {
      if (leaderId === nodeId) led.push({ topic: name, partition });
      else if (counts.has(leaderId)) counts.set(leaderId, (counts.get(leaderId) ?? 0) + 1);
    }
  }
  return led.map((partition) => {
    const receivers = homes.get(partition.topic) ?? brokerIds;
    const [fewest] = [...counts]
      .filter(([id]) => receivers.includes(id))
      .sort(([leftId, left], [rightId, right]) => left - right || leftId - rightId);
    const [to, held] = fewest!;
    counts.set(to, held + 1);
    return { ...partition, to };
  });
}
