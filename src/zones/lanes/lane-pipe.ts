/**
 * The bytes of one relayed connection on its lane, in both directions. Relays and owners both use it.
 *
 * Invariants:
 * - Bytes leave and arrive in their order, also if some of them take a slower way through the bucket. None is delivered twice.
 * - The sender keeps bytes that take the bucket until they are credited, so it can send them if the bucket fails.
 * - A sender may have LEAST_WINDOW_BYTES without credit, or a quarter of the lane's free room. So connections that stand still do not stop
 *   another one, unless their chunks have made the lane overfull (`lane.ts`).
 */
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import { copyBytes } from "../../base/copy-bytes.ts";
import type { Lane } from "./lane.ts";
import type { LaneMessage, Reference } from "./lane-messages.ts";

export interface PipeEvents {
  /** Takes received bytes, and owns them if it takes all. Returns how many it has taken. */
  take(bytes: Uint8Array): number;
  /** Receives the `close` or `ask` of the other end, after all bytes before it are taken. */
  reached(message: LaneMessage): void;
  /** Reads bytes from the bucket. Resolves to false if that fails. */
  read(reference: Reference, target: Uint8Array): Promise<boolean>;
  /** Called when a credit has made room. */
  credited(): void;
  onBug(error: unknown): void;
}

export const LEAST_WINDOW_BYTES = 32 * 1024;
const URGENT_CREDIT_BYTES = 256 * 1024;
/** Received parts are joined up to this size, so that a response with many partitions takes one write. */
const JOINED_BYTES = 256 * 1024;

interface Outgoing {
  /** It is undefined while its parcel is written. */
  message: LaneMessage | undefined;
  readonly tenant: string | undefined;
}

interface Incoming {
  /** It is undefined while it is read from the bucket. */
  content: Uint8Array | LaneMessage | undefined;
}

/** Bytes that were sent as a reference. `onFailed` is called if they take the lane after all. */
interface Kept {
  readonly bytes: Uint8Array;
  readonly onFailed: () => void;
}

export class LanePipe {
  /** It is undefined until the client has logged in. */
  tenant: string | undefined;
  /** The position behind the last sent byte. */
  sentBytes = 0;
  /** While this is true, `deliver` does nothing. */
  isPaused = false;
  readonly #lane: Lane;
  readonly #number: number;
  readonly #events: PipeEvents;
  readonly #outbox: Outgoing[] = [];
  /** By position, in ascending order. */
  readonly #kept = new Map<number, Kept>();
  #creditedBytes = 0;
  #inbox: Incoming[] = [];
  /** The parts that still lie in the lane's frames. If they must wait, they are copied, because each keeps its whole frame in memory. */
  readonly #views: Incoming[] = [];
  /** The parts that the bucket has failed for, by position. */
  readonly #wanted = new Map<number, Incoming>();
  #receivedBytes = 0;
  #takenBytes = 0;
  #toldBytes = 0;
  /** True if the other end waits for a credit. */
  #isAwaited = false;
  #isSending = true;
  #isReceiving = true;

  constructor(lane: Lane, number: number, events: PipeEvents) {
    this.#lane = lane;
    this.#number = number;
    this.#events = events;
  }

  /** How many bytes may be sent now. If it is not positive, `credited` will be called. */
  get roomBytes(): number {
    return Math.max(LEAST_WINDOW_BYTES, this.#lane.freeBytes >> 2) - (this.sentBytes - this.#creditedBytes);
  }

  /** Sends a message at once, ahead of bytes that wait for a parcel. */
  tell(message: LaneMessage): void {
    this.#lane.send(this.#number, message, this.tenant);
  }

  /** Sends a message behind all earlier bytes. Its own bytes are copied. Secret ones are not compressed. */
  send(message: LaneMessage, isSecret = false): void {
    if (!this.#isSending) return;
    const tenant = isSecret ? undefined : this.tenant;
    if (this.#outbox.length === 0) this.#lane.send(this.#number, message, tenant);
    else this.#outbox.push({ message: "bytes" in message ? { ...message, bytes: copyBytes(message.bytes) } : message, tenant });
    if ("bytes" in message) this.#move(message.bytes.length, 0);
  }

  /** Sends a reference in place of the bytes, which must not change. Without a reference, the bytes themselves are sent. */
  refer(bytes: Uint8Array, reference: Promise<Reference | undefined>, onFailed: () => void): void {
    if (!this.#isSending) return;
    const [position, outgoing] = [this.sentBytes, { message: undefined, tenant: this.tenant } as Outgoing];
    this.#kept.set(position, { bytes, onFailed });
    this.#outbox.push(outgoing);
    this.#move(bytes.length, 0);
    const sendOn = (message: Reference | undefined): void => {
      if (message === undefined && this.#kept.delete(position)) onFailed();
      outgoing.message = message ?? { type: "data", bytes };
      const waitingAt = this.#outbox.findIndex((each) => each.message === undefined);
      for (const each of this.#outbox.splice(0, waitingAt < 0 ? this.#outbox.length : waitingAt))
        this.#lane.send(this.#number, each.message!, each.tenant);
    };
    reference.then(sendOn).catch(this.#events.onBug);
  }

  receive(message: LaneMessage): void {
    if (message.type === "credit") this.#takeCredit(message.position);
    else if (message.type === "want") this.#sendWanted(message.position);
    else if (message.type === "full") this.#isAwaited = true;
    else if (!this.#isReceiving) return;
    else if (message.type === "wanted") this.#fill(message.position, message.bytes);
    else if (message.type === "parcel" || message.type === "stored") this.#read(message);
    else if ("bytes" in message) {
      const incoming = { content: message.bytes };
      this.#inbox.push(incoming);
      this.#views.push(incoming);
      this.#receivedBytes += message.bytes.length;
    } else this.#inbox.push({ content: message });
  }

  /** Hands on what has arrived, as far as it is taken. */
  deliver(): void {
    for (let next = this.#inbox[0]?.content; next !== undefined && !this.isPaused; next = this.#inbox[0]?.content) {
      if (next instanceof Uint8Array) {
        if (!this.#deliverBytes()) break;
      } else {
        this.#inbox.shift();
        this.#events.reached(next);
      }
    }
    for (const view of this.#views) if (view.content instanceof Uint8Array) view.content = copyBytes(view.content);
    this.#views.length = 0;
  }

  /** Forgets what was sent, and sends no further bytes. */
  stopSending(): void {
    this.#isSending = false;
    this.#outbox.length = 0;
    this.#kept.clear();
    this.#move(0, this.sentBytes - this.#creditedBytes);
  }

  /** Forgets what has arrived, and ignores further bytes. */
  stopReceiving(): void {
    this.#isReceiving = false;
    this.#inbox = [];
    this.#views.length = 0;
    this.#wanted.clear();
  }

  #move(sentBytes: number, creditedBytes: number): void {
    const before = Math.max(LEAST_WINDOW_BYTES, this.sentBytes - this.#creditedBytes);
    this.sentBytes += sentBytes;
    this.#creditedBytes += creditedBytes;
    const change = Math.max(LEAST_WINDOW_BYTES, this.sentBytes - this.#creditedBytes) - before;
    if (change !== 0) this.#lane.addUse(change);
    if (sentBytes > 0 && this.roomBytes <= 0) this.tell({ type: "full" });
  }

  #takeCredit(position: number): void {
    if (position <= this.#creditedBytes || position > this.sentBytes) return;
    for (const [at, { bytes }] of this.#kept) {
      if (at + bytes.length > position) break;
      this.#kept.delete(at);
    }
    this.#move(0, position - this.#creditedBytes);
    if (this.roomBytes > 0) this.#events.credited();
  }

  #sendWanted(position: number): void {
    const kept = this.#kept.get(position);
    if (kept === undefined) return;
    this.#lane.noteBucketFailure();
    this.tell({ type: "wanted", position, bytes: kept.bytes });
    kept.onFailed();
  }

  #read(reference: Reference): void {
    const [position, incoming, target] = [this.#receivedBytes, { content: undefined } as Incoming, allocateUnfilled(reference.sizeBytes)];
    this.#receivedBytes += reference.sizeBytes;
    this.#inbox.push(incoming);
    const fill = (isRead: boolean): void => {
      if (isRead) incoming.content = target;
      else if (this.#isReceiving) {
        this.#wanted.set(position, incoming);
        this.tell({ type: "want", position });
      }
    };
    // The delivery is a step of its own, so that all parts of one parcel share it.
    const filling = this.#events.read(reference, target).then(fill);
    filling.then(() => this.deliver()).catch(this.#events.onBug);
  }

  #fill(position: number, bytes: Uint8Array): void {
    const incoming = this.#wanted.get(position);
    if (incoming === undefined) return;
    this.#wanted.delete(position);
    incoming.content = bytes;
    this.#views.push(incoming);
  }

  /** Joins the leading bytes, and hands them on. Returns false if some were not taken. */
  #deliverBytes(): boolean {
    let [count, sizeBytes] = [0, 0];
    for (const { content } of this.#inbox) {
      if (!(content instanceof Uint8Array) || (count > 0 && sizeBytes + content.length > JOINED_BYTES)) break;
      count += 1;
      sizeBytes += content.length;
    }
    const joined = this.#join(this.#inbox.splice(0, count), sizeBytes);
    const takenBytes = this.#events.take(joined);
    if (takenBytes < sizeBytes && this.#isReceiving) this.#inbox.unshift({ content: joined.subarray(takenBytes) });
    this.#takenBytes += takenBytes;
    const owedBytes = this.#takenBytes - this.#toldBytes;
    if (owedBytes >= LEAST_WINDOW_BYTES / 2) {
      this.#toldBytes = this.#takenBytes;
      this.#lane.credit(this.#number, this.#takenBytes, this.#isAwaited || owedBytes >= URGENT_CREDIT_BYTES);
      this.#isAwaited = false;
    }
    return takenBytes === sizeBytes;
  }

  /** A single part with memory of its own is not copied. A slow client would otherwise cause a copy of a large batch for each write. */
  #join(parts: readonly Incoming[], sizeBytes: number): Uint8Array {
    if (parts.length === 1 && !this.#views.includes(parts[0]!)) return parts[0]!.content as Uint8Array;
    const joined = allocateUnfilled(sizeBytes);
    let at = 0;
    for (const part of parts) {
      joined.set(part.content as Uint8Array, at);
      at += (part.content as Uint8Array).length;
      part.content = undefined;
    }
    return joined;
  }
}
