/**
 * Gives an HTTP request a Kafka client that acts as its user. The client connects to this broker's request handlers in memory, and to other
 * brokers over a peer stream. So ACLs, quotas, the request memory limit and the audit log are implemented only once, and any broker can
 * serve HTTP requests for the whole cluster.
 */
import { readAddressedNode, toHttpUserAddress } from "../../api/http-user-addresses.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { Random } from "../../base/random.ts";
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import { keepTrouble, type Trouble } from "../../base/trouble.ts";
import { LinkedController } from "../../base/waits/linked-controller.ts";
import { KafkaClient, TAKEOVER_WAIT_MS } from "../../client/kafka-client.ts";
import { type PeerNetwork, unreachable } from "../../peer/peer-network.ts";
import type { AcceptHttpUser, HttpUser } from "./http-user.ts";
import { openPipe, RESPONSE_WINDOW_BYTES } from "./memory-pipe.ts";
import { type AdmitResponse, gateResponses } from "./response-gate.ts";
import { UserStream } from "./user-stream.ts";

/** The Kafka client id of the requests that the HTTP API sends for its users. Quotas and the audit log see this id. */
export const CLIENT_ID = "weir-http";
const CONNECT_MS = 3_000;
const REQUEST_MS = 15_000;
/** The memory that a byte of a Kafka response takes until it is part of the HTTP response: the frame, its objects, and their JSON. */
const BYTES_OF_A_RESPONSE_BYTE = 8;
/** How long a client waits for the next write on its HTTP connection, and how many may wait. */
const KEPT = { ms: 2_000, clients: 512 };

interface KeptClient {
  readonly kafka: KafkaClient;
  readonly ended: LinkedController;
  /** The user of the latest request, which pays for the memory of the responses. */
  readonly current: { user: HttpUser };
  timer?: TimerHandle;
}

export interface BorrowedClient extends Disposable {
  readonly kafka: KafkaClient;
}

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
  readonly #kept = new LruCache<KeptClient>(KEPT.clients, {
    onDropped({ timer, ended }) {
      timer?.cancel();
      ended.abort();
    },
  });

  constructor(options: UserClientsOptions) {
    this.#options = options;
  }

  /** Returns a client that connects at its first request. When `signal` aborts, it closes its connections, and opens no more. */
  openClient(user: HttpUser, signal: AbortSignal): KafkaClient {
    return this.#open({ user }, signal);
  }

  /**
   * Returns a client for one request. With `isKept`, the next such request of the same user on the same HTTP connection gets it with its
   * open connections. The handlers check the permissions of each Kafka request, so a revoked right takes effect at once.
   */
  borrowClient(user: HttpUser, signal: AbortSignal, isKept: boolean): BorrowedClient {
    const key = JSON.stringify([user.principal, user.groups, user.remoteAddress]);
    const kept = (isKept ? this.#kept.take(key) : undefined) ?? this.#openKept(user);
    const { kafka, ended, current } = kept;
    kept.timer?.cancel();
    current.user = user;
    ended.link(signal);
    const giveBack = (): void => {
      // After a large request, the connections hold buffers that no request would pay for.
      if (!isKept || user.memory.workBytes > 0) ended.abort();
      if (ended.signal.aborted) return;
      ended.unlink();
      kept.timer = this.#options.clock.schedule(KEPT.ms, () => this.#kept.delete(key));
      this.#kept.set(key, kept, 1);
    };
    return { kafka, [Symbol.dispose]: giveBack };
  }

  #openKept(user: HttpUser): KeptClient {
    const [current, ended] = [{ user }, new LinkedController()];
    return { kafka: this.#open(current, ended.signal), ended, current };
  }

  #open(current: KeptClient["current"], signal: AbortSignal): KafkaClient {
    const { nodeId, version, clock, random } = this.#options;
    let refusal: Trouble | undefined;
    // Only the latest response is charged. A route that keeps records of earlier ones charges those itself.
    const admit: AdmitResponse = (sizeBytes) =>
      current.user.memory
        .reserve("kafka", sizeBytes <= RESPONSE_WINDOW_BYTES ? 0 : BYTES_OF_A_RESPONSE_BYTE * sizeBytes)
        ?.catch((error: unknown) => {
          refusal = keepTrouble(error);
          throw refusal;
        });
    return new KafkaClient({
      // The refusal replaces the error of the connection that it has ended. An export goes on later, with a new connection.
      reword: (trouble) => refusal ?? trouble,
      transport: {
        connect: async (host, _port, events) => {
          signal.throwIfAborted();
          refusal = undefined;
          return await this.#connect(readAddressedNode(host), current.user, events, admit);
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
      takeoverWaitMs: TAKEOVER_WAIT_MS,
      silenceMs: TAKEOVER_WAIT_MS,
      signal,
    });
  }

  async #connect(nodeId: number, user: HttpUser, events: ConnectionEvents, admit: AdmitResponse): Promise<TransportConnection> {
    const { clock, accept, nodeId: ownId } = this.#options;
    if (nodeId === ownId) {
      const serve = (connection: TransportConnection) => accept(connection, user.principal, user.groups);
      return gateResponses(events, admit, (gated) => openPipe(clock, user.remoteAddress, gated, serve, RESPONSE_WINDOW_BYTES));
    }
    if (this.#streams.get(nodeId)?.stream.isClosed !== false) this.#openStream(nodeId);
    const { stream, opened } = this.#streams.get(nodeId)!;
    await opened;
    if (stream.isClosed) throw unreachable(nodeId, "the connection was closed");
    return stream.open(user, events, admit);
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
