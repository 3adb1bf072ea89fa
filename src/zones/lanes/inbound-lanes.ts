/** The lanes that relays have opened to this broker. Each of their connections goes to the server like an accepted socket. */
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import type { RelayedSocket } from "../relayed-clients.ts";
import { Lane, type LaneOptions } from "./lane.ts";
import { OwnerEnd, type OwnerEndOptions } from "./owner-end.ts";

export interface InboundLanesOptions extends LaneOptions, OwnerEndOptions {
  readonly serve: (socket: RelayedSocket) => void;
}

export class InboundLanes {
  readonly #options: InboundLanesOptions;
  /** By the relay's node id. */
  readonly #lanes = new Map<number, Lane>();

  constructor(options: InboundLanesOptions) {
    this.#options = options;
  }

  listEnds(): OwnerEnd[] {
    return [...this.#lanes.values()].flatMap((lane) => [...lane.connections.values()] as OwnerEnd[]);
  }

  accept(relayId: number, stream: TransportConnection): ConnectionEvents {
    // A relay that connects again has given up its former lane, and has closed the sockets of its clients.
    this.#lanes.get(relayId)?.close();
    const lane: Lane = new Lane("owner", this.#options, {
      unknown: (number, message) => {
        if (message.type === "open") this.#options.serve(new OwnerEnd(relayId, lane, number, message, this.#options));
      },
      closed: () => this.#lanes.delete(relayId),
    });
    this.#lanes.set(relayId, lane);
    lane.attach(stream);
    return lane;
  }

  close(): void {
    for (const lane of this.#lanes.values()) lane.close();
  }
}
