/**
 * Keeps the idle connections of `fetch` apart for each server, and closes them together when that server falls silent.
 *
 * A NAT gateway or a server that loses its state leaves all idle connections dead. Without this, each retry would take the next dead one.
 * A server that is only slow loses at most its idle connections, because requests in flight go on.
 */
import type { Clock } from "../clock.ts";
import { SystemClock } from "./system-clock.ts";

/** The idle connections are suspect if requests have waited this long, and the server has responded to none meanwhile. */
const SUSPECT_AFTER_MS = 500;
/** Catalogs can name any number of buckets. Beyond this many servers, the pool that was created first is dropped. */
const MAX_POOLS = 256;

interface Pool {
  readonly session: Bun.FetchSession;
  waiting: number;
  /** The start of the present silence. It has a meaning only while requests are waiting. */
  silentSinceMs: number;
}

export class FetchPools {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #pools = new Map<string, Pool>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Calls `send` at once. It must pass the session to `fetch`. */
  async use(url: string, send: (session: Bun.FetchSession) => Promise<Response>): Promise<Response> {
    const pool = this.#getPool(/^\w+:\/\/[^/?]*/.exec(url)?.[0] ?? "");
    if (pool.waiting++ === 0) pool.silentSinceMs = this.#clock.monotonicMs();
    else this.#closeIfSilent(pool);
    try {
      const response = await send(pool.session);
      pool.silentSinceMs = this.#clock.monotonicMs();
      return response;
    } catch (error) {
      this.#closeIfSilent(pool);
      throw error;
    } finally {
      pool.waiting--;
    }
  }

  #closeIfSilent(pool: Pool): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - pool.silentSinceMs < SUSPECT_AFTER_MS) return;
    pool.silentSinceMs = nowMs;
    pool.session.close();
  }

  #getPool(origin: string): Pool {
    const known = this.#pools.get(origin);
    if (known !== undefined) return known;
    for (const [oldest, { session }] of this.#pools) {
      if (this.#pools.size < MAX_POOLS) break;
      session.close();
      this.#pools.delete(oldest);
    }
    return this.#pools.getOrInsert(origin, { session: new Bun.FetchSession(), waiting: 0, silentSinceMs: 0 });
  }
}

/** The pools of this thread. */
export const FETCH_POOLS = new FetchPools(new SystemClock());
