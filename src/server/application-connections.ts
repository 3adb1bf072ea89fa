/**
 * Charges each connection to its application, so that one application cannot use up the broker's memory or file descriptors (decision
 * 0071).
 *
 * A connection's application becomes known with its first request after authentication. The connection is closed at that request if the
 * broker is short of connections, and the application has used up its share. Connections that have sent no such request belong to no
 * application. If the broker is at its limit and has many of them, the oldest are closed.
 */

import type { ClientState } from "../flow/client-state.ts";
import type { StateBudget } from "../flow/state/state-budget.ts";
import { type StateClient, type StateOwner, UNKNOWN_OWNER } from "../flow/state/state-owners.ts";

/**
 * At the broker's connection limit, connections that have not sent a request yet are closed only if they exceed this fraction of the limit.
 * Some must be allowed, because a new client needs time for its handshake.
 */
const SILENT_SHARE = 1 / 32;

export interface ApplicationConnectionsOptions {
  readonly clientState: Pick<ClientState, "identify">;
  readonly budget: StateBudget;
  /**
   * Returns whether the limits for each application apply. They do not while `max.connections` is set, because that config then decides
   * alone.
   */
  isEnforced(): boolean;
}

export class ApplicationConnections<Connection extends StateClient> {
  readonly #options: ApplicationConnectionsOptions;
  /** The connections that have not sent a request since authenticating, so that their application is unknown. The oldest comes first. */
  readonly #silent = new Set<Connection>();
  readonly #owners = new Map<Connection, StateOwner>();

  constructor(options: ApplicationConnectionsOptions) {
    this.#options = options;
  }

  /**
   * Counts a new connection. If the broker now has too many, this returns the oldest connections that have sent no request yet. The caller
   * must close them.
   */
  add(connection: Connection): Connection[] {
    const { budget } = this.#options;
    this.#silent.add(connection);
    budget.add(UNKNOWN_OWNER, 1, 1);
    const excess = Math.min(budget.items - budget.limitBytes, this.#silent.size - Math.ceil(budget.limitBytes * SILENT_SHARE));
    return excess > 0 && this.#options.isEnforced() ? this.#silent.values().take(excess).toArray() : [];
  }

  /**
   * Charges a connection to its application when its first request arrives. If that application may have no more connections, it returns
   * the reason, and the caller must close the connection.
   */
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

  /** True at the limit, or if many connections have sent no request. An unfinished TLS handshake takes more memory than an idle connection. */
  get isCrowded(): boolean {
    const { budget } = this.#options;
    return budget.isFull || this.#silent.size > budget.limitBytes * SILENT_SHARE;
  }

  forget(connection: Connection): void {
    const owner = this.#silent.delete(connection) ? UNKNOWN_OWNER : this.#owners.get(connection);
    this.#owners.delete(connection);
    if (owner !== undefined) this.#options.budget.add(owner, -1, -1);
  }
}
