/**
 * Manages the streams between brokers. A stream is a separate connection with a protocol of its own, such as WAL replication, and not the
 * usual requests and responses. This file does not interpret the data. It limits the number of streams, and closes them when the broker at
 * the other end leaves the cluster.
 */
import type { ConnectionEvents, TransportConnection } from "../base/transport.ts";
import { messageOf } from "../base/trouble.ts";
import { type PeerPlace, type StreamHandler, unreachable } from "./peer-network.ts";
import type { PeerTransport } from "./peer-transport.ts";

const CONNECT_MS = 2000;
/** The maximum number of streams with one peer, in both directions together. */
const STREAMS_MAX = 16;

interface Stream {
  readonly nodeId: number;
  /** The stream's connection, or undefined while it is being opened. */
  connection: TransportConnection | undefined;
}

export class PeerStreams {
  /** Maps the first byte of a connection to the handler for that protocol. The key `undefined` is the fallback for all other bytes. */
  readonly handlers = new Map<number | undefined, StreamHandler>();
  readonly #transport: PeerTransport;
  readonly #streams = new Set<Stream>();

  constructor(transport: PeerTransport) {
    this.#transport = transport;
  }

  async open(place: PeerPlace, events: ConnectionEvents): Promise<TransportConnection> {
    const { nodeId } = place;
    if (this.#isFull(nodeId)) throw unreachable(nodeId, `${STREAMS_MAX} streams to it are open`);
    const stream: Stream = { nodeId, connection: undefined };
    this.#streams.add(stream);
    try {
      stream.connection = await this.#transport.connect(place, CONNECT_MS, this.#watch(stream, events));
    } catch (error) {
      this.#streams.delete(stream);
      throw unreachable(nodeId, messageOf(error));
    }
    if (this.#streams.has(stream)) return stream.connection;
    stream.connection.terminate();
    throw unreachable(nodeId, "the connection was closed");
  }

  /**
   * Accepts a stream that the peer `nodeId` has opened. Returns undefined if this broker has no handler for it, or already has too many
   * streams with that peer.
   */
  accept(nodeId: number, connection: TransportConnection, firstByte: number): ConnectionEvents | undefined {
    const handler = this.handlers.get(firstByte) ?? this.handlers.get(undefined);
    if (handler === undefined || this.#isFull(nodeId)) return undefined;
    const stream = { nodeId, connection };
    this.#streams.add(stream);
    return this.#watch(stream, handler(nodeId, connection));
  }

  /** Node ids of the peers with a stream. */
  listPeers(): ReadonlySet<number> {
    return new Set(Array.from(this.#streams, ({ nodeId }) => nodeId));
  }

  closeAll(nodeId: number): void {
    for (const stream of [...this.#streams]) {
      if (stream.nodeId !== nodeId) continue;
      this.#streams.delete(stream);
      stream.connection?.terminate();
    }
  }

  #isFull(nodeId: number): boolean {
    return [...this.#streams].filter((stream) => stream.nodeId === nodeId).length >= STREAMS_MAX;
  }

  #watch(stream: Stream, events: ConnectionEvents): ConnectionEvents {
    return {
      data: (chunk) => events.data(chunk),
      drained: () => events.drained(),
      ended: () => {
        this.#streams.delete(stream);
        // A stream that is still being opened gets no event, because `open` rejects instead.
        if (stream.connection !== undefined) events.ended();
      },
    };
  }
}
