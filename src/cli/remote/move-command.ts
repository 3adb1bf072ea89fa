/** `weir cluster move` and `weir cluster drain`: reassign partitions as Kafka's tools do, and wait until the new leaders serve them. */

import { invalidValue, nonRetryable, type Trouble } from "../../base/trouble.ts";
import { orderMark } from "../../client/admin/brokers.ts";
import { findMachine, listOnMachine, nameBrokers } from "../../client/admin/machines.ts";
import { type LedTopic, type Move, prepareDrain, submitMoves } from "../../client/admin/moves.ts";
import { expectNone, expectSuccess } from "../../client/client-troubles.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { askBroker } from "../../client/own-calls.ts";
import { BROKERS_CALL } from "../../protocol/broker-report.ts";
import { describeLogDirsApi, newDescribeLogDirsRequest } from "../../protocol/messages/describe-log-dirs.ts";
import {
  listPartitionReassignmentsApi,
  newListPartitionReassignmentsRequest,
} from "../../protocol/messages/list-partition-reassignments.ts";
import { counted, renderJson } from "../output.ts";
import { showWait } from "../progress.ts";
import { hasStatusLine } from "../status-line.ts";
import { writeLine } from "../terminal.ts";
import type { BrokerSession } from "./broker-session.ts";
import { awaitReplicas, renderReplicas } from "./drain-replicas.ts";

const POLL_MS = 200;
/**
 * When ListPartitionReassignments no longer lists a move, Metadata is polled up to this many more times for the new leader. Then the move
 * counts as failed. The broker that answers Metadata may learn of the new leader a moment late.
 */
const MAX_GONE_POLLS = 25;
/**
 * How often `weir cluster drain` lists a broker's partitions and moves them away before it gives up. One round may not be enough, because
 * topics that are created meanwhile can get partitions on that broker.
 */
const MAX_DRAIN_ROUNDS = 10;

export async function movePartitions(session: BrokerSession, names: readonly string[], to: number): Promise<void> {
  const { client, output, print } = session;
  const wanted = names.map(parseName);
  const topics = await client.retrying(() => client.topics([...new Set(wanted.map(({ topic }) => topic))]));
  const moves = wanted.flatMap(({ topic, partitions }) => {
    const count = topics.find(({ name }) => name === topic)?.partitions.length ?? 0;
    const unknown = partitions?.find((partition) => partition >= count);
    if (unknown !== undefined) throw invalidValue("<partitions>", `${topic}:${unknown}`, `topic ${topic} has partitions 0 to ${count - 1}`);
    return (partitions ?? Array.from({ length: count }, (_, partition) => partition)).map((partition) => ({ topic, partition, to }));
  });
  await moveAll(session, moves);
  await print(output === "json" ? renderJson({ moved: moves.length, to }) : `moved ${count(moves.length)} to broker ${to}\n`);
}

export async function drainBroker(session: BrokerSession, nodeId: number, isKeptEmpty = false): Promise<void> {
  const { client, output, print } = session;
  const moved = await moveAllAway(session, [nodeId], isKeptEmpty);
  const remainingReplicas = await awaitReplicas(client, nodeId, isKeptEmpty);
  if (output === "json") return void (await print(renderJson({ drained: nodeId, moved, remainingReplicas })));
  await print(`broker ${nodeId} has no partitions; ${count(moved)} moved\n`);
  // Further notes go to stderr, because scripts expect the line above to be all of stdout.
  const note = (await describeNeighbours(client, nodeId)) + renderReplicas(nodeId, remainingReplicas, isKeptEmpty);
  if (note !== "") writeLine(2, note);
}

/**
 * Returns a note that the other brokers on the machine of `nodeId` were not drained. Returns "" if the machine has no other broker, or if
 * that is unknown.
 */
async function describeNeighbours(client: KafkaClient, nodeId: number): Promise<string> {
  const reports = (await client.retrying(async () => askBroker(await client.any(), BROKERS_CALL, null))) ?? [];
  const onMachine = listOnMachine(reports, nodeId);
  const neighbours = onMachine.filter((id) => id !== nodeId);
  if (neighbours.length === 0) return "";
  const hasOthers = reports.some(({ id, state }) => state === "serving" && !onMachine.includes(id));
  return `this drain leaves out ${nameBrokers(neighbours)} on the same machine${hasOthers ? "; --machine drains the whole machine" : ""}\n`;
}

export async function drainMachine(session: BrokerSession, nodeId: number): Promise<void> {
  const { client, output, print } = session;
  const { name, nodeIds, hasOthers } = await findMachine(client, nodeId);
  if (!hasOthers)
    throw nonRetryable("no-other-broker", `no broker outside of machine ${name} can take partitions`, "start or undrain another machine");
  const moved = await moveAllAway(session, nodeIds, true);
  const remaining = await Array.fromAsync(nodeIds, (holder) => awaitReplicas(client, holder, true));
  if (output === "json") {
    const remainingReplicas = nodeIds.flatMap((holder, at) => remaining[at]!.map((replica) => ({ ...replica, holder })));
    return void (await print(renderJson({ drained: nodeId, machine: name, brokers: nodeIds, moved, remainingReplicas })));
  }
  await print(`machine ${name} (${nameBrokers(nodeIds)}) has no partitions; ${count(moved)} moved\n`);
  writeLine(2, nodeIds.map((holder, at) => renderReplicas(holder, remaining[at]!, true)).join(""));
}

/**
 * Moves all partitions from the brokers `nodeIds` to the other brokers, and returns the number moved. With `isKeptEmpty`, these brokers are
 * first marked so that they get no new partitions.
 */
async function moveAllAway(session: BrokerSession, nodeIds: readonly number[], isKeptEmpty: boolean): Promise<number> {
  const { client } = session;
  let moved = 0;
  let wereHidden = false;
  for (let round = 0; round < MAX_DRAIN_ROUNDS; round++) {
    const plan = await prepareDrain(client, nodeIds[0]!, nodeIds.slice(1));
    if (plan === undefined) throw invalidValue("<id>", String(nodeIds[0]), "`weir cluster brokers` shows the brokers that are running");
    const { topics, moves } = plan;
    // Mark all brokers of the machine as "keep empty" concurrently. WAL replicas start to leave a broker as soon as it is marked, and they
    // must not move to another broker of the same machine.
    if (isKeptEmpty && round === 0) await Promise.all(nodeIds.map((nodeId) => orderMark(client, { nodeId, isKeptEmpty })));
    if (moves.length > 0) {
      await moveAll(session, moves, true);
      moved += moves.length;
      wereHidden = false;
      continue;
    }
    const hidden = await Promise.all(nodeIds.map((nodeId) => client.retrying(() => countRemaining(client, nodeId, topics))));
    const at = hidden.findIndex((each) => each > 0);
    if (at < 0) return moved;
    // The broker still leads partitions that Metadata did not show to this user. They may belong to a topic that was created a moment ago,
    // so try once more. If it happens twice in a row, assume that ACLs hide them.
    if (wereHidden) throw hiddenTrouble(nodeIds[at]!, hidden[at]!, moved);
    wereHidden = true;
  }
  throw nonRetryable(
    "drain-incomplete",
    `${nameBrokers(nodeIds)} ${nodeIds.length === 1 ? "receives" : "receive"} new partitions as fast as they are moved away`,
    "stop the broker: it hands its partitions over before it ends",
  );
}

/**
 * Counts the partitions that a broker still leads after a drain has moved all partitions of the `visible` topics. Some may remain, because
 * Metadata hides the topics that this user may not describe.
 */
async function countRemaining(client: KafkaClient, nodeId: number, visible: readonly LedTopic[]): Promise<number> {
  const failure = `the partitions of broker ${nodeId} cannot be counted`;
  const reports = await askBroker(await client.any(), BROKERS_CALL, null, failure);
  const reported = reports?.find(({ id }) => id === nodeId)?.partitions;
  if (reported !== undefined) return reported;
  // Apache Kafka reports no partition count. DescribeLogDirs is used instead, because it names all topics.
  const dirs = await (await client.broker(nodeId)).request(describeLogDirsApi, newDescribeLogDirsRequest({ topics: null }));
  expectNone(dirs.errorCode, failure);
  const names = new Set(visible.map(({ name }) => name));
  return dirs.results.flatMap(({ topics }) => topics.flatMap(({ name, partitions }) => (names.has(name) ? [] : partitions))).length;
}

function hiddenTrouble(nodeId: number, hidden: number, moved: number): Trouble {
  return nonRetryable(
    "drain-incomplete",
    `broker ${nodeId} still has ${count(hidden)} of topics that ACLs hide from this user; ${count(moved)} moved`,
    "repeat the command as a user with DESCRIBE on all topics, or stop the broker: it hands its partitions over before it ends",
  );
}

/** Parses "orders" or "orders:0,3". Throws Trouble "usage". */
function parseName(text: string): { readonly topic: string; readonly partitions: readonly number[] | undefined } {
  const [topic = "", list, ...rest] = text.split(":");
  if (topic === "" || rest.length > 0 || (list !== undefined && !/^\d{1,9}(?:,\d{1,9})*$/.test(list)))
    throw invalidValue("<partitions>", text, "use TOPIC, or TOPIC:PARTITION,PARTITION");
  return { topic, partitions: list === undefined ? undefined : [...new Set(list.split(",").map(Number))] };
}

async function moveAll(session: BrokerSession, moves: readonly Move[], isDrain = false): Promise<void> {
  await submitMoves(session.client, moves, isDrain);
  await awaitMoves(session, moves);
}

async function awaitMoves(session: BrokerSession, moves: readonly Move[]): Promise<void> {
  const { client } = session;
  let left = moves;
  const describe = (): string => `${moves.length - left.length} of ${count(moves.length)} moved`;
  using _ = showWait(client.options.clock, describe);
  for (let gonePolls = 0; ; gonePolls++) {
    const names = [...new Set(left.map(({ topic }) => topic))];
    const leaders = new Map<string, number>();
    for (const { name, partitions } of await client.retrying(() => client.owners(names)))
      for (const { partition, leaderId } of partitions) leaders.set(`${name}:${partition}`, leaderId);
    const before = left.length;
    left = left.filter((move) => leaders.get(nameOf(move)) !== move.to);
    if (left.length < before && moves.length > 1 && !hasStatusLine()) writeLine(2, describe());
    const [first] = left;
    if (first === undefined) return;
    if (gonePolls > MAX_GONE_POLLS) throw droppedTrouble(first, left.length);
    const underWay = await client.retrying(() => listUnderWay(session));
    if (left.some((move) => underWay.has(nameOf(move)))) gonePolls = 0;
    await client.options.clock.sleep(POLL_MS);
  }
}

/** Returns "TOPIC:PARTITION" for each ongoing move, regardless of who requested it. */
async function listUnderWay({ client }: BrokerSession): Promise<ReadonlySet<string>> {
  const connection = await client.any();
  const answer = await connection.request(listPartitionReassignmentsApi, newListPartitionReassignmentsRequest({ topics: null }));
  expectSuccess(answer, "the moves cannot be listed");
  return new Set(
    answer.topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex }) => nameOf({ topic: name, partition: partitionIndex })),
    ),
  );
}

const nameOf = ({ topic, partition }: Omit<Move, "to">): string => `${topic}:${partition}`;

function droppedTrouble({ topic, partition, to }: Move, leftCount: number): Trouble {
  return nonRetryable(
    "move-ended",
    `${count(leftCount)} did not move, the first is ${topic}:${partition}: the move was cancelled, or broker ${to} has stopped`,
    "`weir cluster brokers` shows which brokers serve; then try again",
  );
}

const count = (partitions: number): string => counted(partitions, "partition");
