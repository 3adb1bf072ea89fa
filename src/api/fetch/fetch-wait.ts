/**
 * The long poll of a Fetch. It reads this broker's partitions (`fetch-read.ts`), and waits and reads again until the logs have `minBytes`
 * or the maximum wait has passed.
 *
 * A broker that a failover has fenced must not mislead consumers. OFFSET_OUT_OF_RANGE and a diverging epoch make a consumer move its
 * position, so the broker proves that it is not fenced before it sends either. For a response without records, a valid lease is enough. The
 * lease lasts 10 s from the last time the broker saw that it was not fenced.
 */
import type { Signal } from "../../base/waits/plain-signal.ts";
import type { Awaitable } from "../../partition/waiters/fetch-waiters.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { ApiServices, Fencing } from "../services.ts";
import { coverGaps, GAP_DELAY_MS, PASSES_GAPS_FROM_VERSION } from "./fetch-gaps.ts";
import {
  type FetchRead,
  type FetchReadOptions,
  type FetchTarget,
  hasFailedToOpen,
  isBehind,
  isInLastGap,
  isOutdated,
  mayRead,
  readTargets,
  releaseRead,
  type TargetRead,
  tryReadAgain,
} from "./fetch-read.ts";
import type { SessionPartitions } from "./session-partitions.ts";

export type FetchWaitServices = Pick<
  ApiServices,
  "authorizer" | "clock" | "config" | "crc32c" | "fencing" | "logger" | "metadata" | "partitions" | "waiters"
>;

/** A fetch in a session. A later request has used the session if the two epochs differ. */
export interface SessionRead {
  readonly session: { readonly partitions: SessionPartitions; readonly epoch: number };
  readonly epoch: number;
}

export interface FetchWaitOptions extends FetchReadOptions {
  readonly minBytes: number;
  readonly maxWaitMs: number;
  /** The part of `maxWaitMs` that has passed already. */
  readonly waitedMs?: number;
  /** A signal that ends the long poll early. It does not cancel a read that has begun. It must fire when the connection closes. */
  readonly stopWaiting: Signal;
}

/**
 * Reads the partitions, and waits until there are `minBytes` or the maximum wait has passed. It never rejects. The caller must release the
 * result (`releaseRead`). For a fetch session, the result has only the partitions that may have changed (`session-partitions.ts`).
 */
export async function readWhenEnough(
  services: FetchWaitServices,
  wanted: readonly FetchTarget[] | SessionRead,
  options: FetchWaitOptions,
): Promise<FetchRead> {
  const { clock, waiters, fencing } = services;
  const { context, isReadCommitted, maxWaitMs, stopWaiting } = options;
  const minBytes = Math.min(options.minBytes, options.maxBytes);
  const deadlineMs = clock.monotonicMs() + maxWaitMs - (options.waitedMs ?? 0);
  let targets = "session" in wanted ? [] : wanted;
  /** The previous read of a fetch without a session. */
  let former: FetchRead | undefined;
  for (;;) {
    let session = findSession(wanted);
    if (session !== undefined) targets = listAwake(services, session, options);
    const reading = (former && tryReadAgain(services, former, options)) ?? readTargets(services, targets, options);
    const read: FetchRead = reading instanceof Promise ? await reading : reading;
    // If this broker's lease has expired, a failover may have fenced the broker, so every partition must get an error. The read above has
    // skipped the fetch session's idle partitions, so repeat it to include them.
    const needsAll = session?.hasSleepers === true && read.bytes === 0 && fencing?.hasLease() === false;
    if (needsAll) continue;
    const hasWoken = session?.hasWoken === true;
    if (findSession(wanted)?.settle(read.reads) !== true) session = undefined;
    const hasOnlyGaps = read.bytes === 0 && read.reads.some(isInLastGap);
    const availableBytes = read.bytes === 0 || read.bytes >= minBytes ? read.bytes : measureAvailable(read);
    const isEnough = hasOnlyGaps ? context.apiVersion >= PASSES_GAPS_FROM_VERSION : availableBytes >= minBytes;
    const leftMs = deadlineMs + (hasOnlyGaps && maxWaitMs > 0 ? GAP_DELAY_MS : 0) - clock.monotonicMs();
    const isCutShort = stopWaiting.aborted || waiters.isDraining;
    const hasLogs = hasWoken || session?.hasSleepers === true || read.reads.some(isOwned);
    if (isEnough || read.isUrgent || leftMs <= 0 || isCutShort || !hasLogs) {
      if (fencing !== undefined && read.isUrgent) await confirmResets(fencing, read);
      if (read.bytes === 0 && fencing?.hasLease() === false)
        for (const one of read.reads) if (one.log !== undefined) rejectUnverifiedLeader(one);
      // If a partition's remaining offsets have no records, `coverGaps` adds an empty batch that moves the consumer to the end. Below Fetch
      // v12, the batch is added only if the long poll was not interrupted.
      if (!waiters.isDraining && (!stopWaiting.aborted || context.apiVersion >= PASSES_GAPS_FROM_VERSION))
        coverGaps(read, options.maxBytes, services.crc32c);
      return read;
    }
    const missingBytes = Math.max(minBytes - availableBytes, 1);
    const hasMoved = hasWoken || (reading instanceof Promise && isOutdated(read, isReadCommitted));
    const logs: Awaitable[] = session === undefined ? listLogs(read) : [session];
    releaseRead(read);
    if (!("session" in wanted)) former = read;
    if (!hasMoved) await waiters.wait(logs, missingBytes, leftMs, stopWaiting, isReadCommitted);
  }
}

/**
 * Returns the bytes that count towards `minBytes`. As in Kafka, the backlog counts, and not what fits into the response. A partition that
 * was not read to its end counts with its own limit. If its records are not in memory, the fetch does not wait at all, like one in an older
 * segment of Kafka's log. Such a read may end after a few kilobytes, however far the consumer is behind.
 */
function measureAvailable({ reads }: FetchRead): number {
  let bytes = 0;
  for (const one of reads) {
    const sizeBytes = one.slice?.sizeBytes ?? 0;
    if (!isBehind(one)) bytes += sizeBytes;
    else bytes += one.isCold ? Number.POSITIVE_INFINITY : Math.max(sizeBytes, one.target.maxBytes);
  }
  return bytes;
}

const isOwned = (one: TargetRead): boolean => one.log !== undefined || hasFailedToOpen(one);

function listLogs({ reads }: FetchRead): Awaitable[] {
  const logs: Awaitable[] = [];
  for (const { log } of reads) if (log !== undefined) logs.push(log);
  return logs;
}

/**
 * Returns the partitions of the request's fetch session. Returns undefined if it has no session, or if a later request has used the session
 * since.
 */
function findSession(wanted: readonly FetchTarget[] | SessionRead): SessionPartitions | undefined {
  return "session" in wanted && wanted.session.epoch === wanted.epoch ? wanted.session.partitions : undefined;
}

function listAwake(services: FetchWaitServices, session: SessionPartitions, { context, isReadCommitted }: FetchWaitOptions): FetchTarget[] {
  session.isReadCommitted = isReadCommitted;
  if (services.fencing?.hasLease() === false) session.wakeAll();
  else if (services.authorizer.isEnabled) session.wakeRefused((topic) => mayRead(services, context, topic, topic.name));
  return session.listAwake();
}

async function confirmResets({ confirmations }: Fencing, { reads }: FetchRead): Promise<void> {
  const resets = reads.filter(
    ({ errorCode, divergingEpoch }) => errorCode === ErrorCodes.OFFSET_OUT_OF_RANGE || divergingEpoch !== undefined,
  );
  if (resets.length > 0 && !(await confirmations.confirm())) for (const one of resets) rejectUnverifiedLeader(one);
}

function rejectUnverifiedLeader(one: TargetRead): void {
  one.errorCode = ErrorCodes.NOT_LEADER_OR_FOLLOWER;
  one.divergingEpoch = undefined;
  one.isUnverified = true;
}
