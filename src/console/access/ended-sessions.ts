/**
 * Remembers the console sessions whose users have logged out, so that their cookies are rejected. A broker notifies the other running
 * brokers of each logout. The list is only in memory, so a broker forgets it at a restart.
 */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";

const MAX_ENDED = 10_000;
const TELL_WITHIN_MS = 1000;

export const LOGOUT = peerCall<{ readonly id: string }, null>("logout");

export class EndedSessions {
  readonly #ids = new BoundedMap<string, true>(MAX_ENDED);
  readonly #peers: Pick<PeerNetwork, "handle" | "request">;
  readonly #listOthers: () => readonly number[];

  constructor(peers: Pick<PeerNetwork, "handle" | "request">, listOthers: () => readonly number[]) {
    this.#peers = peers;
    this.#listOthers = listOthers;
    peers.handle(LOGOUT, async (_, { id }) => {
      this.#ids.set(id, true);
      return null;
    });
  }

  has(id: string): boolean {
    return this.#ids.has(id);
  }

  /**
   * Ends a session here, and notifies the other brokers. It never rejects. A broker that does not respond, or runs an older release,
   * accepts the session's cookie until it expires.
   */
  async end(id: string): Promise<void> {
    this.#ids.set(id, true);
    await Promise.allSettled(this.#listOthers().map((nodeId) => this.#peers.request(nodeId, LOGOUT, { id }, TELL_WITHIN_MS)));
  }
}
