/**
 * Sends the dead letters of a share group back to their source topics. Each HTTP request sends a limited number of them, which is called a
 * step. Dead letters are never deleted. The committed offsets of the consumer group GROUP.dead-letters record how far they were sent, and a
 * cluster-wide lock keeps two steps from running at once. So a repeated request sends no letter twice, at any broker. A letter is sent
 * twice only after a failure between its write and the offset commit.
 */

import { countBigRecords, type Gaps } from "../../../base/collections/offset-gaps.ts";
import { readConfigs } from "../../../client/admin/configs.ts";
import { commitOffsets, flattenCommitted, readCommitted } from "../../../client/admin/groups/committed-offsets.ts";
import { keyOf, readGroup } from "../../../client/admin/groups/group-view.ts";
import { earlierOf, laterOf, readBounds } from "../../../client/admin/groups/partition-bounds.ts";
import { readShareStarts } from "../../../client/admin/groups/share-offsets.ts";
import { readGaps } from "../../../client/admin/topics/read-gaps.ts";
import { Consumer } from "../../../client/consumer.ts";
import type { KafkaClient, TopicInfo } from "../../../client/kafka-client.ts";
import { Producer, splitBySize } from "../../../client/producer.ts";
import { findNamePrefix } from "../../../metadata/maps/tenants.ts";
import { DecodeError } from "../../../protocol/codec-error.ts";
import { ConfigResourceType } from "../../../protocol/config-resource.ts";
import type { RecordInput } from "../../../protocol/records.ts";
import { AclResource, Operation } from "../../../security/authorizer.ts";
import { NAME_SETTING, toLetterTopic } from "../../../share/dead-letters/letter-targets.ts";
import { ApiProblem } from "../problems.ts";
import { mayOnAny, mayOnGroup, mayOnTopic, type Scope } from "../scope.ts";
import type { DeadLetters, LetterReturn, LetterStep } from "./change-schemas.ts";
import { tryWithLock } from "./group-lock.ts";
import { FETCH_WAIT_MS, LetterSources, notReadYet, type Return, type Skip } from "./letter-sources.ts";

const STEP_LETTERS_MAX = 500;
export const STEP_BYTES_MAX = 4 * 1024 * 1024;
/**
 * How long one request that sends dead letters back may spend on reading them. It may then spend the same time on writing them to their
 * source topics.
 */
const STEP_MS = 3_000;
/**
 * A request that has already run for longer than this does not start to send dead letters back. Its lock, which keeps other requests from
 * sending the same letters, expires after 45 s.
 */
const LAST_SEND_MS = 20_000;
/**
 * The retention of the committed offsets that record how far the dead letters were sent back: a hundred years. If they expired after the
 * usual seven days, old letters would be sent again.
 */
const PROGRESS_RETENTION_MS = 3_155_760_000_000n;

const progressGroupOf = (groupId: string): string => `${groupId}.dead-letters`;

/**
 * The context of a request that sends dead letters back to their source topics. The request stops sending as soon as a quota throttles one
 * of its Produce responses.
 */
export interface ReturnScope extends Scope {
  /**
   * A separate Kafka client for fetching and producing the records, because a quota may throttle its connections. That must not delay the
   * request's main client, which commits the progress offsets and holds the cluster-wide lock.
   */
  readonly records: KafkaClient;
  onThrottle(throttleMs: number): void;
}

/** The dead letters of one partition that have not been sent back yet. */
interface Span {
  readonly gaps: Gaps;
  readonly partition: number;
  next: bigint;
  readonly end: bigint;
}

interface Letter {
  readonly span: Span;
  /** The next offset to read in the dead-letter partition after this letter. */
  readonly next: bigint;
  /**
   * The record to send back, or the reason to skip the letter. It is undefined if this entry only advances over offsets without records.
   */
  readonly outcome: Return | Skip | undefined;
}

export async function readDeadLetters(scope: Scope, groupId: string): Promise<Omit<DeadLetters, "allowed">> {
  const topic = await tryReadTopicName(scope, groupId);
  const { spans } = topic === undefined ? { spans: [] } : await readSpans(scope, groupId, topic, undefined);
  return { topic: topic ?? null, progressGroup: progressGroupOf(groupId), waiting: String(countWaiting(spans)) };
}

/**
 * Returns whether the user may read a share group's dead letters, and whether the user may send them back to their source topics. The
 * console offers only the permitted actions. A missing permission is not logged as an ACL denial.
 */
export function findLetterPermissions(scope: Scope, { topic, progressGroup }: Omit<DeadLetters, "allowed">): DeadLetters["allowed"] {
  const read = topic !== null && mayOnTopic(scope, Operation.READ, topic);
  const mayCommit = [progressGroup, `${progressGroup}.lock`].every((group) => mayOnGroup(scope, Operation.READ, group));
  return { read, sendBack: read && mayCommit && mayOnAny(scope, Operation.WRITE, AclResource.TOPIC) };
}

export async function returnLetters(scope: ReturnScope, groupId: string, request: LetterReturn): Promise<LetterStep> {
  const topic = await scope.kafka.retrying(() => tryReadTopicName(scope, groupId));
  if (topic === undefined) {
    const remedy = "set errors.deadletterqueue.topic.name for a share group";
    throw new ApiProblem(409, "no-dead-letter-topic", `group ${groupId} has no dead-letter topic`, { remedy });
  }
  const run = () => runStep(scope, groupId, topic, request);
  const step = await (request.dryRun ? run() : tryWithLock(scope.kafka, `${progressGroupOf(groupId)}.lock`, run));
  if (step !== undefined) return step;
  throw new ApiProblem(409, "return-in-progress", `another request is sending the dead letters of group ${groupId} back`, {
    remedy: "try again when it has ended",
  });
}

async function tryReadTopicName({ kafka, services }: Scope, groupId: string): Promise<string | undefined> {
  const group = await readGroup(kafka, groupId).catch((error: unknown) => {
    // Ignore a DecodeError. It shows that the group is not a share group, because only members of classic groups can have malformed
    // metadata.
    if (!(error instanceof DecodeError)) throw error;
  });
  if (group?.type !== "share") return undefined;
  const configs = await readConfigs(kafka, {
    title: `settings of group ${groupId}`,
    resourceType: ConfigResourceType.GROUP,
    resourceName: groupId,
  });
  const namePrefix = findNamePrefix(services.metadata.image, groupId);
  return toLetterTopic(namePrefix, configs.find(({ name }) => name === NAME_SETTING)?.value ?? "") || undefined;
}

/**
 * Returns, for each partition of the dead-letter topic, the offsets that have not been sent back. There are none if the topic does not
 * exist yet.
 */
async function readSpans(scope: Scope, groupId: string, topic: string, until: LetterStep["until"] | undefined) {
  const { kafka } = scope;
  if (!mayOnTopic(scope, Operation.DESCRIBE, topic))
    throw new ApiProblem(403, "topic-authorization-failed", `the dead-letter topic of group ${groupId} may not be described`);
  const committed = new Map(
    flattenCommitted(await readCommitted(kafka, progressGroupOf(groupId))).map((each) => [keyOf(each), each.offset]),
  );
  const { topics, starts, ends } = await readBounds(kafka, [{ topic, partition: 0 }], undefined);
  const limits = new Map(until?.map(({ partition, offset }) => [partition, BigInt(offset)]));
  const info = topics.get(topic);
  const gaps = info && (await readGaps(kafka, info, (partition) => ends.get(keyOf({ topic, partition }))));
  const spans = (info?.partitions ?? []).flatMap(({ partition }): Span[] => {
    const key = keyOf({ topic, partition });
    const logEnd = ends.get(key) ?? 0n;
    const limit = until === undefined ? logEnd : (limits.get(partition) ?? 0n);
    const [next, end] = [laterOf(committed.get(key) ?? 0n, starts.get(key) ?? 0n), earlierOf(limit, logEnd)];
    return next < end ? [{ partition, next, end, gaps: gaps?.get(partition) }] : [];
  });
  return { info, spans };
}

const countWaiting = (spans: readonly Span[]): bigint =>
  spans.reduce((sum, { next, end, gaps }) => sum + countBigRecords(next, end, gaps), 0n);

async function runStep(scope: ReturnScope, groupId: string, topic: string, request: LetterReturn): Promise<LetterStep> {
  const { kafka, services } = scope;
  const startMs = services.clock.monotonicMs();
  const { info, spans } = await kafka.retrying(() => readSpans(scope, groupId, topic, request.dryRun ? undefined : request.until));
  const letters = info === undefined ? [] : await readLetters({ ...scope, kafka: scope.records }, groupId, info, spans);
  const done: Letter[] = [];
  const pass = (passed: readonly Letter[]): void => {
    for (const letter of passed) letter.span.next = letter.next;
    done.push(...passed);
  };
  const commit = (failure: string) => {
    const positions = spans.map(({ partition, next }) => ({ topic, partition, offset: next }));
    return kafka.retrying(() => commitOffsets(kafka, progressGroupOf(groupId), positions, failure, PROGRESS_RETENTION_MS));
  };
  if (request.dryRun) pass(letters);
  else if (letters.length > 0) {
    // As a test, first commit the current offsets that record how far the dead letters were sent back. That way nothing is sent if the
    // progress could not be stored afterwards.
    await commit(`no dead letter was sent, because group ${progressGroupOf(groupId)} cannot store the progress`);
    if (services.clock.monotonicMs() - startMs > LAST_SEND_MS) throw notReadYet(topic);
    await send(scope, letters, pass).finally(() =>
      commit("dead letters were sent, but the progress was not stored, so the next step sends them again"),
    );
  }
  const returns = done.flatMap(({ outcome }) => (typeof outcome === "object" ? [outcome] : []));
  const count = (skip: Skip): number => done.filter(({ outcome }) => outcome === skip).length;
  return {
    dryRun: request.dryRun,
    until: request.dryRun ? spans.map(({ partition, end }) => ({ partition, offset: String(end) })) : request.until,
    sent: [...Map.groupBy(returns, (each) => each.topic)].map(([name, own]) => ({ topic: name, letters: own.length })),
    withoutHeaders: returns.filter(({ isOriginal }) => !isOriginal).length,
    skipped: { foreign: count("foreign"), gone: count("gone"), repeated: count("repeated") },
    remaining: String(countWaiting(spans)),
  };
}

/**
 * Reads the dead letters that one HTTP request will send back, ordered by partition and offset. It stops at a limit on their number, their
 * bytes or the time.
 */
async function readLetters(scope: Scope, groupId: string, topic: TopicInfo, spans: readonly Span[]): Promise<readonly Letter[]> {
  const { kafka, services } = scope;
  const starts = await kafka.retrying(() => readShareStarts(kafka, groupId));
  const sources = new LetterSources(scope, groupId, new Set(starts.map((start) => start.topic)));
  const endMs = services.clock.monotonicMs() + STEP_MS;
  const letters: Letter[] = [];
  let bytes = 0;
  const isFull = () =>
    letters.length >= STEP_LETTERS_MAX || bytes >= STEP_BYTES_MAX || (letters.length > 0 && services.clock.monotonicMs() > endMs);
  for (const span of spans) {
    const consumer = new Consumer(kafka, topic, new Map([[span.partition, span.next]]), services.blockCodecs);
    for (let next = span.next; next < span.end && !isFull();) {
      const records = (await consumer.poll(FETCH_WAIT_MS)).filter(({ offset }) => offset < span.end);
      const position = consumer.positions.get(span.partition) ?? next;
      if (position === next) throw notReadYet(`${topic.name}-${span.partition}`);
      for (const record of records) {
        const outcome = await sources.resolve(record);
        letters.push({ span, next: record.offset + 1n, outcome });
        if (typeof outcome === "object") bytes += countBytes(outcome.record);
        if (isFull()) return letters;
      }
      next = earlierOf(position, span.end);
      if (records.at(-1)?.offset !== next - 1n) letters.push({ span, next, outcome: undefined });
    }
  }
  return letters;
}

function countBytes({ key, value, headers = [] }: RecordInput): number {
  return headers.reduce((sum, header) => sum + header.key.length + (header.value?.length ?? 0), (key?.length ?? 0) + (value?.length ?? 0));
}

/**
 * Produces the dead letters to their source topics, in order and one batch at a time. After each batch, it calls `pass` with the letters
 * that were sent or skipped. So if a batch is rejected, `pass` has received exactly the letters before that batch.
 */
async function send(scope: ReturnScope, letters: readonly Letter[], pass: (letters: readonly Letter[]) => void): Promise<void> {
  const { records: kafka } = scope;
  const { clock, blockCodecs: blocks, crc32c } = scope.services;
  const producers = new Map<string, Producer>();
  let endMs = clock.monotonicMs() + STEP_MS;
  const onThrottle = (throttleMs: number): void => {
    endMs = Number.NEGATIVE_INFINITY;
    scope.onThrottle(throttleMs);
  };
  for (let at = 0; at < letters.length && (at === 0 || clock.monotonicMs() < endMs);) {
    const first = letters[at]!.outcome;
    let count = 1;
    if (typeof first === "object") {
      const { topic, partition } = first;
      const run: RecordInput[] = [];
      for (const { outcome } of letters.slice(at)) {
        if (typeof outcome !== "object" || outcome.topic !== topic || outcome.partition !== partition) break;
        run.push(outcome.record);
      }
      const [batch = []] = splitBySize(run);
      const producer =
        producers.get(topic) ?? new Producer({ client: kafka, topic, acks: -1, isIdempotent: true, codec: 0, blocks, crc32c, onThrottle });
      producers.set(topic, producer);
      await producer.send(partition, batch);
      count = batch.length;
    }
    pass(letters.slice(at, at + count));
    at += count;
  }
}
