/**
 * Sends the bench's requests to coordinators and to the controller, and retries them until they succeed. If a broker does not respond
 * within a few seconds, the request is retried on a new connection.
 */
import { keepTrouble, type Trouble } from "../../base/trouble.ts";
import { KafkaClient } from "../../client/kafka-client.ts";
import { RETRY_MS } from "./leader-connections.ts";
import type { Leaders } from "./leaders.ts";

const FIRST_TIMEOUT_MS = 3_000;
/**
 * The backoff after the error CONCURRENT_TRANSACTIONS. It is short, because the coordinator needs only about one write to finish the
 * previous transaction.
 */
const CONCURRENT_RETRY_MS = 5;

export class PatientClient {
  readonly #leaders: Leaders;
  readonly #signal: AbortSignal;
  readonly #onError: (trouble: Trouble) => void;
  #client: KafkaClient | undefined;
  #timeoutMs = FIRST_TIMEOUT_MS;

  /** Once `signal` has aborted, the connections are closed and no request is retried. `onError` receives the failures that are retried. */
  constructor(leaders: Leaders, signal: AbortSignal, onError: (trouble: Trouble) => void) {
    this.#leaders = leaders;
    this.#signal = signal;
    this.#onError = onError;
    signal.addEventListener("abort", () => this.#client?.close(), { once: true });
  }

  /**
   * Runs `body`, and retries it with a new client after each retryable failure. Rejects at the first error that is not retryable. Once the
   * signal has aborted, it rejects at any error.
   */
  async call<Result>(body: (client: KafkaClient) => Promise<Result>): Promise<Result> {
    const { options } = this.#leaders;
    for (;;) {
      const startMs = options.clock.monotonicMs();
      try {
        this.#client ??= this.#makeClient();
        return await body(this.#client);
      } catch (error) {
        const trouble = keepTrouble(error);
        const isConcurrent = trouble.code === "concurrent-transactions";
        if (!trouble.retryable || this.#signal.aborted) throw trouble;
        if (!isConcurrent) this.#replaceClient(trouble, options.clock.monotonicMs() - startMs);
        await options.clock.sleep(isConcurrent ? CONCURRENT_RETRY_MS : RETRY_MS);
        if (this.#signal.aborted) throw trouble;
      }
    }
  }

  #makeClient(): KafkaClient {
    const { options, lastPlace } = this.#leaders;
    const bootstrap = [...(lastPlace === undefined ? [] : [lastPlace]), ...this.#leaders.listPlaces()];
    return new KafkaClient({ ...options, bootstrap, requestTimeoutMs: this.#timeoutMs, connectTimeoutMs: this.#timeoutMs });
  }

  /**
   * Discards the client after a failure. After a timeout the next client's timeout is doubled, so that a cluster that is only slow can
   * answer.
   */
  #replaceClient(trouble: Trouble, tookMs: number): void {
    this.#onError(trouble);
    const hasTimedOut = tookMs >= this.#timeoutMs;
    this.#timeoutMs = hasTimedOut ? Math.min(2 * this.#timeoutMs, this.#leaders.options.requestTimeoutMs) : FIRST_TIMEOUT_MS;
    this.#client?.close();
    this.#client = undefined;
  }
}
