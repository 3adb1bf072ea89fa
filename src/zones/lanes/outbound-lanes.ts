/** The lanes of this broker as a relay. It accepts the clients of its ports, and opens one lane to each owner that has some. */
import type { Clock } from "../../base/clock.ts";
import type { ConnectionEvents, ConnectionMeter, TransportConnection } from "../../base/transport.ts";
import { isAnswering, type PeerNetwork } from "../../peer/peer-network.ts";
import { LastingFacts } from "../routes/lasting-facts.ts";
import { Lane, type LaneOptions } from "./lane.ts";
import type { LaneClient } from "./lane-messages.ts";
import { RelayEnd, type RelayEndOptions } from "./relay-end.ts";

export interface OutboundLanesOptions extends LaneOptions, RelayEndOptions {
  readonly clock: Clock;
  readonly streams: Pick<PeerNetwork, "openStream" | "getState">;
  /**
   * Returns false if this broker has no connection to the owner. Its clients are then refused before the TLS handshake, as by a stopped
   * broker. After a handshake, kafka-python reconnects without a backoff. If its write then fails, Python also fails the next read of each
   * other TLS socket of that thread, so the client repeats batches that healthy brokers have stored.
   */
  readonly mayOpen: (owner: number) => boolean;
  /** Returns false once this broker has closed its ports for that owner. */
  readonly hasPort: (owner: number) => boolean;
  readonly meter: (socket: TransportConnection, listenerName: string) => ConnectionMeter | undefined;
}

interface Outbound {
  readonly lane: Lane;
  /** The lane's `heardCount` when it last opened a connection. The owner confirms that, so a lane that stays at this count is stuck. */
  askedCount: number;
}

/** The TLS library has no timeout of its own, and the owner's limits apply only after the handshake. */
const HANDSHAKE_MS = 10_000;
/** A lane without connections is closed after this long, because both of its ends hold memory for compression and for repeated batches. */
const UNUSED_MS = 10_000;
/** A lane is replaced if it has not confirmed a connection for this long, although its owner answers pings. */
const STUCK_MS = 5_000;

export class OutboundLanes {
  /** Rises whenever a client's bytes arrive. */
  heardCount = 0;
  readonly #options: OutboundLanesOptions;
  readonly #lanes = new Map<number, Outbound>();
  readonly #facts: LastingFacts;
  #nextNumber = 0;

  constructor(options: OutboundLanesOptions) {
    this.#options = options;
    this.#facts = new LastingFacts(options.clock);
  }

  get isEmpty(): boolean {
    return this.#lanes.size === 0;
  }

  listEnds(): RelayEnd[] {
    return [...this.#lanes.values()].flatMap(({ lane }) => [...lane.connections.values()] as RelayEnd[]);
  }

  accept(owner: number, client: Pick<LaneClient, "listenerName" | "isTls">, socket: TransportConnection): ConnectionEvents {
    const meter = this.#options.meter(socket, client.listenerName);
    let end: RelayEnd | undefined;
    const handshake = client.isTls ? this.#options.clock.schedule(HANDSHAKE_MS, () => socket.terminate()) : undefined;
    const open = (): void => {
      handshake?.cancel();
      const [outbound, number] = [this.#getLane(owner), this.#nextNumber++];
      outbound.askedCount = outbound.lane.heardCount;
      outbound.lane.send(number, { type: "open", ...client, remoteAddress: socket.remoteAddress, peerSubject: socket.peerSubject });
      end = new RelayEnd(outbound.lane, number, { owner, socket, meter }, this.#options);
    };
    if (!this.#options.mayOpen(owner)) socket.terminate();
    else if (!client.isTls) open();
    return {
      secured: open,
      data: (chunk) => {
        this.heardCount += 1;
        meter?.noteReceived(chunk.length);
        end?.data(chunk);
      },
      drained: () => end?.drained(),
      ended() {
        handshake?.cancel();
        meter?.ended();
        end?.ended();
      },
    };
  }

  /** Closes unused and stuck lanes. Call it about once a second. */
  check(): void {
    this.#facts.beginRound();
    for (const [owner, { lane, askedCount }] of this.#lanes) {
      // A client that stayed would find the port closed much later, when no broker remembers the change (`RelayAddresses.mayBeStuck`).
      if (!this.#options.hasPort(owner)) for (const end of lane.connections.values()) (end as RelayEnd).leave();
      const isUnused = lane.connections.size === 0 && this.#facts.lasts(`unused ${owner} ${lane.heardCount}`, UNUSED_MS);
      const isSilent = lane.heardCount === askedCount && isAnswering(this.#options.streams.getState(owner));
      if (isUnused || (isSilent && this.#facts.lasts(`stuck ${owner} ${askedCount}`, STUCK_MS))) lane.close();
    }
  }

  /** Closes the lane to one owner, or all lanes, with their clients' sockets. */
  close(owner?: number): void {
    for (const [each, { lane }] of this.#lanes) if ((owner ?? each) === each) lane.close();
  }

  #getLane(owner: number): Outbound {
    return this.#lanes.getOrInsertComputed(owner, () => {
      const lane: Lane = new Lane("relay", this.#options, {
        pressed: () => {
          for (const end of lane.connections.values()) (end as RelayEnd).regulate();
        },
        closed: () => this.#lanes.delete(owner),
      });
      this.#options.streams.openStream(owner, lane).then(
        (stream) => lane.attach(stream),
        () => lane.close(),
      );
      return { lane, askedCount: 0 };
    });
  }
}
