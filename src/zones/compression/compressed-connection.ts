/**
 * Sits between a connection to another broker and the protocol on it, and sends that protocol's bytes as pieces (`pieces.ts`). It is the
 * events of the outer connection, and the connection of the protocol.
 *
 * Invariants:
 * - Each write leaves at once. Nothing waits for more bytes.
 * - The protocol receives only content whose checksum is right. A damaged piece ends the connection.
 * - A protocol that pauses receives nothing, and what has arrived stays compressed.
 * - The size of a piece never depends on the bytes of another tenant.
 */
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import { copyBytes } from "../../base/copy-bytes.ts";
import type { ConnectionEvents, TcpMovement, TransportConnection } from "../../base/transport.ts";
import { DamagedBytes } from "../../metadata/byte-codec.ts";
import {
  CONTEXTS_MAX,
  PIECE_BYTES_MAX,
  PIECE_HEADER_BYTES,
  PieceReader,
  type PieceTools,
  PieceWriter,
  STORED_BYTES_MAX,
} from "./pieces.ts";

export interface CompressedConnectionOptions extends PieceTools {
  readonly clock: Pick<Clock, "defer" | "monotonicMs">;
  /** Is asked before each piece whether to compress it. */
  readonly takeTurn: (contentBytes: number) => boolean;
  readonly onWritten: (contentBytes: number, sentBytes: number) => void;
  readonly onDamaged: (reason: string) => void;
}

/** Compression cannot shrink a shorter write. */
const COMPRESSED_FROM_BYTES = 16;
/**
 * After each TRIAL_BYTES of compressed pieces, the connection checks whether they have shrunk by at least LEAST_STREAM_RATIO. Batches
 * of lz4 or snappy shrink another 1.2 to 1.35 times, which is not worth the event loop's time.
 */
const TRIAL_BYTES = 128 * 1024;
export const LEAST_STREAM_RATIO = 1.5;
/** How long pieces are raw after a trial with a lower ratio. */
const RAW_MS = 1_000;

/** If all contexts are in use, a further tenant's bytes are raw until a context has been unused for this long. */
const CONTEXT_KEPT_MS = 10_000;

/** The compression of one tenant's bytes. */
interface Context {
  readonly number: number;
  /** True until the other end knows that the number had another tenant before. */
  isReused: boolean;
  usedMs: number;
  readonly trial: { contentBytes: number; sentBytes: number };
  rawUntilMs: number;
}

/** A connection whose writes may be compressed. */
export interface TenantStream extends TransportConnection {
  /** Says whose bytes the next writes have. The tenant "" stands for all other users. The bytes of `undefined` are never compressed. */
  setTenant?(tenant: string | undefined): void;
}

/** All connections pack their pieces here, because a socket copies what it takes. */
const PACKED = allocateUnfilled(5 * (PIECE_HEADER_BYTES + STORED_BYTES_MAX));

export class CompressedConnection implements TenantStream, ConnectionEvents {
  readonly #options: CompressedConnectionOptions;
  readonly #writer: PieceWriter;
  readonly #reader: PieceReader;
  #outer: TransportConnection | undefined;
  #events: ConnectionEvents | undefined;
  /** Pieces of accepted bytes that the socket has not taken yet. */
  #unsent: Uint8Array | undefined;
  readonly #contexts = new Map<string, Context>();
  #tenant: string | undefined = "";
  #skipsFirstByte = false;
  /** `resuming`: the protocol reads again, but the socket stays paused until what has arrived is delivered. */
  #reading: "open" | "paused" | "resuming" = "open";
  #state: "open" | "closing" | "over" = "open";
  #hasEnded = false;

  constructor(options: CompressedConnectionOptions) {
    this.#options = options;
    this.#writer = new PieceWriter(options);
    this.#reader = new PieceReader(options, (chunk) => this.#outer?.recycle?.(chunk));
  }

  /** For the end that opens the stream. It sends `firstByte`, by which the other broker recognizes the stream. */
  async open(connect: (events: ConnectionEvents) => Promise<TransportConnection>, firstByte: number, events: ConnectionEvents) {
    this.#events = events;
    this.#outer = await connect(this);
    this.#send(Uint8Array.of(firstByte));
    return this;
  }

  /** For the end that accepts the stream. */
  accept(outer: TransportConnection, handle: (connection: TransportConnection) => ConnectionEvents): this {
    this.#outer = outer;
    this.#skipsFirstByte = true;
    this.#events = handle(this);
    return this;
  }

  get remoteAddress(): string {
    return this.#outer!.remoteAddress;
  }

  setTenant(tenant: string | undefined): void {
    this.#tenant = tenant;
  }

  write(bytes: Uint8Array): number {
    let takenBytes = 0;
    while (takenBytes < bytes.length && this.#unsent === undefined && this.#state === "open") {
      const start = takenBytes;
      let packedBytes = 0;
      while (takenBytes < bytes.length && packedBytes + PIECE_HEADER_BYTES + STORED_BYTES_MAX <= PACKED.length) {
        const end = Math.min(bytes.length, takenBytes + PIECE_BYTES_MAX);
        packedBytes = this.#pack(bytes, takenBytes, end, packedBytes);
        takenBytes = end;
      }
      this.#options.onWritten(takenBytes - start, packedBytes);
      this.#send(PACKED.subarray(0, packedBytes));
    }
    return takenBytes;
  }

  pause(): void {
    this.#reading = "paused";
    this.#outer!.pause();
  }

  resume(): void {
    if (this.#reading !== "paused") return;
    this.#reading = "resuming";
    this.#options.clock.defer(() => {
      this.#deliver();
      if (this.#reading !== "resuming" || this.#hasEnded) return;
      this.#reading = "open";
      this.#outer!.resume();
    });
  }

  recycle(chunk: Uint8Array): void {
    this.#reader.reuse(chunk);
  }

  readMovement(): TcpMovement | undefined {
    return this.#outer!.readMovement?.();
  }

  close(): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    if (this.#unsent === undefined) this.#outer!.close();
  }

  terminate(): void {
    this.#stop();
    this.#outer?.terminate();
  }

  data(chunk: Uint8Array): void {
    if (this.#state === "over") return;
    this.#reader.push(this.#skipsFirstByte ? chunk.subarray(1) : chunk);
    this.#skipsFirstByte = false;
    this.#deliver();
  }

  drained(): void {
    const unsent = this.#unsent;
    if (unsent !== undefined) {
      const takenBytes = this.#outer!.write(unsent);
      this.#unsent = takenBytes < unsent.length ? unsent.subarray(takenBytes) : undefined;
      if (this.#unsent !== undefined) return;
      if (this.#state === "closing") this.#outer!.close();
    }
    if (this.#state === "open") this.#events!.drained();
  }

  ended(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#stop();
    this.#events!.ended();
  }

  #pack(bytes: Uint8Array, start: number, end: number, at: number): number {
    const { clock, takeTurn } = this.#options;
    const nowMs = clock.monotonicMs();
    const context = end - start < COMPRESSED_FROM_BYTES ? undefined : this.#findContext(nowMs);
    if (context === undefined || nowMs < context.rawUntilMs || !takeTurn(end - start))
      return this.#writer.write(bytes, start, end, true, PACKED, at);
    const pieceAt = this.#writer.switchTo(context.number, context.isReused, PACKED, at);
    const packedEnd = this.#writer.write(bytes, start, end, false, PACKED, pieceAt);
    context.isReused = false;
    context.usedMs = nowMs;
    const { trial } = context;
    trial.contentBytes += end - start;
    trial.sentBytes += packedEnd - at;
    if (trial.contentBytes < TRIAL_BYTES) return packedEnd;
    if (trial.contentBytes < LEAST_STREAM_RATIO * trial.sentBytes) context.rawUntilMs = nowMs + RAW_MS;
    trial.contentBytes = 0;
    trial.sentBytes = 0;
    return packedEnd;
  }

  #findContext(nowMs: number): Context | undefined {
    const [contexts, tenant] = [this.#contexts, this.#tenant];
    if (tenant === undefined) return undefined;
    const known = contexts.get(tenant);
    if (known !== undefined) return known;
    const unused = contexts.entries().find(([, { usedMs }]) => nowMs - usedMs >= CONTEXT_KEPT_MS);
    if (unused === undefined && contexts.size === CONTEXTS_MAX) return undefined;
    const number = unused?.[1].number ?? contexts.size + 1;
    if (unused !== undefined) contexts.delete(unused[0]);
    const trial = { contentBytes: 0, sentBytes: 0 };
    return contexts.getOrInsert(tenant, { number, isReused: unused !== undefined, usedMs: nowMs, trial, rawUntilMs: nowMs });
  }

  #send(packed: Uint8Array): void {
    const takenBytes = this.#outer!.write(packed);
    if (takenBytes < packed.length) this.#unsent = copyBytes(packed.subarray(takenBytes));
  }

  #deliver(): void {
    while (this.#reading !== "paused" && this.#state !== "over") {
      let content: Uint8Array | undefined;
      try {
        content = this.#reader.next();
      } catch (error) {
        if (!(error instanceof DamagedBytes)) throw error;
        this.#options.onDamaged(error.message);
        this.terminate();
        this.ended();
        return;
      }
      if (content === undefined) return;
      this.#events!.data(content);
    }
  }

  #stop(): void {
    this.#state = "over";
    this.#unsent = undefined;
    this.#writer.close();
    this.#reader.close();
  }
}
