/**
 * Collects the parts of a bug report concurrently, within one deadline. It records which parts failed or were truncated.
 *
 * Each part has its own connections. Responses on a connection arrive in request order, so a request that waits for the bucket would delay
 * all later ones.
 */
import { findFailureSigns } from "../../base/text/failure-signs.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { Place } from "../client-connection.ts";
import { hasTimedOut } from "../client-troubles.ts";
import { KafkaClient, type KafkaClientOptions } from "../kafka-client.ts";

export interface MissingPart {
  readonly part: string;
  readonly code: string;
  readonly cause: string;
  /** The full error message. It is shown only in the terminal and not written to the report, because it can quote another server. */
  readonly detail: string | undefined;
}

/**
 * The timeout of a single request is the report's total timeout divided by this number. So a part of the report that sends several requests
 * in turn can still finish in time, even if each of them times out.
 */
const REQUESTS_IN_TIME = 4;

const CAUSES: Readonly<Record<string, string>> = {
  "broker-unreachable": "a broker cannot be reached",
  "server-unsupported": "the server does not report it",
  "connect-unavailable": "the broker cannot read the state of Kafka Connect",
  "leader-not-available": "a partition has no leader, or its broker is down",
};

export class ReportRun implements Disposable {
  readonly missing: MissingPart[] = [];
  readonly leftOut: string[] = [];
  readonly #options: KafkaClientOptions;
  readonly #timeoutMs: number;
  readonly #endMs: number;
  readonly #ending = new AbortController();

  constructor({ onRetrying: _, onSilence: __, ...options }: KafkaClientOptions, timeoutMs: number) {
    const waitMs = Math.ceil(timeoutMs / REQUESTS_IN_TIME);
    const requestTimeoutMs = Math.min(options.requestTimeoutMs, waitMs);
    const connectTimeoutMs = Math.min(options.connectTimeoutMs, waitMs);
    this.#options = {
      ...options,
      requestTimeoutMs,
      connectTimeoutMs,
      retries: 0,
      takeoverWaitMs: 0,
      loadWaitMs: 0,
      signal: this.#ending.signal,
    };
    this.#timeoutMs = timeoutMs;
    this.#endMs = options.clock.monotonicMs() + timeoutMs;
  }

  makeClient(bootstrap: readonly Place[] = this.#options.bootstrap): KafkaClient {
    return new KafkaClient({ ...this.#options, bootstrap });
  }

  /**
   * Waits for one part of the report until the deadline. If it fails or is late, that is noted and the result is null. `permission` is the
   * ACL operation on the cluster that the part needs.
   */
  async collect<Value>(part: string, work: Promise<Value>, permission = "DESCRIBE"): Promise<Value | null> {
    const { clock } = this.#options;
    const onLate = (): null => {
      this.noteMissing(part, "deadline", `it was not complete within ${this.#timeoutMs / 1_000} s`);
      return null;
    };
    try {
      return await withDeadline(clock, Math.max(0, this.#endMs - clock.monotonicMs()), work, onLate);
    } catch (error) {
      // Unexpected errors are caught too, because the bug report is still wanted if, for example, a response cannot be parsed.
      this.noteFailure(part, error, permission);
      return null;
    }
  }

  noteFailure(part: string, error: unknown, permission = "DESCRIBE"): void {
    const code = error instanceof Trouble ? error.code : "unexpected-error";
    const signs = findFailureSigns(messageOf(error));
    let cause = CAUSES[code] ?? "the request has failed";
    if (code === "cluster-authorization-failed") cause = `it needs ${permission} on the cluster`;
    if (hasTimedOut(error)) cause = "a broker has not responded in time";
    this.noteMissing(part, code, signs.length === 0 ? cause : `${cause} (${signs.join(", ")})`, messageOf(error));
  }

  /**
   * Records that a part of the report is missing, and why. The same error code is recorded only once for a part, although it may occur for
   * each partition of a lost broker.
   */
  noteMissing(part: string, code: string, cause: string, detail?: string): void {
    if (this.#ending.signal.aborted || this.missing.some((known) => known.part === part && known.code === code)) return;
    this.missing.push({ part, code, cause, detail });
  }

  /** Returns the first `most` rows, and notes in `leftOut` how many were dropped. */
  take<Row>(part: string, rows: readonly Row[], most: number): readonly Row[] {
    if (rows.length > most) this.leftOut.push(`${part}: ${rows.length - most} of ${rows.length}`);
    return rows.slice(0, most);
  }

  [Symbol.dispose](): void {
    this.#ending.abort();
  }
}
