/** Limits the unfinished TLS handshakes of other brokers. At the limit, the host with the most handshakes loses its oldest. */
import { hostOf } from "../base/ip-address.ts";

export class PendingHandshakes<Connection> {
  readonly #limit: number;
  /** The pending connections with their hosts, oldest first. */
  readonly #hosts = new Map<Connection, string>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Adds a connection whose handshake has begun. If that exceeds the limit, it returns the connection that must be closed to make room. */
  add(connection: Connection, remoteAddress: string): Connection | undefined {
    this.#hosts.set(connection, hostOf(remoteAddress));
    if (this.#hosts.size <= this.#limit) return undefined;
    const byHost = Map.groupBy(this.#hosts, ([, host]) => host);
    const [oldest] = byHost.values().reduce((most, each) => (each.length > most.length ? each : most))[0]!;
    this.#hosts.delete(oldest);
    return oldest;
  }

  delete(connection: Connection): void {
    this.#hosts.delete(connection);
  }
}
