/** A connection from another broker, after its certificate was accepted. It serves a bounded number of requests at once. */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { encodeFrame, type PeerMessage, PROTOCOL_VERSION } from "./messages.ts";
import type { PeerHandler } from "./peer-call.ts";
import type { PeerChannel } from "./peer-channel.ts";

const HELLO_MS = 5000;
/** It pings at least every four seconds. Silent for so long, its connection is dead. */
const SILENCE_MAX_MS = 30_000;
/** More requests wait in the connection. */
const SERVED_AT_ONCE_MAX = 256;

export interface InboundParts {
  readonly clock: Clock;
  readonly findHandler: (kind: string) => PeerHandler | undefined;
  readonly onBug: (error: unknown) => void;
}

export class InboundConnection {
  readonly nodeId: number;
  private readonly channel: PeerChannel;
  private readonly parts: InboundParts;
  private hasGreeted = false;
  private served = 0;
  private timer: TimerHandle;

  constructor(nodeId: number, channel: PeerChannel, parts: InboundParts) {
    this.nodeId = nodeId;
    this.channel = channel;
    this.parts = parts;
    this.timer = this.expectMessage(HELLO_MS);
  }

  take(message: PeerMessage): void {
    this.timer.cancel();
    this.timer = this.expectMessage(SILENCE_MAX_MS);
    if (!this.hasGreeted) {
      if (message.type !== "hello") {
        this.channel.close(`it sent "${message.type}" before hello`);
        return;
      }
      this.hasGreeted = true;
      this.channel.sendFrames(encodeFrame({ type: "hello", version: PROTOCOL_VERSION }));
      return;
    }
    if (message.type !== "request" && message.type !== "tell") {
      this.channel.close(`it sent "${message.type}" as a request`);
      return;
    }
    this.served++;
    if (this.served >= SERVED_AT_ONCE_MAX) this.channel.hold(true);
    void this.serve(message).then((frame) => {
      this.served--;
      if (frame !== undefined) this.channel.sendFrames(frame);
      this.channel.hold(this.served >= SERVED_AT_ONCE_MAX);
    });
  }

  ended(): void {
    this.timer.cancel();
  }

  private expectMessage(withinMs: number): TimerHandle {
    return this.parts.clock.schedule(withinMs, () => {
      // While we do not read, we cannot know.
      if (this.served < SERVED_AT_ONCE_MAX) this.channel.close(`it was silent for ${withinMs} ms`);
    });
  }

  private async serve(message: PeerMessage & { readonly type: "request" | "tell" }): Promise<Uint8Array | undefined> {
    const { kind } = message;
    let trouble: Trouble;
    try {
      const handler = this.parts.findHandler(kind);
      if (handler === undefined) throw new Trouble({ code: "peer-unsupported", message: `"${kind}" is not supported`, retryable: false });
      const body = await handler(this.nodeId, message.body);
      return message.type === "request" ? encodeFrame({ type: "answer", id: message.id, body }) : undefined;
    } catch (error) {
      if (!(error instanceof Trouble)) {
        this.parts.onBug(error);
        return undefined;
      }
      trouble = error;
    }
    if (message.type === "tell") return undefined;
    const { code, retryable } = trouble;
    return encodeFrame({ type: "failure", id: message.id, code, message: trouble.message, retryable });
  }
}
