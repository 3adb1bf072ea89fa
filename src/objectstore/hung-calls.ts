/**
 * Decides whether a stalled read or upload may be aborted early, because a dead connection is more likely than a slow object store.
 *
 * That needs evidence that the store is fast. An earlier call of the same kind (read or upload) and of at least half the size must have
 * taken less than 1 s, and no call of that kind may have taken longer since. So when the store or the network becomes slow, only the calls
 * that are in flight at that moment are aborted.
 */
import { SMALL_BYTES } from "../flow/network/delivery-window.ts";
import { countMovedBytes } from "./scheduled-store.ts";
import type { StoreCall } from "./store-decorator.ts";

/** The time without any bytes transferred after which an object store call counts as hung. It allows for a slow store that takes 3 s. */
export const HUNG_MS = 4_000;
const QUICK_MS = 1_000;

type Kind = "read" | "upload";

export class HungCalls {
  /** For reads and for uploads, the size of the largest call that took less than 1 s. A call that takes longer removes the entry. */
  readonly #quickBytes = new Map<Kind, number>();

  /**
   * Returns whether an object store call may be aborted once it has transferred no bytes for `HUNG_MS`. That is allowed only for a call
   * that reports its `progress`. For any other call, `HUNG_MS` would limit the whole transfer time.
   */
  mayGiveUpEarly(call: StoreCall): boolean {
    const kind = findKind(call);
    const quickBytes = kind && this.#quickBytes.get(kind);
    return quickBytes !== undefined && call.options?.progress !== undefined && countMovedBytes(call) <= 2 * quickBytes;
  }

  /** Records one attempt, even a failed one. `tookMs` is its duration. */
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

/**
 * Returns whether a call was aborted early because it seemed hung. Such a timeout does not prove an outage. If the store has only become
 * slow, all in-flight requests time out at once.
 */
export function wasGivenUpEarly({ code }: { readonly code: string }, deadlineMs: number | undefined): boolean {
  return code === "store-timeout" && deadlineMs === HUNG_MS;
}
