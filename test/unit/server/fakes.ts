/** A virtual world for the server's tests: a clock that moves by hand, sockets without a network, two small APIs. */

import { Applications } from "../../../src/api/applications/applications.ts";
import type { ApiHandler, PipelinedHandler, SerialHandler } from "../../../src/api/handler.ts";
import { WorkMemory } from "../../../src/api/work-memory.ts";
import { BufferPool, POISON_BYTE } from "../../../src/base/buffer-pool.ts";
import type { ByteSource } from "../../../src/base/byte-source.ts";
import type { PeerState, TransportConnection } from "../../../src/base/transport.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import type { Records } from "../../../src/protocol/field-types.ts";
import type { Mechanisms } from "../../../src/security/sasl/exchange.ts";
import { ChunkPool } from "../../../src/server/chunk-pool.ts";
import { Connection } from "../../../src/server/connection.ts";
import { Dispatcher } from "../../../src/server/dispatcher.ts";
import { IterationFlusher } from "../../../src/server/iteration-flusher.ts";
import { LeftConnections } from "../../../src/server/left-connections.ts";
import type { ListenerLogin, LoginRules } from "../../../src/server/login.ts";
import { LoginFailures } from "../../../src/server/login-failures.ts";
import { MemoryGate } from "../../../src/server/memory-gate.ts";
import { ReachedListeners } from "../../../src/server/reached-listeners.ts";
import type { CloseReason, ConnectionLimits, ServerShared } from "../../../src/server/server-shared.ts";
import { PrometheusMetrics } from "../../../src/telemetry/prometheus-metrics.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

/** A socket that takes `room` bytes. */
export class FakeSocket implements TransportConnection {
  readonly remoteAddress = "127.0.0.1:50000";
  room = Number.POSITIVE_INFINITY;
  isPaused = false;
  state: "open" | "half-closed" | "closed" | "terminated" = "open";
  readonly writes: Buffer[] = [];
  /** Bytes of chunks handed back. */
  recycledBytes = 0;

  /** What reads the chunk after this reads poison. */
  recycle(chunk: Uint8Array): void {
    this.recycledBytes += chunk.length;
    chunk.fill(POISON_BYTE);
  }

  write(bytes: Uint8Array): number {
    const taken = Math.min(bytes.length, this.room);
    this.room -= taken;
    if (taken > 0) this.writes.push(Buffer.from(bytes.subarray(0, taken)));
    return taken;
  }
  peer: PeerState = "open";
  readPeer(): PeerState {
    return this.peer;
  }
  pause(): void {
    this.isPaused = true;
  }
  resume(): void {
    this.isPaused = false;
  }
  close(): void {
    if (this.state === "open") this.state = "closed";
  }
  halfClose(): void {
    [this.state, this.isPaused] = ["half-closed", false];
  }
  terminate(): void {
    if (this.state !== "closed") this.state = "terminated";
  }
  get sent(): Buffer {
    return Buffer.concat(this.writes);
  }
}

export interface TestRequest {
  readonly payload: Uint8Array;
}
export interface TestResponse {
  readonly records: Records;
}

/** Body: raw payload; answer: records with their length before. */
export function testApi(key: number, name: string): ApiDefinition<TestRequest, TestResponse> {
  return {
    key,
    name,
    minVersion: 0,
    maxVersion: 3,
    latestVersionUnstable: false,
    flexibleFrom: 3,
    requestHeaderVersion: (version) => (version >= 3 ? 2 : 1),
    responseHeaderVersion: (version) => (version >= 3 && key !== 18 ? 1 : 0),
    readRequest: (reader) => ({ payload: reader.readRaw(reader.remaining) }),
    writeRequest: (writer, message) => writer.writeRaw(message.payload),
    readResponse: (reader) => ({ records: reader.readBytes("records") }),
    writeResponse: (writer, message) => writer.writeRecords(message.records),
  };
}

export const SERIAL_KEY = 100;
export const PIPELINED_KEY = 101;

export function serialHandler(handle: SerialHandler<TestRequest, TestResponse>["handle"], key = SERIAL_KEY): ApiHandler {
  return { kind: "serial", api: testApi(key, key === 18 ? "ApiVersions" : "Serial"), minVersion: 0, maxVersion: 3, handle };
}

export function pipelinedHandler(begin: PipelinedHandler<TestRequest, TestResponse>["begin"], isFrameFreeAfterAnswer = false): ApiHandler {
  return { kind: "pipelined", api: testApi(PIPELINED_KEY, "Pipelined"), minVersion: 0, maxVersion: 3, begin, isFrameFreeAfterAnswer };
}

export function frameOf(key: number, version: number, correlationId: number, payload: Uint8Array, clientId = "test"): Buffer {
  const client = Buffer.from(clientId);
  const header = Buffer.alloc(10 + client.length + (version >= 3 ? 1 : 0));
  header.writeInt16BE(key, 0);
  header.writeInt16BE(version, 2);
  header.writeInt32BE(correlationId, 4);
  header.writeInt16BE(client.length, 8);
  client.copy(header, 10);
  const size = Buffer.alloc(4);
  size.writeInt32BE(header.length + payload.length);
  return Buffer.concat([size, header, payload]);
}

export interface TestAnswer {
  readonly correlationId: number;
  readonly records: Buffer;
}

/** Cuts what a connection sent into answers of version 0 to 2. */
export function answersIn(bytes: Buffer): readonly TestAnswer[] {
  const answers: TestAnswer[] = [];
  for (let at = 0; at + 4 <= bytes.length;) {
    const size = bytes.readInt32BE(at);
    answers.push({ correlationId: bytes.readInt32BE(at + 4), records: bytes.subarray(at + 12, at + 4 + size) });
    at += 4 + size;
  }
  return answers;
}

export class FakeSource implements ByteSource {
  readonly bytes: Uint8Array;
  isInMemory: boolean;
  released = 0;
  loads = 0;
  failure: Error | undefined;

  constructor(bytes: Uint8Array, isInMemory: boolean) {
    this.bytes = bytes;
    this.isInMemory = isInMemory;
  }
  get sizeBytes(): number {
    return this.bytes.length;
  }
  tryCopy(from: number, length: number, target: Uint8Array, targetOffset: number): boolean {
    if (!this.isInMemory || this.released > 0) return false;
    target.set(this.bytes.subarray(from, from + length), targetOffset);
    return true;
  }
  async load(): Promise<void> {
    this.loads++;
    if (this.failure !== undefined) throw this.failure;
    this.isInMemory = true;
  }
  release(): void {
    this.released++;
  }
}

/** What a test's listener asks for, and how it is done. */
export interface LoginOfTest {
  readonly login?: ListenerLogin;
  readonly mechanisms?: Mechanisms;
  /** Without a login. */
  readonly isTls?: boolean;
}

export interface TestServer {
  readonly shared: ServerShared<Connection>;
  readonly logger: RecordingLogger;
  readonly logins: LoginRules;
  readonly clock: ManualClock;
  readonly gate: MemoryGate;
  readonly frameBuffers: BufferPool;
  readonly chunkPool: ChunkPool;
  readonly closes: { readonly reason: CloseReason; readonly message: string; readonly clientId: string | null }[];
  readonly failures: unknown[];
  connect(): { readonly socket: FakeSocket; readonly connection: Connection };
}

export const TEST_LIMITS: ConnectionLimits = {
  maxFrameBytes: 1_000_000,
  maxPendingRequests: 100,
  idleMs: 600_000,
  progressTimeoutMs: 30_000,
};

export const TEST_WORK_BYTES = 32 * 1024 * 1024;

export const TEST_LOGINS = { maxFrameBytes: 1000, failureDelayMs: 100 };

export function makeServer(
  handlers: readonly ApiHandler[],
  limits: Partial<ConnectionLimits> = {},
  memoryBytes = 10_000_000,
  { login, mechanisms = new Map(), isTls = false }: LoginOfTest = {},
): TestServer {
  const clock = new ManualClock();
  const metrics = new PrometheusMetrics();
  const logger = new RecordingLogger();
  const gate = new MemoryGate(memoryBytes);
  const frameBuffers = new BufferPool({ clock, retainedBytes: 8_000_000, idleMs: 1000, poisonReleased: true });
  const chunkPool = new ChunkPool(true);
  const dispatcher = new Dispatcher(clock, metrics, new WorkMemory(TEST_WORK_BYTES));
  dispatcher.setHandlers(handlers);
  const closes: { reason: CloseReason; message: string; clientId: string | null }[] = [];
  const failures: unknown[] = [];
  const logins: LoginRules = {
    clock,
    gate: new MemoryGate(memoryBytes / 4),
    ...TEST_LOGINS,
    failures: new LoginFailures({ clock, metrics, logger }),
    mechanisms,
  };
  const shared: ServerShared<Connection> = {
    clock,
    applications: new Applications({ clock, logger, metrics }),
    reached: new ReachedListeners(clock),
    gate,
    dispatcher,
    isServing: true,
    noteArrival: () => {},
    noteMemoryWait: () => {},
    left: new LeftConnections<Connection>(),
    limits: { ...TEST_LIMITS, ...limits },
    logins,
    frameBuffers,
    chunkPool,
    staging: new Uint8Array(256 * 1024),
    flusher: new IterationFlusher(clock),
    metrics: {
      receivedBytes: metrics.counter("received_total", "test"),
      sentBytes: metrics.counter("sent_total", "test"),
      countClose: (reason) => void closes.push({ reason, message: "", clientId: null }),
    },
    logClosed: (_, { reason, message, clientId }) => void closes.push({ reason, message, clientId }),
    handlerFailed: (_, __, error) => void failures.push(error),
    forget: () => {},
  };
  let nextId = 1;
  return {
    shared,
    logger,
    logins,
    clock,
    gate,
    frameBuffers,
    chunkPool,
    closes,
    failures,
    connect: () => {
      const socket = new FakeSocket();
      const connection = new Connection(nextId++, "PLAINTEXT", socket, shared, login === undefined ? { isTls } : { login });
      return { socket, connection };
    },
  };
}

/** A promise that is settled from outside. */
export function makeDeferred<T>(): {
  readonly promise: Promise<T>;
  readonly resolve: (value: T) => void;
  readonly reject: (error: unknown) => void;
} {
  return Promise.withResolvers<T>();
}
