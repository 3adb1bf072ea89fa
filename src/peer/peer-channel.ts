/**
 * Messages over one connection, for both of its ends: `peer-link.ts` (the side that connected) and `peer-guest.ts` (the side that accepted).
 * What waits to be sent is bounded: a peer that does not read loses its connection.
 */
import type { ConnectionEvents, TransportConnection } from "../base/transport.ts";
import { messageOf } from "../base/trouble.ts";
import { FrameReader } from "./frame-reader.ts";
import { decodeMessage, FRAME_HEADER_BYTES, MESSAGE_BYTES_MAX, type PeerMessage } from "./messages.ts";

/** A first message says hello and nothing else. */
const FIRST_MESSAGE_BYTES_MAX = 1024;
/** Two of the largest messages. */
export const QUEUED_BYTES_MAX = 2 * (FRAME_HEADER_BYTES + MESSAGE_BYTES_MAX);

export interface ChannelEvents {
  message(message: PeerMessage): void;
  /** Once, nothing comes after. */
  closed(reason: string): void;
}

export class PeerChannel implements ConnectionEvents {
  private readonly events: ChannelEvents;
  private readonly reader = new FrameReader(FIRST_MESSAGE_BYTES_MAX);
  private connection: TransportConnection | undefined;
  private readonly queue: Uint8Array[] = [];
  private queuedBytes = 0;
  private isHeld = false;
  private isClosed = false;

  constructor(events: ChannelEvents) {
    this.events = events;
  }

  attach(connection: TransportConnection): void {
    if (this.isClosed) {
      connection.terminate();
      return;
    }
    this.connection = connection;
    this.flush();
  }

  /** While held, no message is delivered, and the peer is soon not read any more. */
  hold(isHeld: boolean): void {
    if (this.isHeld === isHeld || this.isClosed) return;
    this.isHeld = isHeld;
    if (isHeld) {
      this.connection?.pause();
      return;
    }
    this.connection?.resume();
    this.giveOut();
  }

  send(frame: Uint8Array): void {
    if (this.isClosed) return;
    this.queue.push(frame);
    this.queuedBytes += frame.length;
    this.flush();
    if (this.queuedBytes > QUEUED_BYTES_MAX) this.close(`it does not read: ${this.queuedBytes} bytes wait`);
  }

  /** Ends the connection at once. */
  close(reason: string): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.queue.length = 0;
    this.connection?.terminate();
    this.events.closed(reason);
  }

  data(chunk: Uint8Array): void {
    if (this.isClosed) return;
    this.reader.push(chunk);
    this.giveOut();
  }

  drained(): void {
    this.flush();
  }

  ended(): void {
    this.close("the connection was closed");
  }

  private giveOut(): void {
    while (!this.isHeld && !this.isClosed) {
      let message: PeerMessage;
      try {
        const bytes = this.reader.next();
        if (bytes === undefined) return;
        message = decodeMessage(bytes);
      } catch (error) {
        this.close(`it sent something else than messages: ${messageOf(error)}`);
        return;
      }
      this.reader.maxFrameBytes = MESSAGE_BYTES_MAX;
      this.events.message(message);
    }
  }

  private flush(): void {
    if (this.connection === undefined) return;
    for (let frame = this.queue[0]; frame !== undefined; frame = this.queue[0]) {
      const taken = this.connection.write(frame);
      this.queuedBytes -= taken;
      if (taken < frame.length) {
        this.queue[0] = frame.subarray(taken);
        return;
      }
      this.queue.shift();
    }
  }
}
