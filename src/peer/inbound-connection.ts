/**
 * Serves the requests on a connection that another broker has opened, after its certificate was accepted. Reading from the socket is never
 * paused, so a ping does not wait behind other requests.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { encodeFrame, type PeerMessage, PROTOCOL_VERSION } from "./messages.ts";
import { OpenCalls, peerBusy } from "./open-calls.ts";
import type { PeerHandler } from "./peer-call.ts";
import type { PeerChannel } from "./peer-channel.ts";

const HELLO_MS = 5000;
/** The time of silence after which a connection counts as dead. The peer pings at least every four seconds. */
const SILENCE_MAX_MS = 30_000;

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
  private readonly calls = new OpenCalls();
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
    void this.serve(message).then((frame) => {
      if (frame !== undefined) this.channel.sendFrames(frame);
    });
  }

  ended(): void {
    this.timer.cancel();
  }

  private expectMessage(withinMs: number): TimerHandle {
    return this.parts.clock.schedule(withinMs, () => this.channel.close(`it was silent for ${withinMs} ms`));
  }

  private async serve(message: PeerMessage & { readonly type: "request" | "tell" }): Promise<Uint8Array | undefined> {
    const { kind } = message;
    let trouble: Trouble;
    try {
      const handler = this.parts.findHandler(kind);
      if (handler === undefined) throw new Trouble({ code: "peer-unsupported", message: `"${kind}" is not supported`, retryable: false });
      if (!this.calls.tryOpen(kind)) throw peerBusy(`too many "${kind}" requests are open`);
      try {
        const body = await handler(this.nodeId, message.body);
        return message.type === "request" ? encodeFrame({ type: "answer", id: message.id, body }) : undefined;
      } finally {
        this.calls.close(kind);
      }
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
