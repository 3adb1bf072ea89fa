/**
 * The connections that relays have opened to this partition leader. Each carries the requests of several client connections,
 * which are called lanes.
 */
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import { MemoryBudget } from "../../storage/cache/memory-budget.ts";
import type { LaneMessage } from "./lane-messages.ts";
import { LaneStream } from "./lane-stream.ts";
import { type LaneOutlet, type LaneRelay, type OpenLaneHandler, OwnerLane, type OwnerLaneOptions } from "./owner-lane.ts";
import { SentBatches } from "./repeated-batches.ts";

export interface InboundRelaysOptions extends OwnerLaneOptions {
  /** Is called with the bytes of batches that need not be sent, because the relay has received them before. */
  readonly onRepeated: (bytes: number) => void;
}

/** The fetched records that may wait for one stream. A larger response waits alone. */
const WAITING_BYTES_MAX = 4 * 1024 * 1024;

interface Inbound {
  readonly relay: LaneRelay;
  readonly stream: LaneStream;
  readonly lanes: Map<number, OwnerLane>;
  sent?: SentBatches;
}

export class InboundRelays {
  readonly #options: InboundRelaysOptions;
  readonly #openHandler: OpenLaneHandler;
  /** The open connection from each relay, by the relay's node id. */
  readonly #streams = new Map<number, LaneStream>();

  constructor(openHandler: OpenLaneHandler, options: InboundRelaysOptions) {
    this.#options = options;
    this.#openHandler = openHandler;
  }

  accept(relay: number, connection: TransportConnection): ConnectionEvents {
    // A relay that connects again has abandoned its previous connection, and has already failed the requests that were on it.
    this.#streams.get(relay)?.close("the relay has opened another connection");
    const lanes = new Map<number, OwnerLane>();
    const stream: LaneStream = new LaneStream("owner", this.#options.clock, {
      message: (message) => this.#receive(inbound, message),
      closed: () => {
        this.#streams.delete(relay);
        for (const lane of [...lanes.values()]) lane.end();
      },
    });
    const inbound: Inbound = { relay: { nodeId: relay, room: new MemoryBudget(WAITING_BYTES_MAX) }, stream, lanes };
    this.#streams.set(relay, stream);
    stream.attach(connection);
    return stream;
  }

  close(): void {
    for (const stream of [...this.#streams.values()]) stream.close("this broker stops");
  }

  #makeOutlet(inbound: Inbound, lane: number): LaneOutlet {
    return {
      send: (content) => inbound.stream.send({ ...content, lane }),
      afterSent: (listener) => inbound.stream.afterSent(listener),
      pack: ({ bytes, batches }) => {
        inbound.sent ??= new SentBatches();
        const packed = inbound.sent.pack(bytes, batches);
        this.#options.onRepeated(bytes.length - packed.bytes.length);
        return packed;
      },
    };
  }

  #receive(inbound: Inbound, message: LaneMessage): void {
    const { relay, stream, lanes } = inbound;
    const id = message.lane;
    const lane = lanes.get(id);
    if (message.type === "open" && lane === undefined) {
      const open = (ended: AbortSignal) => this.#openHandler(message, ended, relay);
      lanes.set(id, new OwnerLane(open, this.#makeOutlet(inbound, id), () => lanes.delete(id), this.#options));
    } else if (message.type === "ask") lane?.ask(message);
    else if (message.type === "bytes") lane?.takeBody(message.number, message.bytes);
    else if (message.type === "wake") lane?.endWait();
    else if (message.type === "end") lane?.end();
    else stream.close(`it sent the message ${message.type}`);
  }
}
