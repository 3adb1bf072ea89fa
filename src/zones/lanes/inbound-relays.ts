/**
 * The connections that zone proxies (relays) have opened to this partition leader. Each carries the requests of several client connections,
 * which are called lanes.
 */
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import type { LaneContent, LaneMessage } from "./lane-messages.ts";
import { LaneStream } from "./lane-stream.ts";
import { type OpenLaneHandler, OwnerLane, type OwnerLaneOptions } from "./owner-lane.ts";

export class InboundRelays {
  readonly #options: OwnerLaneOptions;
  readonly #openHandler: OpenLaneHandler;
  /** The open connection from each zone proxy, by the proxy's node id. */
  readonly #streams = new Map<number, LaneStream>();

  constructor(openHandler: OpenLaneHandler, options: OwnerLaneOptions) {
    this.#options = options;
    this.#openHandler = openHandler;
  }

  accept(relay: number, connection: TransportConnection): ConnectionEvents {
    // A zone proxy that connects again has abandoned its previous connection, and has already failed the requests that were on it.
    this.#streams.get(relay)?.close("the relay has opened another connection");
    const lanes = new Map<number, OwnerLane>();
    const stream: LaneStream = new LaneStream("owner", this.#options.clock, {
      message: (message) => this.#receive(stream, lanes, message),
      closed: () => {
        this.#streams.delete(relay);
        for (const lane of [...lanes.values()]) lane.end();
      },
    });
    this.#streams.set(relay, stream);
    stream.attach(connection);
    return stream;
  }

  close(): void {
    for (const stream of [...this.#streams.values()]) stream.close("this broker stops");
  }

  #receive(stream: LaneStream, lanes: Map<number, OwnerLane>, message: LaneMessage): void {
    const id = message.lane;
    const lane = lanes.get(id);
    if (message.type === "open" && lane === undefined) {
      const open = (ended: AbortSignal) => this.#openHandler(message, ended);
      const send = (content: LaneContent): void => stream.send({ ...content, lane: id });
      lanes.set(id, new OwnerLane(open, send, () => lanes.delete(id), this.#options));
    } else if (message.type === "ask") lane?.ask(message);
    else if (message.type === "bytes") lane?.takeBody(message.number, message.bytes);
    else if (message.type === "wake") lane?.endWait();
    else if (message.type === "end") lane?.end();
    else stream.close(`it sent the message ${message.type}`);
  }
}
