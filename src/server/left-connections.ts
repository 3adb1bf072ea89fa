/**
 * The connections whose client has left, and whose last requests are stuck. Those requests are still served if nobody needs what they hold.
 * But a connected client comes first.
 */

interface Left {
  /** Drops the connection's requests, and frees what it holds. */
  giveWay(): void;
}

export class LeftConnections<Connection extends Left> {
  /** The one that has been stuck for longest comes first. */
  readonly #stuck = new Set<Connection>();

  note(connection: Connection, isStuck: boolean): void {
    if (isStuck) this.#stuck.add(connection);
    else this.#stuck.delete(connection);
  }

  /** Ends one connection for which `holdsRoom` is true. Returns false if there is none. */
  makeRoom(holdsRoom: (connection: Connection) => boolean): boolean {
    const connection = this.#stuck.size === 0 ? undefined : this.#stuck.values().find(holdsRoom);
    connection?.giveWay();
    return connection !== undefined;
  }
}
