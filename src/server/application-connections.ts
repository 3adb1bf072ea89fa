/**
 * Charges each connection to its application, so that one application cannot use up the broker's memory or file descriptors (decision 0071).
 *
 * The application is known with the first request after authentication. That request is rejected if the application has used up its share
 * of the reserve. Connections without such a request belong to nobody. If a full broker has many of them, the oldest are closed.
 */

import type { ClientState } from "../flow/client-state.ts";
import type { StateBudget } from "../flow/state/state-budget.ts";
import { type StateClient, type StateOwner, UNKNOWN_OWNER } from "../flow/state/state-owners.ts";

/** The share of the limit that connections without a request may keep. A new client needs time for its handshake. */
const SILENT_SHARE = 1 / 16;

export interface ApplicationConnectionsOptions {
  readonly clientState: Pick<ClientState, "identify">;
  readonly budget: StateBudget;
  /** False while `max.connections` is set. That setting then decides alone. */
  isEnforced(): boolean;
}

export class ApplicationConnections<Connection extends StateClient> {
  readonly #options: ApplicationConnectionsOptions;
  /** Oldest first. */
  readonly #silent = new Set<Connection>();
  readonly #owners = new Map<Connection, StateOwner>();

  constructor(options: ApplicationConnectionsOptions) {
    this.#options = options;
  }

  /** Counts a new connection. Returns the connections that the caller must close. */
  add(connection: Connection): Connection[] {
    const { budget } = this.#options;
    this.#silent.add(connection);
    budget.add(UNKNOWN_OWNER, 1, 1);
    const excess = Math.min(budget.items - budget.limitBytes, this.#silent.size - Math.ceil(budget.limitBytes * SILENT_SHARE));
    return excess > 0 && this.#options.isEnforced() ? this.#silent.values().take(excess).toArray() : [];
  }

  /** Charges the connection to the application of its first request. Returns the reason if the connection must be closed instead. */
  charge(connection: Connection, clientId: string | null): string | undefined {
    if (!this.#silent.has(connection)) return undefined;
    const { clientState, budget } = this.#options;
    const owner = clientState.identify(connection, clientId);
    if (this.#options.isEnforced() && !budget.admit(owner, 1)) return budget.explain(owner);
    this.forget(connection);
    this.#owners.set(connection, owner);
    budget.add(owner, 1, 1);
    return undefined;
  }

  forget(connection: Connection): void {
    const owner = this.#silent.delete(connection) ? UNKNOWN_OWNER : this.#owners.get(connection);
    this.#owners.delete(connection);
    if (owner !== undefined) this.#options.budget.add(owner, -1, -1);
  }
}
