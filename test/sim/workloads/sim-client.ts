/** A client's connection in the simulated network: encoded Kafka frames out, answers in request order, a deadline for each. */

import type { TransportConnection } from "../../../src/base/transport.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { apiVersionsApi, newApiVersionsRequest } from "../../../src/protocol/messages/api-versions.ts";
import { type FetchRequest, fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { writeRequestHeader } from "../../../src/protocol/messages/headers.ts";
import { Writer } from "../../../src/protocol/writer.ts";
import { decodeResponse } from "../../support/kafka-connection.ts";
import type { SimProcess } from "../world/process.ts";
import { isRelayPort } from "../world/relay-ports.ts";
import type { SimNetwork } from "../world/sim-network.ts";
import { concatShared } from "../world/slab.ts";
import type { HostAndPort } from "./sim-routes.ts";

export class ConnectionLost extends Error {}

export const nameAddress = ({ host, port }: HostAndPort): string => `${host}:${port}`;

const REQUEST_TIMEOUT_MS = 5_000;
const CONNECT_TIMEOUT_MS = 1_500;
const WATCH_EVERY_MS = 700;
/** Each request is encoded here and then copied. */
const SCRATCH = Buffer.alloc(16 * 1024);

/** How a client tells its zone. */
export interface ZoneNaming {
  readonly zone: string;
  /** `rack`: only Fetch carries it, so it brings no relay. */
  readonly by: "client-id" | "rack";
}

interface Waiting {
  readonly sentMs: number;
  readonly resolve: (body: Buffer) => void;
  readonly reject: (error: Error) => void;
}

export class SimConnection {
  private readonly process: SimProcess;
  private transport: TransportConnection | undefined;
  private received: Uint8Array[] = [];
  private receivedBytes = 0;
  /** A length, then a whole answer. */
  private neededBytes = 4;
  private readonly waiting: Waiting[] = [];
  private unsent: Uint8Array[] = [];
  private correlationId = 0;
  private isClosed = false;
  private isWatched = false;
  /** By the other side, or by the network. */
  wasDropped = false;
  /** What the client has dialled. */
  readonly address: HostAndPort;
  /** Of the broker that serves it. With a relay, this is not the host of `address`. */
  host: string;
  readonly openedMs: number;
  naming: ZoneNaming | undefined;
  private readonly timeoutMs: number;

  private constructor(process: SimProcess, address: HostAndPort, timeoutMs: number) {
    this.process = process;
    this.address = address;
    this.host = address.host;
    this.openedMs = process.scheduler.nowMs;
    this.timeoutMs = timeoutMs;
  }

  /** Rejects with ConnectionLost. A request that has waited for `timeoutMs` closes the connection. */
  static async open(
    process: SimProcess,
    network: SimNetwork,
    address: HostAndPort,
    timeoutMs = REQUEST_TIMEOUT_MS,
  ): Promise<SimConnection> {
    const connection = new SimConnection(process, address, timeoutMs);
    const { promise, resolve, reject } = Promise.withResolvers<TransportConnection>();
    const timer = process.clock.schedule(CONNECT_TIMEOUT_MS, () => reject(new ConnectionLost("no answer to connect")));
    network
      .transportOf(process)
      .connect(address.host, address.port, {
        data: (chunk) => connection.take(chunk),
        drained: () => connection.flush(),
        ended: () => {
          connection.wasDropped = !connection.isClosed;
          connection.end();
        },
      })
      .then(resolve, () => reject(new ConnectionLost("refused")));
    connection.transport = await promise;
    timer.cancel();
    if (isRelayPort(address.port)) await connection.#findBroker(network);
    return connection;
  }

  /** It begins with ApiVersions, as real clients do. After that, the checkers know which broker is behind the relay's port. */
  async #findBroker(network: SimNetwork): Promise<void> {
    await this.request(apiVersionsApi, 0, newApiVersionsRequest({}));
    const broker = network.tryFindServingBroker(this.transport!);
    if (broker === undefined) {
      this.close();
      throw new ConnectionLost("its broker has dropped it");
    }
    const { nodeId = broker.nodeId } = this.address;
    if (nodeId !== broker.nodeId)
      this.process.bug(new Error(`${nameAddress(this.address)} leads to broker ${broker.nodeId}, not to ${nodeId}`));
    this.host = broker.host;
  }

  /** No request is open. */
  get isIdle(): boolean {
    return this.isOpen && this.waiting.length === 0;
  }

  get isOpen(): boolean {
    return !this.isClosed;
  }

  /** Rejects with ConnectionLost. */
  async request<Request, Response>(api: ApiDefinition<Request, Response>, version: number, request: Request): Promise<Response> {
    if (this.isClosed) throw new ConnectionLost("closed");
    const correlationId = ++this.correlationId;
    const { promise, resolve, reject } = Promise.withResolvers<Buffer>();
    this.waiting.push({ sentMs: this.process.scheduler.nowMs, resolve, reject });
    if (api.key === fetchApi.key && this.naming?.by === "rack") (request as FetchRequest).rackId = this.naming.zone;
    this.unsent.push(this.encode(api, version, request, correlationId));
    // What is asked in one go leaves in one go, as a socket's buffer has it.
    if (this.unsent.length === 1) this.process.clock.defer(() => this.flush());
    this.watch();
    return decodeResponse(api, version, await promise, correlationId);
  }

  /** For a request that gets no response. */
  sendOnly<Request>(api: ApiDefinition<Request, unknown>, version: number, request: Request): void {
    this.unsent.push(this.encode(api, version, request, ++this.correlationId));
    this.flush();
  }

  close(): void {
    this.transport?.terminate();
    this.end();
  }

  private encode<Request, Response>(
    api: ApiDefinition<Request, Response>,
    version: number,
    request: Request,
    correlationId: number,
  ): Buffer {
    const writer = new Writer(SCRATCH);
    writer.reserveFrameLength();
    const clientId = this.naming?.by === "client-id" ? `${this.process.name},zone=${this.naming.zone}` : this.process.name;
    const header = { requestApiKey: api.key, requestApiVersion: version, correlationId, clientId };
    writeRequestHeader(writer, header, api.requestHeaderVersion(version));
    api.writeRequest(writer, request, version);
    return concatShared([writer.toBytes()]);
  }

  /** While something is asked. */
  private watch(): void {
    if (this.isWatched) return;
    this.isWatched = true;
    this.process.clock.schedule(WATCH_EVERY_MS, () => {
      this.isWatched = false;
      const oldest = this.waiting[0];
      if (this.isClosed || oldest === undefined) return;
      if (this.process.scheduler.nowMs - oldest.sentMs > this.timeoutMs) this.close();
      else this.watch();
    });
  }

  private flush(): void {
    if (this.unsent.length === 0 || this.isClosed) return;
    const all = this.unsent.length === 1 ? this.unsent[0]! : concatShared(this.unsent);
    const written = this.transport!.write(all);
    this.unsent = written < all.length ? [all.subarray(written)] : [];
  }

  private take(chunk: Uint8Array): void {
    this.received.push(chunk);
    this.receivedBytes += chunk.length;
    if (this.receivedBytes < this.neededBytes) return;
    const bytes = concatShared(this.received);
    let at = 0;
    for (;;) {
      this.receivedBytes = bytes.length - at;
      this.neededBytes = this.receivedBytes < 4 ? 4 : 4 + bytes.readInt32BE(at);
      if (this.receivedBytes < this.neededBytes) break;
      this.waiting.shift()?.resolve(bytes.subarray(at + 4, at + this.neededBytes));
      at += this.neededBytes;
    }
    this.received = at === bytes.length ? [] : [bytes.subarray(at)];
  }

  private end(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const { reject } of this.waiting.splice(0)) reject(new ConnectionLost("closed"));
  }
}
