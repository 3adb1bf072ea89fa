/**
 * Sends and receives the messages of `messages.ts` on one connection between brokers. Both ends use it: `peer-client.ts`, which has
 * connected, and `inbound-connection.ts`, which has accepted.
 */
import { type FramedProtocol, FramedStream, type StreamEvents } from "./framed-stream.ts";
import { decodeMessage, FRAME_HEADER_BYTES, MESSAGE_BYTES_MAX, type PeerMessage } from "./messages.ts";

/** The maximum size of a connection's send queue, which holds two of the largest messages. */
export const QUEUED_BYTES_MAX = 2 * (FRAME_HEADER_BYTES + MESSAGE_BYTES_MAX);

const PROTOCOL: FramedProtocol<PeerMessage> = {
  // This limit applies only to the first message, which must be a small `hello`. It is raised to `MESSAGE_BYTES_MAX` after that.
  maxFrameBytes: 1024,
  isOverfull: ({ waitingBytes }) => waitingBytes > QUEUED_BYTES_MAX,
  decode: decodeMessage,
};

export class PeerChannel extends FramedStream<PeerMessage> {
  constructor(events: StreamEvents<PeerMessage>) {
    super(PROTOCOL, {
      ...events,
      message: (message) => {
        this.reader.maxFrameBytes = MESSAGE_BYTES_MAX;
        events.message(message);
      },
    });
  }
}
