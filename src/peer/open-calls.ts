/**
 * Counts the requests in flight on one connection between brokers, at either end. Each kind of request has its own limit. So a backlog of
 * one kind cannot block another kind, such as pings. A request above its limit fails at once.
 */
import { assert } from "../base/assert.ts";
import { Trouble } from "../base/trouble.ts";
import type { PeerCallKind } from "./peer-call.ts";

export const OPEN_CALLS_MAX = 1_000;
/**
 * The maximum number of open requests for each kind of transaction request between brokers. It is high because each transactional producer
 * can have one of these small requests open. Other kinds of requests are batched, or are few.
 */
export const OPEN_TRANSACTION_CALLS_MAX = 20_000;
const TRANSACTION_CALLS: ReadonlySet<string> = new Set<PeerCallKind>(["verify", "markers"]);

export class OpenCalls {
  readonly #counts = new Map<string, number>();

  /** Counts a new request. Returns false if its kind is at its limit. */
  tryOpen(kind: string): boolean {
    const count = this.#counts.get(kind) ?? 0;
    if (count >= (TRANSACTION_CALLS.has(kind) ? OPEN_TRANSACTION_CALLS_MAX : OPEN_CALLS_MAX)) return false;
    this.#counts.set(kind, count + 1);
    return true;
  }

  close(kind: string): void {
    const count = this.#counts.get(kind) ?? 0;
    assert(count > 0, "a request was closed that was not open");
    this.#counts.set(kind, count - 1);
  }
}

/** Returns the error for a request above the limit. The peer has not acted on that request. */
export function peerBusy(message: string): Trouble {
  return new Trouble({ code: "peer-busy", message, retryable: true });
}
