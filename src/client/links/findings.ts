/** The findings of `weir link verify`, and how long it waits for data that a cluster link copies only every few seconds. */
import type { Clock } from "../../base/clock.ts";
import { keepTrouble } from "../../base/trouble.ts";

export interface Finding {
  /** A stable identifier in kebab-case, such as "record-missing". */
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
  /** Findings that do not fail the verification, such as expected differences and parts that were skipped on purpose. */
  readonly notes: Finding[] = [];

  /**
   * Runs `work`, which reads a part of a cluster. If it fails with a Trouble error, the failure is added to `unread`, and the result is
   * undefined.
   */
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

/**
 * How long `weir link verify` waits for a difference between the clusters to disappear before it reports it. The link polls the source
 * every 10 s, and its requests take some time too.
 */
const SETTLE_MS = 15_000;
const POLL_MS = 500;

/**
 * Repeats `read` until `isSettled` accepts its result, or until SETTLE_MS have passed since `sinceMs` on the monotonic clock. That gives
 * the link time to catch up. Returns the last result.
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
