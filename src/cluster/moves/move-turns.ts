/**
 * Brokers of one machine that all have partitions to move do so one after the other, the lowest node id first. They share the processors, so at the same time each would
 * pause its partitions for longer. And a producer that follows its partition would often meet the pause of the new owner too.
 *
 * Nothing depends on it but speed: a broker that does not answer in time is not waited for.
 */
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { Neighbours } from "../../machine/neighbours.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import { listPeers } from "../membership.ts";

export interface MoveTurnsOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly peers: Pick<PeerNetwork, "handle" | "request">;
  readonly neighbours: Pick<Neighbours, "isNear">;
  readonly nodeId: number;
  readonly clock: Clock;
}

/** Is answered when the receiver has no turn and waits for none. */
export const TURN = peerCall<null, void>("turn");

const WAIT_LIMIT_MS = 4_000;
/** A turn lasts so much longer than its work: producers send the new owners what has waited. */
const CATCH_UP_MS = 300;

export class MoveTurns {
  readonly #options: MoveTurnsOptions;
  /** Of this broker's turns, from the moment that it waits for one. */
  #end: Promise<unknown> = Promise.resolve();

  constructor(options: MoveTurnsOptions) {
    this.#options = options;
    options.peers.handle(TURN, async () => {
      for (let end: Promise<unknown> | undefined; end !== this.#end; await end) end = this.#end;
    });
  }

  take<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.takeNow(this.#waitForOthers().then(work));
  }

  /** For a drain, which has a deadline and waits for nobody. Others wait for it. */
  takeNow<Result>(result: Promise<Result>): Promise<Result> {
    const caughtUp = result.then(() => this.#options.clock.sleep(CATCH_UP_MS));
    this.#end = Promise.allSettled([this.#end, caughtUp]).then(() => undefined);
    return result;
  }

  async #waitForOthers(): Promise<void> {
    const { metadata, peers, neighbours, nodeId } = this.#options;
    const { image } = metadata;
    const waits = listPeers(image, nodeId).map(async (peer) => {
      const member = image.getMember(peer.nodeId);
      if (peer.nodeId > nodeId || member === undefined || !neighbours.isNear(member)) return;
      try {
        await peers.request(peer.nodeId, TURN, null, WAIT_LIMIT_MS);
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
      }
    });
    await Promise.all(waits);
  }
}
