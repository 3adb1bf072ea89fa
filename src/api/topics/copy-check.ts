/**
 * Makes sure that a topic is still a cluster link's copy, before a write to it gets POLICY_VIOLATION. Producers do not retry that error,
 * and another broker may just have promoted the topic or failed it over.
 */
import { withDeadline } from "../../base/waits/deadline.ts";
import type { ConnectionView } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "clock" | "metadata">;

/** The longest wait for the metadata log. It is several polls long, and short because the connection's later requests wait too. */
const READ_LIMIT_MS = 1_500;
/**
 * A connection that keeps producing to copies waits for the metadata log at most once in this time. A wait takes about 250 ms, so its
 * batches for other topics are hardly delayed.
 */
const READ_VALID_MS = 5_000;

/**
 * Catches up with the metadata log. Resolves with false if it could not be read in time, and the write must then get a retriable error.
 * Returns undefined if this is the only broker, whose metadata is always current.
 */
export function readBeforeRefusal({ metadata, clock }: Services): Promise<boolean> | undefined {
  const reading = metadata.readOn();
  return reading && withDeadline(clock, READ_LIMIT_MS, reading, () => false);
}

/** Remembers each connection's last `readBeforeRefusal`, so that one read serves all partitions of its Produce requests. */
export class CopyChecks {
  readonly #services: Services;
  readonly #reads = new WeakMap<ConnectionView, { endedMs: number; hasSucceeded: boolean }>();

  constructor(services: Services) {
    this.#services = services;
  }

  /** Returns the read that must end before the connection's batches for a copy are rejected, or undefined if there is none. */
  findWait(connection: ConnectionView): Promise<void> | undefined {
    const { clock } = this.#services;
    const last = this.#reads.get(connection);
    if (last !== undefined && clock.monotonicMs() - last.endedMs < READ_VALID_MS) return undefined;
    const reading = readBeforeRefusal(this.#services);
    const read = { endedMs: Number.NEGATIVE_INFINITY, hasSucceeded: reading === undefined };
    this.#reads.set(connection, read);
    return reading?.then((hasSucceeded) => {
      read.endedMs = clock.monotonicMs();
      read.hasSucceeded = hasSucceeded;
    });
  }

  /** Returns whether the connection's last read has failed or still runs. A copy may then be writable already. */
  isInDoubt(connection: ConnectionView): boolean {
    return this.#reads.get(connection)?.hasSucceeded === false;
  }
}
