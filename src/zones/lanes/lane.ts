/**
 * One end of a lane (`lane-messages.ts`). Relays and owners both use it. The messages of one event-loop iteration and one tenant share a
 * write. A lane is always read, because the windows of its connections limit what can arrive (`lane-pipe.ts`).
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { copyBytes } from "../../base/copy-bytes.ts";
import type { ConnectionEvents } from "../../base/transport.ts";
import { messageOf } from "../../base/trouble.ts";
import { ByteWriter } from "../../metadata/byte-codec.ts";
import { FrameReader } from "../../peer/framed-stream.ts";
import type { TenantStream } from "../compression/compressed-connection.ts";
import { decodeLaneFrame, LANE_BYTE, type LaneMessage, writeLaneMessage } from "./lane-messages.ts";
import { BatchWindow, SentBatches } from "./repeated-batches.ts";

export interface LaneOptions {
  readonly clock: Clock;
  /** The memory at the other end that the lane's connections share, beyond the least window of each. */
  readonly roomBytes: number;
  /** Is called with the bytes of batches that were not sent, because the relay has them. */
  readonly onRepeated: (bytes: number) => void;
  readonly onDamaged: (reason: string) => void;
}

export interface LaneEvents {
  /** Receives a message for a number that is not in `connections`. */
  unknown?(number: number, message: LaneMessage): void;
  /** Called when `isOverfull` has changed. */
  pressed?(): void;
  closed?(): void;
}

/** This end of one relayed connection. */
export interface LaneConnection {
  receive(message: LaneMessage): void;
  /** Called after the messages that have arrived together. */
  deliver(): void;
  /** Called when the lane has ended. */
  lost(): void;
}

/** A frame is written at once when it has this size. */
const FULL_FRAME_BYTES = 256 * 1024;
/** A frame ends with at most one batch, whose size is an int32. */
const FRAME_BYTES_MAX = 2 ** 31;
const KEPT_DRAFT_BYTES = 2 * 1024 * 1024;
/** A credit waits at most this long for a write that it can join, because a packet of its own would cost a fee. */
const CREDIT_WAIT_MS = 10;
/** A relay sends each chunk whole, so its connections can exceed `roomBytes`. At this multiple, it reads none of their sockets. */
const OVERFULL_FACTOR = 3;
/** How long bytes avoid the bucket after the other end has failed to read it. */
const DIRECT_MS = 5_000;

export class Lane implements ConnectionEvents {
  readonly connections = new Map<number, LaneConnection>();
  isClosed = false;
  /** Rises whenever bytes arrive. */
  heardCount = 0;
  readonly #options: LaneOptions;
  readonly #events: LaneEvents;
  readonly #reader = new FrameReader(FRAME_BYTES_MAX);
  #stream: TenantStream | undefined;
  #skipsFirstByte: boolean;
  /** The frame that is being collected, and whose bytes it has. The tenant is null while the frame has only positions and states. */
  #draft = new ByteWriter();
  #draftTenant: string | undefined | null = null;
  #lastTenant: string | undefined;
  /** The frames that the stream has not taken yet. */
  readonly #unsent: { bytes: Uint8Array; readonly tenant: string | undefined }[] = [];
  /** The positions that are still to be credited, by connection. */
  readonly #credits = new Map<number, number>();
  #creditTimer: TimerHandle | undefined;
  #usedBytes = 0;
  #directUntilMs = Number.NEGATIVE_INFINITY;
  #sentBatches: SentBatches | undefined;
  #receivedBatches: BatchWindow | undefined;

  constructor(end: "relay" | "owner", options: LaneOptions, events: LaneEvents) {
    this.#options = options;
    this.#events = events;
    this.#skipsFirstByte = end === "owner";
    if (end === "relay") this.#unsent.push({ bytes: Uint8Array.of(LANE_BYTE), tenant: undefined });
  }

  /** The part of `roomBytes` that no connection uses. It may be negative. */
  get freeBytes(): number {
    return this.#options.roomBytes - this.#usedBytes;
  }

  get isOverfull(): boolean {
    return this.#usedBytes >= OVERFULL_FACTOR * this.#options.roomBytes;
  }

  get avoidsBucket(): boolean {
    return this.#options.clock.monotonicMs() < this.#directUntilMs;
  }

  noteBucketFailure(): void {
    this.#directUntilMs = this.#options.clock.monotonicMs() + DIRECT_MS;
  }

  addUse(bytes: number): void {
    const wasOverfull = this.isOverfull;
    this.#usedBytes += bytes;
    if (this.isOverfull !== wasOverfull) this.#events.pressed?.();
  }

  attach(stream: TenantStream): void {
    this.#stream = stream;
    if (this.isClosed) stream.terminate();
    else this.drained();
  }

  /** Copies the message. If it tells of a client's bytes or identity, it is compressed only together with those of `tenant`, and without one not at all. */
  send(number: number, message: LaneMessage, tenant?: string): void {
    if (this.isClosed) return;
    if (message.type !== "records") {
      this.#add(number, message, tenant);
      return;
    }
    this.#sentBatches ??= new SentBatches();
    for (const part of this.#sentBatches.pack(message.bytes, tenant)) {
      if (part.type === "repeat") this.#options.onRepeated(part.sizeBytes);
      this.#add(number, part, tenant);
    }
  }

  /** Sends a credit with the next write, or soon. */
  credit(number: number, position: number, isUrgent: boolean): void {
    if (this.isClosed) return;
    this.#credits.set(number, position);
    if (isUrgent) this.#beginDraft();
    else this.#creditTimer ??= this.#options.clock.schedule(CREDIT_WAIT_MS, () => this.#beginDraft());
  }

  /** Ends the lane and all its connections at once. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#creditTimer?.cancel();
    this.#unsent.length = 0;
    this.#stream?.terminate();
    for (const connection of [...this.connections.values()]) connection.lost();
    this.#events.closed?.();
  }

  data(chunk: Uint8Array): void {
    this.heardCount += 1;
    this.#reader.push(this.#skipsFirstByte ? chunk.subarray(1) : chunk);
    this.#skipsFirstByte = false;
    const receivers = new Set<LaneConnection>();
    for (let messages = this.#readFrame(); messages !== undefined; messages = this.#readFrame()) {
      for (const [number, sent] of messages) {
        const message = this.#unpack(sent);
        if (message === undefined) this.close();
        if (message === undefined || this.isClosed) return;
        const connection = this.connections.get(number);
        if (connection === undefined) this.#events.unknown?.(number, message);
        else receivers.add(connection);
        connection?.receive(message);
      }
    }
    for (const connection of receivers) connection.deliver();
  }

  drained(): void {
    for (let frame = this.#unsent[0]; frame !== undefined; frame = this.#unsent[0]) {
      frame.bytes = frame.bytes.subarray(this.#write(frame.bytes, frame.tenant));
      if (frame.bytes.length > 0) return;
      this.#unsent.shift();
    }
  }

  ended(): void {
    this.close();
  }

  #readFrame(): ReturnType<typeof decodeLaneFrame> | undefined {
    try {
      const frame = this.isClosed ? undefined : this.#reader.next();
      return frame && decodeLaneFrame(frame);
    } catch (error) {
      this.#options.onDamaged(messageOf(error));
      this.close();
      return undefined;
    }
  }

  /** Replaces a repeat by its batches. Returns undefined if it names bytes that were not sent. */
  #unpack(message: LaneMessage): LaneMessage | undefined {
    if (message.type === "records") {
      this.#receivedBatches ??= new BatchWindow();
      this.#receivedBatches.add(message.bytes);
    }
    if (message.type !== "repeat") return message;
    const bytes = this.#receivedBatches?.tryCopy(message.distance, message.sizeBytes);
    if (bytes === undefined) this.#options.onDamaged("a repeat of bytes that were not sent");
    return bytes && { type: "records", bytes };
  }

  #add(number: number, message: LaneMessage, tenant: string | undefined): void {
    const isPrivate = "bytes" in message || message.type === "open" || message.type === "login" || message.type === "stored";
    if (isPrivate && this.#draftTenant !== null && this.#draftTenant !== tenant) this.#flush();
    if (isPrivate) this.#draftTenant = tenant;
    this.#beginDraft();
    writeLaneMessage(this.#draft, number, message);
    if (this.#draft.length >= FULL_FRAME_BYTES) this.#flush();
  }

  #beginDraft(): void {
    if (this.#draft.length > 0) return;
    this.#draft.u32(0);
    this.#options.clock.defer(this.#flush);
  }

  readonly #flush = (): void => {
    const draft = this.#draft;
    if (draft.length === 0 || this.isClosed) return;
    for (const [number, position] of this.#credits) writeLaneMessage(draft, number, { type: "credit", position });
    this.#credits.clear();
    this.#creditTimer?.cancel();
    this.#creditTimer = undefined;
    const frame = draft.view();
    for (let at = 0; at < 4; at++) frame[at] = (frame.length - 4) >>> (24 - 8 * at);
    if (this.#draftTenant !== null) this.#lastTenant = this.#draftTenant;
    const takenBytes = this.#unsent.length === 0 ? this.#write(frame, this.#lastTenant) : 0;
    if (takenBytes < frame.length) this.#unsent.push({ bytes: copyBytes(frame.subarray(takenBytes)), tenant: this.#lastTenant });
    if (frame.length > KEPT_DRAFT_BYTES) this.#draft = new ByteWriter();
    draft.clear();
    this.#draftTenant = null;
  };

  #write(bytes: Uint8Array, tenant: string | undefined): number {
    this.#stream?.setTenant?.(tenant);
    return this.#stream?.write(bytes) ?? 0;
  }
}
