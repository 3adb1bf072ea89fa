/**
 * An AbortController that also aborts when one of its parent signals does. It replaces `AbortSignal.any`, which `scripts/tidy.ts` bans.
 *
 * Bun never collects a signal of `AbortSignal.any` that has a listener and has not aborted, if the listener can reach one of its sources.
 * For example, a listener that refers to an HTTP request keeps that request and its response for ever.
 *
 * Only its parents refer to a LinkedController, so it is collected with them. If a parent lives longer than the work, end the link with
 * `using`, `abort` or `unlink`.
 */
export class LinkedController extends AbortController implements Disposable {
  readonly #parents: AbortSignal[] = [];
  readonly #onParentAbort = (): void => this.abort(this.#parents.find(({ aborted }) => aborted)?.reason);

  constructor(...parents: readonly (AbortSignal | undefined)[]) {
    super();
    for (const parent of parents) if (parent !== undefined) this.link(parent);
  }

  /** Adds a parent. If that has aborted already, this controller aborts at once, with the same reason. */
  link(parent: AbortSignal): void {
    if (this.signal.aborted) return;
    this.#parents.push(parent);
    if (parent.aborted) this.#onParentAbort();
    else parent.addEventListener("abort", this.#onParentAbort);
  }

  /** Removes the listeners from all parents, and does not abort. */
  unlink(): void {
    for (const parent of this.#parents) parent.removeEventListener("abort", this.#onParentAbort);
    this.#parents.length = 0;
  }

  override abort(reason?: unknown): void {
    this.unlink();
    super.abort(reason);
  }

  [Symbol.dispose](): void {
    this.abort();
  }
}
