/**
 * Gives an HTTP request a Kafka client that acts as its user. The client connects to this broker's request handlers in memory, and to other
 * brokers over a peer stream. So ACLs, quotas, the request memory limit and the audit log are implemented only once, and any broker can
 * serve HTTP requests for the whole cluster.
 */
import { readAddressedNode, toHttpUserAddress } from "../../api/http-user-addresses.ts";
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import { KafkaClient } from "../../client/kafka-client.ts";
import { type PeerNetwork, unreachable } from "../../peer/peer-network.ts";
import type { AcceptHttpUser, HttpUser } from "./http-user.ts";
import { openPipe } from "./memory-pipe.ts";
import { UserStream } from "./user-stream.ts";

/** The Kafka client id of the requests that the HTTP API sends for its users. Quotas and the audit log see this id. */
export const CLIENT_ID = "weir-http";
const CONNECT_MS = 3_000;
const REQUEST_MS = 15_000;
const TAKEOVER_MS = 10_000;

export interface UserClientsOptions {
  readonly nodeId: number;
  readonly version: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly peers: Pick<PeerNetwork, "openStream">;
  readonly accept: AcceptHttpUser;
}

export class UserClients {
  readonly #options: UserClientsOptions;
  readonly #streams = new Map<number, { readonly stream: UserStream; readonly opened: Promise<void> }>();

  constructor(options: UserClientsOptions) {
    this.#options = options;
  }

  /** Returns a client that connects at its first request. When `signal` aborts, it closes its connections, and opens no more. */
  openClient(user: HttpUser, signal: AbortSignal): KafkaClient {
    const { nodeId, version, clock, random } = this.#options;
    return new KafkaClient({
      transport: {
        connect: async (host, _port, events) => {
          signal.throwIfAborted();
          return await this.#connect(readAddressedNode(host), user, events);
        },
      },
      clock,
      random,
      bootstrap: [toHttpUserAddress(nodeId)],
      clientId: CLIENT_ID,
      softwareVersion: version,
      connectTimeoutMs: CONNECT_MS,
      requestTimeoutMs: REQUEST_MS,
      retries: 3,
      retryBackoffMs: 50,
      takeoverWaitMs: TAKEOVER_MS,
      silenceMs: TAKEOVER_MS,
      signal,
    });
  }

  async #connect(nodeId: number, user: HttpUser, events: ConnectionEvents): Promise<TransportConnection> {
    const { clock, accept, nodeId: ownId } = this.#options;
    if (nodeId === ownId)
      return openPipe(clock, user.remoteAddress, events, (connection) => accept(connection, user.principal, user.groups));
    if (this.#streams.get(nodeId)?.stream.isClosed !== false) this.#openStream(nodeId);
    const { stream, opened } = this.#streams.get(nodeId)!;
    await opened;
    if (stream.isClosed) throw unreachable(nodeId, "the connection was closed");
    return stream.open(user, events);
  }

  #openStream(nodeId: number): void {
    const stream = new UserStream(this.#options.clock);
    const opened = this.#options.peers.openStream(nodeId, stream).then(
      (connection) => stream.attach(connection),
      (error: unknown) => {
        stream.ended();
        throw error;
      },
    );
    this.#streams.set(nodeId, { stream, opened });
  }
}
