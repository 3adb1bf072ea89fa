/**
 * Orders the reads of a Fetch whose partitions must come from the object store. Waiting for all would take as long as the slowest GET, and
 * memory may not suffice to read ahead in each. So a response has the partitions whose records are ready, and the others are prefetched in
 * the order of the request. Prefetched records are sent as soon as they arrive, however the client orders its partitions.
 */
import type { Clock } from "../../base/clock.ts";
import { Turns } from "../../base/turns.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { ConnectionView } from "../handler.ts";

/** Those of four answers, which take about as long as an index and a block from the object store. */
const ANNOUNCED_PARTITIONS = 64;
/** A consumer that wants one record sends a second fetch before it leaves. */
const UNANNOUNCED_FETCHES = 2;
/** The maximum time for which storage may lack room for the request's first partition. After it, the response waits for that partition. */
const STARVING_MS = 500;

/** What this needs of a `TargetRead`. */
interface ColdRead {
  readonly log: Pick<PartitionLog, "getReadiness" | "announceRead"> | undefined;
  readonly target: { readonly maxBytes: number };
  readonly fromOffset: number;
  readonly seenEnd: number;
}

export interface ColdFetch<Read> {
  /** In the order of the request. */
  readonly cold: readonly Read[];
  /** The most that one partition gets of a full answer. */
  readonly shareBytes: number;
  /** The answer has the bytes that the client waits for. */
  hasEnough(): boolean;
  /** Reads as many as fit into the answer, and removes them from `reads`. */
  read(reads: Read[]): Promise<void>;
}

const turnsByConnection = new WeakMap<ConnectionView, ColdTurns>();

/** Call it for each fetch with several cold partitions. Undefined: the consumer is new, and nothing is read ahead for it. */
export function findColdTurns(connection: ConnectionView, clock: Clock): ColdTurns | undefined {
  const turns = turnsByConnection.get(connection) ?? new ColdTurns(clock);
  turnsByConnection.set(connection, turns);
  turns.fetchCount += 1;
  return turns.fetchCount > UNANNOUNCED_FETCHES ? turns : undefined;
}

class ColdTurns {
  fetchCount = 0;
  readonly #clock: Clock;
  /** When the first partition of a request was last read or on its way. */
  #firstServedMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#firstServedMs = clock.monotonicMs();
  }

  async read<Read extends ColdRead>(fetch: ColdFetch<Read>): Promise<void> {
    const { cold, shareBytes, hasEnough } = fetch;
    const unread = new Set(cold);
    const turns = new Turns(this.#clock, "Fetch");
    const read = async (reads: readonly Read[]): Promise<void> => {
      const left = [...reads];
      await fetch.read(left);
      for (const one of new Set(reads).difference(new Set(left))) unread.delete(one);
    };
    await read(cold.filter(isDue));
    for (const { log, target, fromOffset, seenEnd } of unread.values().take(ANNOUNCED_PARTITIONS)) {
      // An announcement sends its requests in microtasks. The await lets them run, so that their time counts for this turn.
      await (turns.isOver ? turns.next() : undefined);
      const maxBytes = Math.min(target.maxBytes, shareBytes);
      log?.announceRead(fromOffset, { endOffset: seenEnd, maxBytes, atLeastOneBatch: false, streamsInTurn: cold.length });
    }
    const first = cold[0]!;
    const nowMs = this.#clock.monotonicMs();
    const hasNoRoom = unread.has(first) && first.log?.getReadiness(first.fromOffset) === "absent";
    if (!hasNoRoom) this.#firstServedMs = nowMs;
    if (hasEnough() && nowMs - this.#firstServedMs < STARVING_MS) return;
    this.#firstServedMs = nowMs;
    // Without room to read ahead, the partitions are at least read side by side.
    if (unread.has(first) && (hasEnough() || !hasNoRoom)) {
      await read([first]);
      await read([...unread].filter(isDue));
    }
    if (!hasEnough()) await read([...unread]);
  }
}

/** After a failure the read is tried again at once, so that the client learns of an error. */
function isDue({ log, fromOffset }: ColdRead): boolean {
  const readiness = log?.getReadiness(fromOffset);
  return readiness === "ready" || readiness === "failed";
}

/**
 * Reads whose records are at hand only compute, and ask for the next ones. So they run one after the other, in short turns. Once a read
 * has to wait, the rest run side by side, but still begin in short turns. `begin` never rejects.
 */
export async function beginInTurns<Read>(
  reads: readonly Read[],
  begin: (read: Read, index: number) => Promise<void>,
  clock: Clock,
): Promise<void> {
  const turns = new Turns(clock, "Fetch");
  const waiting: Promise<void>[] = [];
  for (const [index, read] of reads.entries()) {
    const reading = begin(read, index);
    const turnEnd = waiting.length > 0 ? undefined : new Promise<boolean>((resolve) => clock.defer(() => resolve(false)));
    if (turnEnd === undefined || !(await Promise.race([reading.then(() => true), turnEnd]))) waiting.push(reading);
    if (turns.isOver) await turns.next();
  }
  await Promise.all(waiting);
}
