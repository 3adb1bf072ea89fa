/**
 * Keeps a separate pool of idle `fetch` connections for each server. When a server stops responding, all its idle connections are closed.
 *
 * If a NAT gateway or a server loses its connection state, all idle connections are dead. Without this, each retry would take the next dead
 * one. If the server is only slow, little is lost. Requests in flight are not interrupted, and only their connections are not reused.
 */
import type { Clock } from "../clock.ts";
import { SystemClock } from "./system-clock.ts";

/** How long requests may wait without any response from a server before its idle connections are closed as possibly dead. */
const SUSPECT_AFTER_MS = 500;
/**
 * The maximum number of servers that have a connection pool. Beyond it, the oldest pool is closed. The limit is needed because external
 * Iceberg catalogs can name any number of buckets.
 */
const MAX_POOLS = 256;

interface Pool {
  session: Bun.FetchSession;
  waiting: number;
  /**
   * The time since which requests have been waiting without any response from this server. It is meaningful only while `waiting` is above
   * 0.
   */
  silentSinceMs: number;
}

export class FetchPools {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #pools = new Map<string, Pool>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /**
   * Makes an HTTP request with the connection pool of the URL's server. `send` is called at once, and must pass the given session to
   * `fetch`.
   */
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
    // Bun's HTTP thread closes the connections later, and may first give one of them to the next request of the same session.
    pool.session = new Bun.FetchSession();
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

/** This thread's pools of HTTP connections for `fetch`. */
export const FETCH_POOLS = new FetchPools(new SystemClock());
