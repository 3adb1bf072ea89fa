/**
 * Forks a topic. The fork is a new topic that starts with the source's records, and shares their objects in the bucket instead of copying
 * them. The broker's part is in `api/topics/topic-fork.ts`.
 */

import { FORK_AT, FORK_COMPLETE_FROM, FORK_INHERITED, FORK_LEFT_TABLE, FORK_SOURCE, FORK_UNCLEANED } from "../../config/fork-settings.ts";
import type { CreatableTopicResult } from "../../protocol/messages/create-topics.ts";
import { byLeader, LATEST, readOffsets } from "../consumer.ts";
import type { KafkaClient, TopicInfo } from "../kafka-client.ts";
import { task } from "../plain-errors.ts";
import type { StartTarget } from "./groups/offset-plan.ts";
import { requestTopic, type WantedTopic } from "./topic-changes.ts";

/** Maps each partition number to an offset. */
export type Offsets = ReadonlyMap<number, bigint>;

export interface WantedFork extends Pick<WantedTopic, "name" | "settings"> {
  readonly at: StartTarget;
  /** Whether the fork includes the records that log compaction has removed. */
  readonly isUncleaned: boolean;
}

export interface Fork {
  /** The offset at which each partition was forked. It is undefined if this user may not describe the fork's settings. */
  readonly forkedAt: Offsets | undefined;
  readonly completeFrom: Offsets | undefined;
  /** True if the fork has got none of the source topic's settings, because this user may not describe them. */
  readonly lacksSettings: boolean;
  /** A warning if the source has an Iceberg table, because the fork does not inherit it. */
  readonly tableWarning: string | undefined;
}

/**
 * Creates a fork of the topic `source`: a new topic that starts with its records up to the position `at`. It does not retry, and rejects
 * with a Trouble.
 */
export async function createFork(client: KafkaClient, source: TopicInfo, { name, settings, at, isUncleaned }: WantedFork): Promise<Fork> {
  const ofFork: [string, string][] = [
    [FORK_SOURCE, source.name],
    [FORK_AT, await planEnds(client, source, at)],
  ];
  if (isUncleaned) ofFork.push([FORK_UNCLEANED, "true"]);
  const wanted = { name, settings: [...settings, ...ofFork] };
  const failure = task(
    `topic ${source.name} was not ${isUncleaned ? "restored" : "forked"}`,
    `make topic ${wanted.name} from topic ${source.name}`,
    ["READ", "topic", source.name],
    ["CREATE", "topic", wanted.name],
  );
  const leaders = [...byLeader(source).keys()];
  // A fork shares objects in the bucket, so each leader of the source must first upload its latest records. With several leaders, a
  // validate-only CreateTopics request to each triggers that upload. A single leader uploads when it receives the real request.
  if (leaders.length > 1) await Promise.all(leaders.map(async (id) => requestTopic(await client.broker(id), wanted, failure, true)));
  const created = await requestTopic(await client.controller(), wanted, failure);
  return {
    forkedAt: findOffsets(created, FORK_AT),
    completeFrom: findOffsets(created, FORK_COMPLETE_FROM),
    lacksSettings: created.configs?.some((setting) => setting.name === FORK_INHERITED) === true,
    tableWarning: findTableWarning(created),
  };
}

export function findTableWarning({ name, configs }: CreatableTopicResult): string | undefined {
  const mode = configs?.find((setting) => setting.name === FORK_LEFT_TABLE)?.value ?? undefined;
  return mode && `topic ${name} has no table, because the weir.table settings are not inherited; to build one, set weir.table=${mode}`;
}

function findOffsets(created: CreatableTopicResult, setting: string): Offsets | undefined {
  const offsets = created.configs?.find(({ name }) => name === setting)?.value?.split(",");
  return offsets && new Map(offsets.map((offset, partition) => [partition, BigInt(offset)]));
}

/**
 * Returns the value of the topic setting `FORK_AT`, which lists for each partition the offset at which the fork ends, such as "120,98+". A
 * "+" after an offset means that the fork takes the partition's whole log.
 */
async function planEnds(client: KafkaClient, topic: TopicInfo, at: StartTarget): Promise<string> {
  const ends = await readOffsets(client, topic, LATEST);
  const places = at.kind === "place" && at.timestamp !== LATEST ? await readOffsets(client, topic, at.timestamp) : undefined;
  const plan = topic.partitions.map(({ partition }) => {
    const end = ends.get(partition) ?? 0n;
    const offset = at.kind === "offset" ? at.offset : (places?.get(partition) ?? -1n);
    return offset < 0n || offset >= end ? `${end}${offset === end ? "" : "+"}` : `${offset}`;
  });
  return plan.join(",");
}
