/**
 * One client's connections. Of one broker it has one, to whoever serves. Of several it has one to each that it needs, and remembers who leads or coordinates what until
 * that has not helped.
 */
import { ConnectionLost, nameAddress, SimConnection } from "../workloads/sim-client.ts";
import type { ClientPlace } from "../workloads/sim-clients.ts";
import { type HostAndPort, nameOf, type Target } from "../workloads/sim-routes.ts";

export class SimLines {
  private readonly place: ClientPlace;
  /** By address; "" where there is one broker. */
  private readonly connections = new Map<string, SimConnection>();
  private readonly known = new Map<string, HostAndPort>();

  constructor(place: ClientPlace) {
    this.place = place;
  }

  /** `target`: what the request is about; undefined when any broker can answer it. Rejects with ConnectionLost. */
  async connect(target: Target | undefined): Promise<SimConnection> {
    const { process, network, routes } = this.place;
    const found = routes === undefined ? undefined : await this.find(target);
    const line = found === undefined ? "" : nameAddress(found);
    const open = this.connections.get(line);
    if (open?.isOpen === true) return open;
    const connection = await SimConnection.open(process, network, found ?? this.place.pickHost());
    routes?.adopt(connection);
    this.connections.set(line, connection);
    return connection;
  }

  /** Whoever was asked has not helped: the next request about it goes to whoever serves then. */
  leave(target: Target | undefined): void {
    const known = this.known.get(nameOf(target));
    const line = this.place.routes === undefined ? "" : known && nameAddress(known);
    this.known.delete(nameOf(target));
    if (line === undefined) return;
    this.connections.get(line)?.close();
    this.connections.delete(line);
  }

  close(): void {
    for (const connection of this.connections.values()) connection.close();
    this.connections.clear();
    this.known.clear();
  }

  /** What one request can ask for: everything where there is one broker, and each partition alone where there are several. */
  split<Log>(logs: readonly Log[]): readonly (readonly Log[])[] {
    return this.place.routes === undefined ? [logs] : logs.map((log) => [log]);
  }

  private async find(target: Target | undefined): Promise<HostAndPort> {
    const name = nameOf(target);
    const known = this.known.get(name);
    if (known !== undefined) return known;
    const found = target === undefined ? this.place.pickHost() : await this.place.routes?.tryFind(target);
    if (found === undefined) throw new ConnectionLost(`nobody is known for ${name}`);
    this.known.set(name, found);
    return found;
  }
}
