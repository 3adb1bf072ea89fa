/**
 * Orders the reads of a Fetch whose partitions must come from the object store. Waiting for all would take as long as the slowest GET, and
 * memory may not suffice to read ahead in each. So a response has the partitions whose records are ready, and the others are prefetched in
 * the order of the request. Prefetched records are sent as soon as they arrive, however the client orders its partitions.
 */
import type { Clock } from "../../base/clock.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { ConnectionView } from "../handler.ts";

/**
 * The maximum number of partitions that are prefetched. They fill four responses, which take about as long as reading an index and a block
 * from the object store.
 */
const ANNOUNCED_PARTITIONS = 64;
/**
 * The number of a consumer's first fetches that trigger no prefetch. A consumer that wants one record sends a second fetch before it
 * leaves.
 */
const UNANNOUNCED_FETCHES = 2;
/** The maximum time for which storage may lack room for the request's first partition. After it, the response waits for that partition. */
const STARVING_MS = 500;

/** The fields of a `TargetRead` that ordering and prefetching need. */
interface ColdRead {
  readonly log: Pick<PartitionLog, "getReadiness" | "announceRead"> | undefined;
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

const rotationsByConnection = new WeakMap<ConnectionView, ColdRotation>();

/**
 * Counts a fetch of the connection, and returns the object that orders its reads from the object store. Call it for each fetch in which
 * several partitions are not in memory. Returns undefined for a consumer's first fetches, which trigger no prefetch.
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
  /** The last time that the first partition of a request was read or being prefetched. */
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
      // `announceRead` starts a prefetch, which sends its requests in microtasks. The await lets them run, so that their time counts
      // towards this event-loop iteration.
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
    // Without memory for prefetching, the partitions are at least read concurrently.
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
 * Starts the reads, and yields to the event loop between them when needed. Reads of cached records only use the CPU and prefetch the next
 * records, so they run sequentially. Once a read has to wait, the rest run concurrently, but their starts are still spread over event-loop
 * iterations. `begin` never rejects.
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
