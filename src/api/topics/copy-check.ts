/**
 * Makes sure that a topic is still a cluster link's copy, before a write to it gets POLICY_VIOLATION. Producers do not retry that error,
 * and another broker may just have promoted the topic or failed it over.
 */
import { readOnWithin } from "../../metadata/read-on.ts";
import type { ConnectionView, RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "clock" | "metadata">;

/** The longest wait for the metadata log. It is several polls long, and short because the connection's later requests wait too. */
const READ_LIMIT_MS = 1_500;
/**
 * A connection that keeps producing to copies is held for the metadata log at most once in this time. That takes about 250 ms. For its other
 * requests only the response waits, so their batches for other topics are appended at once.
 */
const HOLD_INTERVAL_MS = 5_000;

/**
 * Catches up with the metadata log. Resolves with false if it could not be read in time, and the write must then get a retriable error.
 * Returns undefined if this is the only broker, whose metadata is always current.
 */
export function readBeforeRefusal(services: Services): Promise<boolean> | undefined {
  return readOnWithin(services, READ_LIMIT_MS);
}

/** Gives each Produce request with a rejected batch one read of the metadata log, which has begun after the request arrived. */
export class CopyChecks {
  readonly #services: Services;
  readonly #holds = new WeakMap<ConnectionView, { endedMs: number; hasFailed: boolean }>();
  readonly #reads = new WeakMap<RequestContext, boolean | Promise<boolean>>();

  constructor(services: Services) {
    this.#services = services;
  }

  /** Returns a read for which the whole request is held, so that its batches are accepted if the topic has just become writable. */
  findWait(context: RequestContext): Promise<unknown> | undefined {
    const { clock } = this.#services;
    const last = this.#holds.get(context.connection);
    if (this.#reads.has(context) || (last !== undefined && clock.monotonicMs() - last.endedMs < HOLD_INTERVAL_MS)) return undefined;
    const read = this.#read(context);
    return typeof read === "boolean" ? undefined : read.then((isRead) => this.#noteEnd(context.connection, isRead));
  }

  /**
   * Returns whether the metadata was read after the request arrived, or a promise of that. If the connection's last read has failed, the
   * result is false at once, so that an outage of the bucket does not delay each response.
   */
  confirm(context: RequestContext): boolean | Promise<boolean> {
    return this.#reads.get(context) ?? (this.#holds.get(context.connection)?.hasFailed === true ? false : this.#read(context));
  }

  #read(context: RequestContext): boolean | Promise<boolean> {
    const reading = readBeforeRefusal(this.#services)?.then((isRead) => {
      this.#reads.set(context, isRead);
      if (!isRead) this.#noteEnd(context.connection, false);
      return isRead;
    });
    this.#reads.set(context, reading ?? true);
    return reading ?? true;
  }

  #noteEnd(connection: ConnectionView, isRead: boolean): void {
    this.#holds.set(connection, { endedMs: this.#services.clock.monotonicMs(), hasFailed: !isRead });
  }
}
