/**
 * Detects consumers that ignore the preferred read replica. Kafka sends that field only to clients with `client.rack`, but Weir may know a
 * client's zone without it. aiokafka without `client.rack` ignores the field, and would fetch in a busy loop. Java and franz-go ignore a
 * replica that Metadata has not listed. The leader serves such a connection itself.
 */
import type { Clock } from "../../base/clock.ts";
import type { ConnectionView } from "../handler.ts";

interface Redirects {
  readonly sinceMs: number;
  /** The number of times that the connection was redirected to a relay, by partition. */
  readonly counts: Map<string, number>;
  isIgnoring: boolean;
}

/**
 * A client counts as ignoring the preferred read replica once it has been redirected this often for one partition. A client that obeys
 * comes back to the leader only when its metadata expires or its read replica fails.
 */
const REDIRECTS_MAX = 10;
/**
 * How long redirects to a preferred read replica are counted. After this time, a client that seemed to ignore them is redirected again,
 * because it may only have been unable to reach that replica.
 */
const WINDOW_MS = 30_000;

export class IgnoredReplicas {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #redirects = new WeakMap<ConnectionView, Redirects>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  isIgnoring(connection: ConnectionView): boolean {
    return this.#findRecent(connection)?.isIgnoring === true;
  }

  /** Records that the connection was told to read the partition from a relay. */
  note(connection: ConnectionView, partitionKey: string): void {
    const redirects = this.#findRecent(connection) ?? { sinceMs: this.#clock.monotonicMs(), counts: new Map(), isIgnoring: false };
    this.#redirects.set(connection, redirects);
    const count = (redirects.counts.get(partitionKey) ?? 0) + 1;
    redirects.counts.set(partitionKey, count);
    if (count >= REDIRECTS_MAX) redirects.isIgnoring = true;
  }

  #findRecent(connection: ConnectionView): Redirects | undefined {
    const redirects = this.#redirects.get(connection);
    return redirects !== undefined && this.#clock.monotonicMs() - redirects.sinceMs < WINDOW_MS ? redirects : undefined;
  }
}
