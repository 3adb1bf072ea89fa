/** `weir topic fork` and `restore-uncleaned`: a new topic that begins with the log of another one and shares its objects. The broker's part is in `api/topics/topic-fork.ts`. */

import { Trouble } from "../../base/trouble.ts";
import { readCommitted } from "../../client/admin/groups/committed-offsets.ts";
import { alterShareStarts, readShareStarts } from "../../client/admin/groups/share-offsets.ts";
import { expectNone } from "../../client/client-troubles.ts";
import { byLeader, LATEST, readOffsets } from "../../client/consumer.ts";
import type { KafkaClient, TopicInfo } from "../../client/kafka-client.ts";
import { FORK_AT, FORK_COMPLETE_FROM, FORK_INHERITED, FORK_SOURCE, FORK_UNCLEANED } from "../../config/fork-settings.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type CreatableTopicResult,
  createTopicsApi,
  newCreatableTopic,
  newCreatableTopicConfig,
  newCreateTopicsRequest,
} from "../../protocol/messages/create-topics.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../protocol/messages/offset-commit.ts";
import { invalidValue, renderJson, renderTable } from "../output.ts";
import type { BrokerSession } from "./broker-session.ts";
import { parseFrom } from "./consume-command.ts";
import { parseTopicConfig } from "./topic-command.ts";

const TIMEOUT_MS = 30_000;

export interface ForkArguments {
  readonly source: string;
  readonly name: string;
  readonly at: string;
  readonly groups: readonly string[];
  /** "KEY=VALUE" each. */
  readonly configs: readonly string[];
  /** With what log compaction has removed. */
  readonly isUncleaned: boolean;
}

/** By partition. */
type Offsets = ReadonlyMap<number, bigint>;

export async function forkTopic({ client, output, print, warn }: BrokerSession, args: ForkArguments): Promise<number> {
  const { source, name, groups, isUncleaned } = args;
  const created = await client.retrying(() => createFork(client, args));
  if (created?.configs?.some((setting) => setting.name === FORK_INHERITED) === true) {
    warn(
      `topic ${name} has none of the settings of ${source}, because this user may not describe them; it keeps all records unless --config says otherwise`,
    );
  }
  // Whoever may not see settings sees the fork's end.
  const forkedAt =
    findOffsets(created, FORK_AT) ?? (await client.retrying(async () => readOffsets(client, (await client.topics([name]))[0]!, LATEST)));
  const completeFrom = findOffsets(created, FORK_COMPLETE_FROM);
  for (const group of groups) await client.retrying(() => copyOffsets(client, group, source, name, forkedAt));
  const partitions = [...forkedAt]
    .sort(([left], [right]) => left - right)
    .map(([partition, offset]) => ({ partition, ...(completeFrom && { completeFrom: completeFrom.get(partition)! }), forkedAt: offset }));
  if (output === "json") await print(renderJson({ topic: name, source, partitions, groups }));
  else {
    await print(`${isUncleaned ? "restored" : "forked"} topic ${source} as ${name}\n`);
    const titles = ["partition", ...(completeFrom === undefined ? [] : ["complete from"]), "forked at"];
    await print(renderTable(titles, partitions.map(Object.values)));
    for (const group of groups) await print(`copied the offsets of group ${group}\n`);
  }
  return 0;
}

function findOffsets(created: CreatableTopicResult | undefined, setting: string): Offsets | undefined {
  const offsets = created?.configs?.find(({ name }) => name === setting)?.value?.split(",");
  return offsets && new Map(offsets.map((offset, partition) => [partition, BigInt(offset)]));
}

async function createFork(
  client: KafkaClient,
  { source, name, at, configs, isUncleaned }: ForkArguments,
): Promise<CreatableTopicResult | undefined> {
  const settings = configs.map(parseTopicConfig);
  const [topic] = await client.topics([source]);
  if (topic === undefined) throw new Trouble({ code: "unknown-topic", message: `there is no topic ${source}`, retryable: false });
  settings.push([FORK_SOURCE, source], [FORK_AT, await planEnds(client, topic, at)]);
  if (isUncleaned) settings.push([FORK_UNCLEANED, "true"]);
  const failure = `topic ${source} was not ${isUncleaned ? "restored" : "forked"}`;
  const wanted = newCreatableTopic({
    name,
    numPartitions: -1,
    replicationFactor: -1,
    configs: settings.map(([key, value]) => newCreatableTopicConfig({ name: key, value })),
  });
  const ask = async (nodeId: number | undefined): Promise<CreatableTopicResult | undefined> => {
    const validateOnly = nodeId !== undefined;
    const broker = nodeId === undefined ? await client.controller() : await client.broker(nodeId);
    const answer = await broker.request(createTopicsApi, newCreateTopicsRequest({ topics: [wanted], timeoutMs: TIMEOUT_MS, validateOnly }));
    const result = answer.topics[0];
    expectNone(result?.errorCode ?? ErrorCodes.UNKNOWN_SERVER_ERROR, failure, result?.errorMessage);
    return result;
  };
  const leaders = [...byLeader(topic).keys()];
  // Each of several owners uploads what it has; a single one does so when it is asked to fork.
  if (leaders.length > 1) await Promise.all(leaders.map(ask));
  return ask(undefined);
}

/** In the form of the setting: for each partition an offset, with "+" for its whole log. */
async function planEnds(client: KafkaClient, topic: TopicInfo, at: string): Promise<string> {
  const from = parseFrom(at, "--at");
  const ends = await readOffsets(client, topic, LATEST);
  const places = from.kind === "place" && from.timestamp !== LATEST ? await readOffsets(client, topic, from.timestamp) : undefined;
  const wanted = (partition: number): bigint => (from.kind === "offset" ? from.offset : (places?.get(partition) ?? -1n));
  const partitions = topic.partitions.map((each) => each.partition).sort((left, right) => left - right);
  if (from.kind === "offset" && partitions.every((partition) => (ends.get(partition) ?? 0n) < from.offset)) {
    const last = partitions.reduce((most, partition) => ((ends.get(partition) ?? 0n) > most ? ends.get(partition)! : most), 0n);
    throw invalidValue("--at", at, `no partition of ${topic.name} ends above offset ${last}`);
  }
  const plan = partitions.map((partition) => {
    const end = ends.get(partition) ?? 0n;
    const offset = wanted(partition);
    return offset < 0n || offset >= end ? `${end}${offset === end ? "" : "+"}` : `${offset}`;
  });
  return plan.join(",");
}

/** An offset behind the fork's beginning becomes that one: what the group has read there is not in the fork. */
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
    throw new Trouble({ code: "no-offsets", message, retryable: false });
  }
  const coordinator = await client.coordinator(groupId);
  const request = newOffsetCommitRequest({ groupId, topics: [newOffsetCommitRequestTopic({ name, partitions })] });
  const answer = await coordinator.request(offsetCommitApi, request, { max: 9 });
  for (const { errorCode } of answer.topics[0]?.partitions ?? []) {
    if (errorCode === ErrorCodes.UNKNOWN_MEMBER_ID) throw groupIsActive(groupId, name);
    expectNone(errorCode, `topic ${name} was forked, but the offsets of group ${groupId} were not copied`);
  }
}

/** Only the start offsets: records above them that are finished in the source are delivered again from the fork. False: the group has none. */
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
  return new Trouble({
    code: "group-active",
    message,
    remedy: "stop its consumers, delete the fork and repeat the command",
    retryable: false,
  });
}
