/** The findings of `weir link verify`, and how long it waits for data that a cluster link copies only every few seconds. */
import type { Clock } from "../../base/clock.ts";
import { keepTrouble } from "../../base/trouble.ts";

export interface Finding {
  /** Stable, kebab-case. */
  readonly code: string;
  readonly message: string;
  readonly topic?: string;
  readonly partition?: number;
  readonly offset?: number;
  readonly group?: string;
}

export type Verdict = Record<"differences" | "notes", Finding[]>;
export type Subject = Omit<Finding, "code" | "message">;

export class Findings {
  readonly differences: Finding[] = [];
  /** The parts that could not be read. If there are any, the verification does not pass. */
  readonly unread: Finding[] = [];
  /** The parts that were left out for a reason. */
  readonly notes: Finding[] = [];

  /** Returns undefined if `work` has ended with a Trouble, which is noted. */
  async reading<Value>(subject: Subject, work: () => Promise<Value>): Promise<Value | undefined> {
    try {
      return await work();
    } catch (error) {
      const { code, message } = keepTrouble(error);
      this.unread.push({ ...subject, code, message });
      return undefined;
    }
  }
}

/** How long a difference may last. It allows 10 s for the link's polling, and some time for its requests. */
const SETTLE_MS = 15_000;
const POLL_MS = 500;

/**
 * Repeats `read` until its result is settled, or the link has had its time since `sinceMs` of the monotonic clock. Returns the last result.
 */
export async function settle<Value>(
  clock: Clock,
  sinceMs: number,
  read: () => Promise<Value>,
  isSettled: (value: Value) => boolean,
): Promise<Value> {
  for (;;) {
    const isLast = clock.monotonicMs() >= sinceMs + SETTLE_MS;
    const value = await read();
    if (isLast || isSettled(value)) return value;
    await clock.sleep(POLL_MS);
  }
}
