/**
 * Rejects new HTTP requests when the broker stops. It lets requests that change something run to their end, so that their callers learn the
 * outcome.
 */
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { LinkedController } from "../../base/waits/linked-controller.ts";
import { answerRefusal, type Refuse, STOPPING } from "./refusal.ts";

export class StopGate {
  /** Aborts when no more requests are accepted. */
  readonly closed: AbortSignal;
  readonly #clock: Clock;
  readonly #closing: AbortController;
  readonly #changes = new Set<Promise<unknown>>();
  #finished: Promise<void> | undefined;

  constructor(clock: Clock, serverClosed: AbortSignal) {
    this.#clock = clock;
    this.#closing = new LinkedController(serverClosed);
    this.closed = this.#closing.signal;
  }

  async pass(request: Request, answer: () => Promise<Response>, answerAs: Refuse = answerRefusal): Promise<Response> {
    if (this.closed.aborted) return answerAs(request, STOPPING);
    const answered = answer();
    const refused = Promise.withResolvers<Response>();
    const refuse = (): void => refused.resolve(answerAs(request, STOPPING));
    // A running read is rejected as soon as the broker stops. It may be a long poll, and the client can repeat it at another broker.
    if (request.method === "GET" || request.method === "HEAD") this.closed.addEventListener("abort", refuse);
    else this.#changes.add(answered);
    try {
      return await Promise.race([answered, refused.promise]);
    } finally {
      this.closed.removeEventListener("abort", refuse);
      this.#changes.delete(answered);
    }
  }

  /**
   * Registers a request that keeps changing data after its streamed response has begun. When the broker stops, `close` waits until the
   * returned function is called.
   */
  hold(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#changes.add(promise);
    return () => {
      this.#changes.delete(promise);
      resolve();
    };
  }

  /**
   * Stops accepting requests. Resolves when all running requests that change something have their responses, or `withinMs` after the first
   * call.
   */
  close(withinMs: number): Promise<void> {
    this.#finished ??= this.#finish(withinMs);
    return this.#finished;
  }

  async #finish(withinMs: number): Promise<void> {
    this.#closing.abort();
    if (this.#changes.size === 0) return;
    await withDeadline(this.#clock, withinMs, Promise.allSettled(this.#changes));
  }
}
