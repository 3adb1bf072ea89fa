/**
 * The commands `weir topic fork` and `restore-uncleaned`. Both create a topic that begins with the log of another topic, and shares that
 * topic's objects in the bucket. `client/admin/fork.ts` creates the fork itself.
 */

import { invalidValue, nonRetryable, Trouble } from "../../base/trouble.ts";
import { createFork, type Fork, type Offsets } from "../../client/admin/fork.ts";
import { readCommitted } from "../../client/admin/groups/committed-offsets.ts";
import { alterShareStarts, readShareStarts } from "../../client/admin/groups/share-offsets.ts";
import { expectNone } from "../../client/client-troubles.ts";
import { LATEST, readOffsets } from "../../client/consumer.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { findCopyWarnings, refuseLostSchemas } from "../../client/registry/topic-subjects.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../protocol/messages/offset-commit.ts";
import { renderJson, renderLines, renderTable } from "../output.ts";
import { parseSettings } from "../setting-arguments.ts";
import type { BrokerSession } from "./broker-session.ts";
import { type Place, parsePlace, refuseTimeAsOffset, showTimeOf } from "./records/positions.ts";

export interface ForkArguments {
  readonly source: string;
  readonly name: string;
  readonly at: string;
  readonly withGroup: readonly string[];
  /** The topic settings from `--config`, each as "KEY=VALUE". */
  readonly config: readonly string[];
  /** Whether the fork includes the records that log compaction has removed. */
  readonly isUncleaned: boolean;
  readonly withoutSchemas?: boolean;
}

export async function forkTopic({ client, output, print, warn }: BrokerSession, args: ForkArguments): Promise<void> {
  const { source, name, withGroup: groups, isUncleaned } = args;
  const point = parsePlace("--at", args.at, client.options.clock.wallMs());
  const time = showTimeOf(point);
  await refuseLostSchemas(client, args, args.withoutSchemas);
  const fork = await client.retrying(() => forkAsAsked(client, args, point));
  if (fork.lacksSettings) {
    warn(
      `topic ${name} has none of the settings of ${source}, because this user may not describe them; it keeps all records unless --config says otherwise`,
    );
  }
  if (fork.tableWarning !== undefined) warn(fork.tableWarning);
  for (const warning of await findCopyWarnings(client, { source, name })) warn(warning);
  // `forkedAt` has, for each partition, the offset at which the fork branches off from its source. It normally comes from the fork's
  // settings. If the user may not describe those, the new topic's end offsets are used instead.
  const forkedAt = fork.forkedAt ?? (await client.retrying(async () => readOffsets(client, (await client.topics([name]))[0]!, LATEST)));
  const { completeFrom } = fork;
  for (const group of groups) await client.retrying(() => copyOffsets(client, group, source, name, forkedAt));
  const partitions = [...forkedAt]
    .sort(([left], [right]) => left - right)
    .map(([partition, offset]) => ({ partition, ...(completeFrom && { completeFrom: completeFrom.get(partition)! }), forkedAt: offset }));
  if (output === "json") await print(renderJson({ topic: name, source, time, partitions, groups }));
  else {
    await print(`${isUncleaned ? "restored" : "forked"} topic ${source} as ${name}${time === undefined ? "" : ` at ${time}`}\n`);
    const titles = ["partition", ...(completeFrom === undefined ? [] : ["complete from"]), "forked at"];
    await print(renderTable(titles, partitions.map(Object.values)));
    await print(renderLines(groups.map((group) => `copied the offsets of group ${group}`)));
  }
}

async function forkAsAsked(client: KafkaClient, { source, name, at, config, isUncleaned }: ForkArguments, point: Place): Promise<Fork> {
  const settings = parseSettings("--config", config);
  const [topic] = await client.topics([source]);
  if (topic === undefined) throw nonRetryable("unknown-topic", `there is no topic ${source}`);
  if (point.kind === "offset") {
    const last = [...(await readOffsets(client, topic, LATEST)).values()].reduce((most, end) => (end > most ? end : most), 0n);
    refuseTimeAsOffset("--at", point, [last]);
    if (last < point.offset) throw invalidValue("--at", at, `no partition of ${source} ends above offset ${last}`);
  }
  return createFork(client, topic, { name, settings, at: point, isUncleaned });
}

/**
 * Copies a group's committed offsets from the source topic to the fork. An offset after the fork point is lowered to that point, because
 * the later records are not in the fork.
 */
async function copyOffsets(client: KafkaClient, groupId: string, source: string, name: string, forkedAt: Offsets): Promise<void> {
  const committed = (await readCommitted(client, groupId)).find((topic) => topic.name === source)?.partitions ?? [];
  const partitions = committed.flatMap(({ partitionIndex, committedOffset, metadata }) => {
    const end = forkedAt.get(partitionIndex);
    if (committedOffset < 0n || end === undefined) return [];
    return [
      newOffsetCommitRequestPartition({
        partitionIndex,
        committedOffset: BigInt(Math.min(Number(committedOffset), Number(end))),
        committedMetadata: metadata,
      }),
    ];
  });
  if (partitions.length === 0) {
    if (await copyShareStarts(client, groupId, source, name, forkedAt)) return;
    const message = `topic ${name} was forked, but group ${groupId} has no offsets of topic ${source} to copy`;
    throw nonRetryable("no-offsets", message);
  }
  const coordinator = await client.coordinator(groupId);
  const request = newOffsetCommitRequest({ groupId, topics: [newOffsetCommitRequestTopic({ name, partitions })] });
  const answer = await coordinator.request(offsetCommitApi, request, { max: 9 });
  for (const { errorCode } of answer.topics[0]?.partitions ?? []) {
    if (errorCode === ErrorCodes.UNKNOWN_MEMBER_ID) throw groupIsActive(groupId, name);
    expectNone(errorCode, `topic ${name} was forked, but the offsets of group ${groupId} were not copied`);
  }
}

/**
 * Copies a share group's start offsets from the source topic to the fork. Records above a start offset that were already acknowledged in
 * the source are delivered again from the fork. Returns false if the group has no start offsets.
 */
async function copyShareStarts(client: KafkaClient, groupId: string, source: string, name: string, forkedAt: Offsets): Promise<boolean> {
  const starts = (await readShareStarts(client, groupId)).flatMap(({ topic, partition, start }) => {
    const end = forkedAt.get(partition);
    return topic !== source || start === null || end === undefined
      ? []
      : [{ topic: name, partition, offset: BigInt(Math.min(Number(start), Number(end))) }];
  });
  if (starts.length === 0) return false;
  try {
    await alterShareStarts(client, groupId, starts, `topic ${name} was forked, but the offsets of group ${groupId} were not copied`);
  } catch (error) {
    throw error instanceof Trouble && error.code === "non-empty-group" ? groupIsActive(groupId, name) : error;
  }
  return true;
}

function groupIsActive(groupId: string, name: string): Trouble {
  const message = `topic ${name} was forked, but the offsets of group ${groupId} were not copied, because the group has members`;
  return nonRetryable("group-active", message, "stop its consumers, delete the fork and repeat the command");
}
