/** The open ports of a relay. Each stands for one listener of one broker in another zone. */
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import { keepTrouble } from "../../base/trouble.ts";
import type { PortRange } from "../../config/zones/relay-settings.ts";
import type { StoredPort } from "../../metadata/maps/relay-routes.ts";

export type PortUse = Pick<StoredPort, "owner" | "listenerName">;

export interface RelayPortsOptions {
  /** Opens a further port with the host and the TLS settings of a listener. Throws a Trouble. */
  readonly listenBeside: (
    listenerName: string,
    port: number,
    accept: (socket: TransportConnection) => ConnectionEvents,
  ) => { close(): void };
  readonly accept: (use: PortUse, socket: TransportConnection) => ConnectionEvents;
}

const isSame = (left: PortUse, right: PortUse): boolean => left.owner === right.owner && left.listenerName === right.listenerName;

export class RelayPorts {
  readonly #options: RelayPortsOptions;
  readonly #open = new Map<number, PortUse & { close(): void }>();

  constructor(options: RelayPortsOptions) {
    this.#options = options;
  }

  list(): readonly number[] {
    return [...this.#open.keys()];
  }

  has(owner: number): boolean {
    return this.#open.values().some((use) => use.owner === owner);
  }

  /**
   * Opens a port of the range, and returns it. `known` are the addresses of this machine that clients may know. One that has had this use
   * comes first, and one that has had another use is never taken.
   */
  tryOpenAny(use: PortUse, { from, to }: PortRange, known: readonly StoredPort[]): number | undefined {
    const others = new Set(known.filter((each) => !isSame(each, use)).map(({ port }) => port));
    const tryPort = (port: number): boolean => port >= from && port <= to && !others.has(port) && this.tryOpen(use, port);
    for (const { port } of known) if (tryPort(port)) return port;
    for (let port = from; port <= to; port++) if (tryPort(port)) return port;
    return undefined;
  }

  /** Returns whether the port is open for this use now. */
  tryOpen(use: PortUse, port: number): boolean {
    const open = this.#open.get(port);
    if (open !== undefined) return isSame(open, use);
    try {
      const listener = this.#options.listenBeside(use.listenerName, port, (socket) => this.#options.accept(use, socket));
      this.#open.set(port, { ...use, close: () => listener.close() });
      return true;
    } catch (error) {
      keepTrouble(error);
      return false;
    }
  }

  /** Stops accepting. The port's connections stay. */
  close(port: number): void {
    this.#open.get(port)?.close();
    this.#open.delete(port);
  }
}
