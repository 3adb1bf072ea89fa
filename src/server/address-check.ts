/** Finds out whether a connection is at a former address of this broker, and which step of `TURN_AWAY_MS` it has reached (decision 0092). */
import type { ConnectionView } from "../api/handler.ts";
import { metadataApi } from "../protocol/messages/metadata.ts";
import { type AddressedConnection, TURN_AWAY_MS } from "../zones/relayed-clients.ts";
import { BOUND_API_KEYS } from "./reached-listeners.ts";
import type { ServerShared } from "./server-shared.ts";

export class AddressCheck {
  readonly #shared: Pick<ServerShared<unknown>, "addresses" | "clock">;
  #rejectsFromMs: number | undefined;

  constructor(shared: Pick<ServerShared<unknown>, "addresses" | "clock">) {
    this.#shared = shared;
  }

  get step(): ConnectionView["turnAway"] {
    if (this.#rejectsFromMs === undefined) return undefined;
    return this.#shared.clock.monotonicMs() < this.#rejectsFromMs ? "pause" : "reject";
  }

  /** Call it before each request. It returns true once, when the connection is turned away. */
  turnsAway(connection: AddressedConnection, apiKey: number): boolean {
    const { addresses } = this.#shared;
    if (addresses === undefined || this.#rejectsFromMs !== undefined) return false;
    const kind = apiKey === metadataApi.key ? "metadata" : BOUND_API_KEYS.has(apiKey) ? "bound" : undefined;
    if (kind === undefined || !addresses.isOutdated(connection, kind)) return false;
    // Java and kafka-python often reconnect before they have read the new address, and send several waiting batches at once.
    const changedMs = addresses.getChangedMs(connection);
    this.#rejectsFromMs = (connection.openedMs > changedMs ? this.#shared.clock.monotonicMs() : changedMs) + TURN_AWAY_MS.reject;
    return true;
  }
}
