/**
 * Decides whether a silent read or upload may be given up early, because its connection is more likely dead than the store slow. That needs
 * evidence: a call of its kind and of at least half its size has taken less than 1 s, and none has been slow since. So on a
 * slow store or network only the calls that are open at its beginning are given up.
 */
import { SMALL_BYTES } from "../flow/network/delivery-window.ts";
import { countMovedBytes } from "./scheduled-store.ts";
import type { StoreCall } from "./store-decorator.ts";

/** A bucket that takes 3 s is only slow. */
export const HUNG_MS = 4_000;
const QUICK_MS = 1_000;

type Kind = "read" | "upload";

export class HungCalls {
  /** The size of the largest quick call since the last one that was not. */
  readonly #quickBytes = new Map<Kind, number>();

  /** Only with `progress` does a deadline count silence, and not the time that the bytes need. */
  mayGiveUpEarly(call: StoreCall): boolean {
    const kind = findKind(call);
    const quickBytes = kind && this.#quickBytes.get(kind);
    return quickBytes !== undefined && call.options?.progress !== undefined && countMovedBytes(call) <= 2 * quickBytes;
  }

  /** `tookMs`: of one attempt, also if it has failed. */
  note(call: StoreCall, tookMs: number, hasSucceeded: boolean): void {
    const kind = findKind(call);
    if (kind === undefined) return;
    if (tookMs >= QUICK_MS) this.#quickBytes.delete(kind);
    else if (hasSucceeded) this.#quickBytes.set(kind, Math.max(this.#quickBytes.get(kind) ?? SMALL_BYTES, countMovedBytes(call)));
  }
}

function findKind({ operation, options }: StoreCall): Kind | undefined {
  if (operation === "get" || operation === "getTail") return "read";
  return operation === "createOnce" && options?.priority === "uploads" ? "upload" : undefined;
}

/** Such a time-out is a guess. If the store has only become slow, all open requests meet it at once, and that is no outage. */
export function wasGivenUpEarly({ code }: { readonly code: string }, deadlineMs: number | undefined): boolean {
  return code === "store-timeout" && deadlineMs === HUNG_MS;
}
