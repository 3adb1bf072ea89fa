/**
 * Delays the creation of partitions until brokers that have just started respond, so that they get some of the new partitions too. Such a
 * broker serves clients before all connections between brokers are open, and its event loop is still slow. The controller waits only 1 s
 * for a ping (`absence.ts`), so it would leave that broker out.
 *
 * The controller cannot wait longer, because all other metadata changes would wait too. So the broker that requests the partitions does the
 * waiting, and names the brokers that have responded in its request. For example, brokers 1, 2 and 3 start together, and a client asks
 * broker 1 for a topic. Broker 3 responds after 2 s. Broker 1 then names brokers 2 and 3, and the controller pings neither.
 *
 * If a broker does not respond in time, later requests do not wait for it again.
 */
import type { Clock } from "../base/clock.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import { isRunning, isServing, NO_PEER_LISTENER } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import { type CheckPresence, checkByPing } from "./absence.ts";
import type { Responder } from "./changes.ts";

export interface StartedBrokersOptions {
  readonly log: { readonly image: ClusterImage; onImage(listener: () => void): unknown };
  readonly peers: Pick<PeerNetwork, "local" | "onLost" | "getState" | "request">;
  readonly nodeId: number;
  readonly clock: Clock;
}

/**
 * A broker counts as just started for this long after it begins to serve. A broker that wants to create partitions first waits for such
 * brokers to respond, so that they get partitions too. If it has just started itself, it waits for all other brokers.
 */
export const JUST_STARTED_MS = 15_000;
export const STARTED_WITHIN_MS = 5_000;

const keyOf = ({ nodeId, brokerEpoch }: BrokerState): string => `${nodeId} ${brokerEpoch}`;

export class StartedBrokers {
  readonly #options: StartedBrokersOptions;
  readonly #checkPresence: CheckPresence;
  /**
   * The monotonic time at which this broker first saw each broker with the status "serving". The key is the node id and the broker epoch.
   */
  #servingSinceMs = new Map<string, number>();
  /** The pending ping of each broker, by node id and broker epoch. Concurrent requests to create partitions share one ping. */
  readonly #checks = new Map<string, Promise<boolean>>();
  #catchingUp: Promise<void> | undefined;

  constructor(options: StartedBrokersOptions) {
    const { log, peers, clock } = options;
    this.#options = options;
    this.#checkPresence = checkByPing(peers, clock, (nodeId) => log.image.getBroker(nodeId)?.brokerEpoch, STARTED_WITHIN_MS);
    log.onImage(() => this.#noteServing());
    this.#noteServing();
  }

  /**
   * Pings the brokers that have just started, and resolves with those that respond. They can then be given some of the new partitions. The
   * wait takes at most half of `deadlineMs`, which leaves the other half for creating the partitions. Returns undefined if there is no
   * broker to wait for. `catchUp` reads the metadata log to its end.
   */
  findResponders(deadlineMs: number, catchUp: () => Promise<void>): Promise<readonly Responder[]> | undefined {
    const { log, peers, nodeId, clock } = this.#options;
    if (peers.local.port === NO_PEER_LISTENER.peerPort) return undefined;
    const isOwnStart = this.#isOwnStart;
    // A broker that believes it is the only one rarely polls the metadata log, and would learn of other brokers only when they connect. So
    // if this broker has just started and knows no other, it reads the log before it pings.
    const mayMissOthers = isOwnStart && !log.image.brokers().some((broker) => broker.nodeId !== nodeId && isRunning(broker));
    const asked = new Set<string>();
    const listUnasked = (): readonly BrokerState[] => this.#listAwaited(isOwnStart).filter((broker) => !asked.has(keyOf(broker)));
    if (!mayMissOthers && listUnasked().length === 0) return undefined;
    const responders: Responder[] = [];
    const ask = async (broker: BrokerState): Promise<void> => {
      asked.add(keyOf(broker));
      if (await this.#check(broker)) responders.push({ nodeId: broker.nodeId, brokerEpoch: broker.brokerEpoch });
    };
    const askAll = async (): Promise<void> => {
      if (mayMissOthers) await this.#share(catchUp);
      await Promise.all(listUnasked().map(ask));
      // Further brokers may have appeared in the metadata log during the first pings, so those are pinged too.
      await Promise.all(listUnasked().map(ask));
    };
    return withDeadline(clock, deadlineMs / 2, askAll()).then(() => [...responders]);
  }

  get #isOwnStart(): boolean {
    const own = this.#options.log.image.getBroker(this.#options.nodeId);
    return own !== undefined && isRunning(own) && this.#hasJustStarted(own);
  }

  /**
   * Returns whether a broker began to serve within JUST_STARTED_MS. A broker that the metadata shows as still starting counts too, because
   * this broker's metadata may lag behind and the other broker may be serving already.
   */
  #hasJustStarted(broker: BrokerState): boolean {
    const sinceMs = this.#servingSinceMs.get(keyOf(broker));
    return sinceMs === undefined || this.#options.clock.monotonicMs() - sinceMs < JUST_STARTED_MS;
  }

  #listAwaited(isOwnStart: boolean): readonly BrokerState[] {
    const { log, peers } = this.#options;
    return log.image
      .brokers()
      .filter((broker) => isRunning(broker) && (isOwnStart || this.#hasJustStarted(broker)))
      .filter(({ nodeId }) => peers.getState(nodeId) !== undefined && log.image.getSuspicion(nodeId) === undefined);
  }

  #share(catchUp: () => Promise<void>): Promise<void> {
    this.#catchingUp ??= catchUp().finally(() => {
      this.#catchingUp = undefined;
    });
    return this.#catchingUp;
  }

  #check(broker: BrokerState): Promise<boolean> {
    const key = keyOf(broker);
    return this.#checks.getOrInsertComputed(key, () => this.#checkPresence(broker, undefined).finally(() => this.#checks.delete(key)));
  }

  #noteServing(): void {
    const { log, clock } = this.#options;
    const serving = log.image.brokers().filter(isServing).map(keyOf);
    this.#servingSinceMs = new Map(serving.map((key) => [key, this.#servingSinceMs.get(key) ?? clock.monotonicMs()]));
  }
}
