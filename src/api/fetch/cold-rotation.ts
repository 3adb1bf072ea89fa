/**
 * Orders the reads of a Fetch whose partitions must come from the object store. Waiting for all partitions would take as long as the
 * slowest GET, and there may not be enough memory to prefetch them all. So a response contains the partitions whose records are ready, and
 * the others are prefetched in the order of the request. Prefetched records are sent as soon as they arrive, however the client orders its
 * partitions.
 */
import type { Clock } from "../../base/clock.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { ConnectionView } from "../handler.ts";

/**
 * The maximum number of a fetch's partitions that are prefetched from the object store. About 16 such partitions fit into a response, so
 * this is enough for four responses. Sending four responses takes about as long as reading an index and a block from the object store.
 */
const ANNOUNCED_PARTITIONS = 64;
/**
 * A connection's first fetches, up to this number, trigger no prefetch from the object store. The number is 2 because even a consumer that
 * wants only one record sends a second fetch before it disconnects.
 */
const UNANNOUNCED_FETCHES = 2;
/**
 * Prevents starvation of a fetch's first partition. If lack of memory has prevented its prefetch for this long, the response waits until
 * the partition has been read from the object store.
 */
const STARVING_MS = 500;

/** The fields of a `TargetRead` that ordering and prefetching need. */
interface ColdRead {
  readonly log: Pick<PartitionLog, "getReadiness" | "announceRead" | "findWalWindow" | "findUploadSlot"> | undefined;
  readonly target: { readonly maxBytes: number };
  readonly fromOffset: number;
  readonly seenEnd: number;
}

export interface ColdFetch<Read> {
  /** The partitions whose records are not in memory, in the order of the request. */
  readonly cold: readonly Read[];
  /** The maximum number of bytes that one partition gets in a full response. */
  readonly shareBytes: number;
  /** Returns whether the response has the minimum bytes that the client waits for. */
  hasEnough(): boolean;
  /** Reads as many partitions as fit into the response, and removes them from `reads`. */
  read(reads: Read[]): Promise<void>;
}

/**
 * Reorders the partitions whose small batches lie side by side, in a window of the WAL or in an upload, so that the oldest come first. They
 * then advance together, and share the reads of the device (`storage/wal/chunk-cache.ts`) or of the bucket (`storage/cache/`). All other
 * partitions keep their places. So does the first one, because clients rely on its being served (KIP-74).
 *
 * With `mayMoveFirst`, the first partition waits for older uploads too. Otherwise it would pass through all uploads alone, and so would each
 * partition that takes its place.
 */
export function orderByAge<Read extends ColdRead>(cold: Read[], mayMoveFirst = false): void {
  orderBy(cold, 1, ({ log, fromOffset }) => log?.findWalWindow(fromOffset));
  orderBy(cold, mayMoveFirst ? 0 : 1, ({ log, fromOffset }) => log?.findUploadSlot(fromOffset));
}

function orderBy<Read>(cold: Read[], from: number, findTime: (read: Read) => number | undefined): void {
  const timed = cold.flatMap((read, at) => {
    const time = at < from ? undefined : findTime(read);
    return time === undefined ? [] : { read, at, time };
  });
  for (const [rank, { read }] of timed.toSorted((left, right) => left.time - right.time).entries()) cold[timed[rank]!.at] = read;
}

const rotationsByConnection = new WeakMap<ConnectionView, ColdRotation>();

/**
 * Counts a fetch of the connection, and returns the object that decides in which order its partitions are prefetched and read from the
 * object store. Call it for each fetch in which the records of several partitions are not in memory. Returns undefined for the connection's
 * first two such fetches, which trigger no prefetch.
 */
export function findColdRotation(connection: ConnectionView, clock: Clock): ColdRotation | undefined {
  const rotation = rotationsByConnection.get(connection) ?? new ColdRotation(clock);
  rotationsByConnection.set(connection, rotation);
  rotation.fetchCount += 1;
  return rotation.fetchCount > UNANNOUNCED_FETCHES ? rotation : undefined;
}

class ColdRotation {
  fetchCount = 0;
  readonly #clock: Clock;
  /** When a fetch's first partition was last served, which means that it was read or that its prefetch was under way. */
  #firstServedMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#firstServedMs = clock.monotonicMs();
  }

  async read<Read extends ColdRead>(fetch: ColdFetch<Read>): Promise<void> {
    const { cold, shareBytes, hasEnough } = fetch;
    const unread = new Set(cold);
    const rotation = new TimeSlices(this.#clock, "Fetch");
    const read = async (reads: readonly Read[]): Promise<void> => {
      const left = [...reads];
      await fetch.read(left);
      for (const one of new Set(reads).difference(new Set(left))) unread.delete(one);
    };
    await read(cold.filter(isDue));
    for (const { log, target, fromOffset, seenEnd } of unread.values().take(ANNOUNCED_PARTITIONS)) {
      // `announceRead` starts a prefetch, which sends its requests in microtasks. This await lets the previous prefetch's microtasks run,
      // so that their time counts towards this event-loop iteration's time limit.
      await (rotation.isOver ? rotation.next() : undefined);
      const maxBytes = Math.min(target.maxBytes, shareBytes);
      log?.announceRead(fromOffset, { endOffset: seenEnd, maxBytes, atLeastOneBatch: false, streamsInRotation: cold.length });
    }
    const first = cold[0]!;
    const nowMs = this.#clock.monotonicMs();
    const hasNoRoom = unread.has(first) && first.log?.getReadiness(first.fromOffset) === "absent";
    if (!hasNoRoom) this.#firstServedMs = nowMs;
    if (hasEnough() && nowMs - this.#firstServedMs < STARVING_MS) return;
    this.#firstServedMs = nowMs;
    // If the fetch's first partition has not been read yet, wait for it. Then add the partitions whose prefetch has finished meanwhile.
    // There is one exception: memory was too short to prefetch the first partition, and the response is still too small. All partitions are
    // then read concurrently below.
    if (unread.has(first) && (hasEnough() || !hasNoRoom)) {
      await read([first]);
      await read([...unread].filter(isDue));
    }
    if (!hasEnough()) await read([...unread]);
  }
}

/**
 * Returns whether a partition should be read now, because its prefetch has finished or failed. After a failure the read is repeated at
 * once, so that the client receives the error.
 */
function isDue({ log, fromOffset }: ColdRead): boolean {
  const readiness = log?.getReadiness(fromOffset);
  return readiness === "ready" || readiness === "failed";
}

/**
 * Calls `begin` for each read, and resolves when all have finished. It yields to the event loop between reads when needed. Reads of cached
 * records only use the CPU, so they run one after the other. Once a read has to wait for IO, the rest run concurrently, but their starts
 * are still spread over event-loop iterations. `begin` must never reject.
 */
export async function beginInRotation<Read>(
  reads: readonly Read[],
  begin: (read: Read, index: number) => Promise<void>,
  clock: Clock,
): Promise<void> {
  const rotation = new TimeSlices(clock, "Fetch");
  const waiting: Promise<void>[] = [];
  for (const [index, read] of reads.entries()) {
    const reading = begin(read, index);
    const turnEnd = waiting.length > 0 ? undefined : new Promise<boolean>((resolve) => clock.defer(() => resolve(false)));
    if (turnEnd === undefined || !(await Promise.race([reading.then(() => true), turnEnd]))) waiting.push(reading);
    if (rotation.isOver) await rotation.next();
  }
  await Promise.all(waiting);
}
