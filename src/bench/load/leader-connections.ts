/**
 * The connections of one bench producer or consumer to the partition leaders. They are opened in the background, and callers skip a leader
 * that is not connected yet. So one slow broker never holds up the requests to the others.
 */
import { keepTrouble, type Trouble } from "../../base/trouble.ts";
import { ClientConnection, formatPlace, type Place } from "../../client/client-connection.ts";
import type { Leaders } from "./leaders.ts";

export const RETRY_MS = 50;
/** A request to a broker that is no longer the leader is abandoned after this time. */
export const ABANDON_MS = 500;

export interface LeaderConnection {
  readonly nodeId: number;
  readonly connection: ClientConnection;
  openRequests: number;
}

interface Entry {
  readonly place: Place;
  open: LeaderConnection | undefined;
  /** When to connect again, by the monotonic clock. It is Infinity while a connection is being opened. */
  retryMs: number;
}

export class LeaderConnections {
  readonly #leaders: Leaders;
  readonly #onOpen: () => void;
  readonly #onError: (trouble: Trouble) => void;
  readonly #entries = new Map<number, Entry>();
  #isClosed = false;

  constructor(leaders: Leaders, onOpen: () => void, onError: (trouble: Trouble) => void) {
    this.#leaders = leaders;
    this.#onOpen = onOpen;
    this.#onError = onError;
  }

  /** Returns undefined if the connection is not open yet. */
  tryGet(nodeId: number): LeaderConnection | undefined {
    const entry = this.#entries.get(nodeId);
    if (entry?.open?.connection.isOpen === true) return entry.open;
    const place = this.#leaders.getPlace(nodeId);
    if (place !== undefined && !this.#isClosed && (entry?.retryMs ?? 0) <= this.#leaders.options.clock.monotonicMs())
      void this.#open(nodeId, place);
    return undefined;
  }

  /** Closes the connections to brokers that have left, or have another address. */
  tick(): void {
    for (const [nodeId, entry] of this.#entries) {
      const place = this.#leaders.getPlace(nodeId);
      if (place !== undefined && formatPlace(place) === formatPlace(entry.place)) continue;
      entry.open?.connection.close();
      this.#entries.delete(nodeId);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const { open } of this.#entries.values()) open?.connection.close();
    this.#entries.clear();
  }

  async #open(nodeId: number, place: Place): Promise<void> {
    const { options } = this.#leaders;
    const entry: Entry = { place, open: undefined, retryMs: Number.POSITIVE_INFINITY };
    this.#entries.set(nodeId, entry);
    try {
      const connection = await ClientConnection.open(place, options);
      if (this.#entries.get(nodeId) !== entry) return connection.close();
      entry.open = { nodeId, connection, openRequests: 0 };
    } catch (error) {
      const trouble = keepTrouble(error);
      if (!this.#isClosed) this.#onError(trouble);
      this.#leaders.refreshSoon();
    }
    entry.retryMs = options.clock.monotonicMs() + RETRY_MS;
    if (entry.open !== undefined) this.#onOpen();
  }
}
