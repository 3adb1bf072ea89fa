/**
 * Keeps partitions away from a broker until its advertised address works. After a restart, a DNS cache or a load balancer may still send
 * clients elsewhere. Meanwhile the broker is cordoned with the reason `unproven`, so it gets no partitions. No client waits for this check.
 *
 * - Brokers that lead partitions try to connect to this broker, on the listeners that their own clients use.
 * - If broker 2 cannot connect, that counts only if this broker can reach the same listener of broker 2. Otherwise the network probably
 *   keeps all brokers away from client listeners, and the failure says nothing.
 * - If this broker's host name belonged to another machine before, it also waits until the clients' DNS caches have expired.
 * - The cordon expires. After that, `../fitness/reachability.ts` judges the broker by whether clients connect.
 *
 * The same check ends a cordon with the reason `unreachable`. Decision 48 in docs/decisions explains the design.
 */
import type { Clock } from "../../base/clock.ts";
import { formatHostAndPort, tryParseAddress } from "../../base/ip-address.ts";
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { getOwnRegistration, hasMark, isFaulty, isLeaving, isOutOfReach } from "../../metadata/balance/marks.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { shareMachine } from "../../metadata/machines.ts";
import { peerCall } from "../../peer/peer-call.ts";
import { isAnswering, type PeerNetwork } from "../../peer/peer-network.ts";
import type { Logger } from "../../telemetry/telemetry.ts";

type Listener = BrokerState["listeners"][number];

/**
 * Who advertised this broker's address before it started:
 * - "none": nobody.
 * - "same-place": a broker that clients reached by the same route.
 * - "other-place": a broker on another machine, to which cached DNS entries may still point.
 */
export type Predecessor = "none" | "same-place" | "other-place";

export interface ArrivalOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch" | "mark" | "unmark" | "reach">;
  readonly peers: Pick<PeerNetwork, "getState" | "request" | "handle">;
  readonly nodeId: number;
  readonly predecessor: Predecessor;
  /** How long clients may cache the address of a broker's host name, from `advertised.dns.ttl.ms`. */
  readonly dnsTtlMs: number;
  /** The number of brokers on this machine, from `machine.brokers`. A rolling restart stops that many at a time. */
  readonly brokersPerMachine: number;
  /** Connects to the advertised address of `listener`, and returns whether the broker `nodeId` responds there. */
  readonly dial: (nodeId: number, listener: Listener, withinMs: number) => Promise<boolean>;
  /** Lists the names of this broker's listeners that clients have used since `sinceMs`, or by default within the last few seconds. */
  readonly listReached: (sinceMs?: number) => readonly string[];
  /** Returns true if another broker advertises this broker's address. `../fitness/taken-address.ts` cordons this broker in that case. */
  readonly isAddressTaken: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onBug: (error: unknown) => void;
}

/**
 * The request that asks another broker to connect to the sender's advertised addresses. The receiver tries the listeners in `names`, or by
 * default those that its own clients use. The reply has the names of the listeners that it could not reach.
 */
export const DIAL = peerCall<{ readonly slot: number; readonly names?: readonly string[] | undefined }, readonly string[]>("dial");

/** The state of this broker while it waits for its advertised address to work. The times are from the monotonic clock. */
interface Wait {
  readonly mark: "unproven" | "unreachable";
  readonly sinceMs: number;
  /** The earliest time at which this broker may be uncordoned, even if its advertised address works sooner. */
  readonly notBeforeMs: number;
  /** The listeners that do not work, or undefined if no other broker has tried them yet. */
  failing: readonly string[] | undefined;
  isMarked: boolean;
}

const ASKED_BROKERS = 3;
const DIAL_WITHIN_MS = 2_000;
const ASK_WITHIN_MS = DIAL_WITHIN_MS + 1_000;
const MARK_WITHIN_MS = 5_000;
const EVERY_MS = { untried: 100, waiting: 1_000 };
/** This broker asks the other brokers to test its advertised address. If none responds within this time, the address is assumed to work. */
const TRIED_WITHIN_MS = 5_000;
/**
 * This broker hands its partitions over only after its advertised address has failed for this long. So a single failed connection is not
 * enough.
 */
const SHED_AFTER_MS = 2_500;
/** The time for which a listener counts as used after a client last reached it. It allows for clients that pause. */
const USED_WITHIN_MS = 600_000;
const LONGEST_WAIT_MS = 300_000;
/**
 * /readyz fails for at most this long while this broker's advertised address does not work yet. A limit is needed because a load balancer
 * may route only to ready brokers. The value is below the two minutes that scripts commonly wait for readiness.
 */
const LONGEST_UNREADY_MS = 115_000;

/**
 * Finds out whether an earlier broker advertised the same addresses as this one, and whether DNS may still point to that broker's host.
 * Call it before this broker registers, because registering may overwrite the earlier broker's entry.
 */
export function findPredecessor(image: ClusterImage, own: readonly Pick<Listener, "host" | "port">[], peerHost: string): Predecessor {
  const listShared = ({ listeners }: BrokerState) =>
    own.filter(({ host, port }) => listeners.some((its) => its.host === host && its.port === port));
  const former = image.brokers().filter((broker) => own.length > 0 && listShared(broker).length === own.length);
  const last = former.sort((left, right) => left.brokerEpoch - right.brokerEpoch).at(-1);
  if (last === undefined) return "none";
  const hasName = own.some(({ host }) => tryParseAddress(host) === undefined && host !== "localhost");
  const formerHost = image.getMember(last.nodeId)?.peerHost || peerHost;
  return hasName && formerHost !== peerHost ? "other-place" : "same-place";
}

export function describeAddresses({
  metadata,
  nodeId,
}: {
  readonly metadata: { readonly image: ClusterImage };
  readonly nodeId: number;
}): string {
  const listeners = metadata.image.getBroker(nodeId)?.listeners ?? [];
  return listeners.map(({ name, host, port }) => `${name}://${formatHostAndPort(host, port)}`).join(",");
}

export class Arrival {
  readonly #options: ArrivalOptions;
  readonly #tasks: PeriodicTasks;
  #steps: PeriodicTask | undefined;
  #wait: Wait | undefined;
  /**
   * True once this broker has reported ready although its advertised address did not work yet. From then on it stays ready. Otherwise it
   * would drop out of its load balancer when the next broker restarts.
   */
  #hasBeenReady = false;
  /** True if this broker last gave up waiting for its advertised address to work, for example after a timeout. */
  #hasWaitedInVain = false;

  constructor(options: ArrivalOptions) {
    const { metadata, peers, listReached, clock } = options;
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    peers.handle(DIAL, async (from, { slot, names }) => {
      await metadata.reach(slot);
      const used = listReached(clock.monotonicMs() - USED_WITHIN_MS);
      // Normally only the sender's listeners that clients use on this broker are tried. If clients have used none yet, try all of them.
      // This broker may have received its partitions only a moment ago.
      return this.#listFailing(from, names ?? (used.length > 0 ? used : undefined));
    });
  }

  /**
   * Starts checking that connections to this broker's advertised address really reach this broker. Call it when the broker begins to serve.
   */
  start(): void {
    const { predecessor, dnsTtlMs, clock } = this.#options;
    if (this.#listOwners().length > 0) {
      const sinceMs = clock.monotonicMs();
      const notBeforeMs = sinceMs + (predecessor === "other-place" ? dnsTtlMs : 0);
      this.#wait = { mark: "unproven", sinceMs, notBeforeMs, failing: undefined, isMarked: false };
    }
    const getPauseMs = (): number | undefined => this.#wait && (this.#wait.isMarked ? EVERY_MS.waiting : EVERY_MS.untried);
    this.#steps = this.#tasks.nowAndEvery(getPauseMs, async () => void (await this.#step().catch(ignoreTrouble)));
  }

  close(): void {
    this.#tasks.close();
  }

  /**
   * Cordons this broker with the reason `unreachable`, so that it gets no partitions. The cordon ends once `pauseMs` has passed and the
   * advertised address works. Rejects with a `Trouble` error.
   */
  async markUnreachable(pauseMs: number): Promise<void> {
    const sinceMs = this.#options.clock.monotonicMs();
    const wait: Wait = { mark: "unreachable", sinceMs, notBeforeMs: sinceMs + pauseMs, failing: undefined, isMarked: false };
    try {
      await this.#mark(wait);
    } finally {
      // Start waiting to remove the cordon even if recording it has failed, because a request that timed out may still take effect. This
      // wait replaces any wait for the cordon `unproven`. When it ends, both cordons are removed.
      this.#wait = wait;
      this.#steps?.wake();
    }
  }

  /** The reason why the balancer should move no partitions to this broker for now, or undefined if there is none. */
  get doubt(): string | undefined {
    return this.#wait?.isMarked === false ? "other brokers are trying its advertised address" : undefined;
  }

  /** True if this broker's address does not work, no client has connected, and a broker with a working address can take its partitions. */
  get shouldShed(): boolean {
    const [wait, { clock, listReached }] = [this.#wait, this.#options];
    if (wait === undefined || clock.monotonicMs() < wait.sinceMs + SHED_AFTER_MS || listReached().length > 0) return false;
    return (wait.failing?.length ?? 0) > 0 && this.#listReached().length > 0;
  }

  /**
   * True if only the test of its advertised address still keeps this broker cordoned as `unreachable`, because its backoff has passed.
   * /readyz must succeed then. Otherwise a load balancer might never route to the broker, and the address would never work.
   */
  get awaitsReadiness(): boolean {
    const wait = this.#wait;
    return wait?.mark === "unreachable" && !this.#hasWaitedInVain && this.#options.clock.monotonicMs() >= wait.notBeforeMs;
  }

  /**
   * The reason why /readyz fails while this broker waits for its advertised address to work. Failing /readyz pauses a rolling restart. It
   * fails only for as long as stopping the next machine would leave too few brokers that clients can reach.
   */
  get problem(): string | undefined {
    const { metadata, nodeId } = this.#options;
    const wait = this.#wait;
    if (wait?.mark !== "unproven" || this.#hasBeenReady) return undefined;
    if (metadata.image.hasPartitionsOf(metadata.image.getBroker(nodeId)?.walId ?? "")) return undefined;
    return this.#holdsRollout(wait) ? `the broker waits until clients can reach it: ${this.#explain(wait)}` : undefined;
  }

  #holdsRollout({ sinceMs, notBeforeMs, failing }: Wait): boolean {
    const { metadata, predecessor, brokersPerMachine, clock } = this.#options;
    const { image, brokerEpoch } = metadata;
    const nowMs = clock.monotonicMs();
    if (nowMs < notBeforeMs) return true;
    if (failing === undefined) return predecessor !== "none";
    if (listServing<BrokerState>(image).some((other) => other.brokerEpoch < brokerEpoch && isOutOfReach(image, other))) return true;
    return predecessor !== "none" && this.#listReached().length <= brokersPerMachine && nowMs < sinceMs + LONGEST_UNREADY_MS;
  }

  #explain({ notBeforeMs, failing = [] }: Wait): string {
    if (failing.length > 0) return `the advertised address of listener ${failing.join(" and ")} does not lead to it yet`;
    return this.#options.clock.monotonicMs() < notBeforeMs
      ? "its name had another address before, which clients may have cached (advertised.dns.ttl.ms)"
      : "other brokers are trying its advertised address";
  }

  async #step(): Promise<void> {
    const { metadata, listReached, isAddressTaken, clock, logger } = this.#options;
    const [wait, own] = [this.#wait, getOwnRegistration(this.#options)];
    if (wait === undefined) return;
    // Stop waiting if the cordon is gone from the metadata, because it has expired or an operator has removed it.
    if (wait.isMarked && !hasMark(metadata.image, own, wait.mark)) return this.#end(wait);
    const isEarly = clock.monotonicMs() < wait.notBeforeMs;
    if (!isEarly || wait.isMarked) wait.failing = (await this.#tryAddress(wait))?.filter((name) => !listReached().includes(name));
    if (wait !== this.#wait || this.#tasks.isClosed) return;
    if (isAddressTaken() || (!isEarly && wait.failing?.length === 0)) return this.#end(wait);
    if (!wait.isMarked && (isEarly || wait.failing !== undefined)) {
      await this.#mark(wait);
      if (wait.mark === "unreachable") return;
      const fields = { addresses: describeAddresses(this.#options) };
      logger.info("broker.awaits-address", `this broker receives no partitions for now, because ${this.#explain(wait)}`, fields);
    }
    if (wait.isMarked && this.problem === undefined) this.#hasBeenReady = true;
  }

  async #mark(wait: Wait): Promise<void> {
    const { metadata, clock } = this.#options;
    const untilMs = clock.wallMs() + wait.notBeforeMs - wait.sinceMs + LONGEST_WAIT_MS;
    await metadata.mark(getOwnRegistration(this.#options), wait.mark, MARK_WITHIN_MS, untilMs);
    wait.isMarked = true;
  }

  /**
   * Ends the wait for this broker's advertised address, and uncordons the broker. It also removes a cordon that took effect although the
   * request to record it had timed out.
   */
  async #end(wait: Wait): Promise<void> {
    const { metadata, isAddressTaken } = this.#options;
    const own = getOwnRegistration(this.#options);
    for (const mark of ["unproven", "unreachable"] as const) {
      const isOurs = mark === "unproven" || (wait.mark === mark && !isAddressTaken());
      if (isOurs && hasMark(metadata.image, own, mark)) await metadata.unmark(own, mark, MARK_WITHIN_MS);
    }
    this.#hasWaitedInVain = (wait.failing?.length ?? 0) > 0;
    if (this.#wait === wait) this.#wait = undefined;
  }

  /**
   * Asks other brokers to connect to this broker's advertised addresses. Returns the names of the listeners that do not work, or undefined
   * if no broker has tried them yet.
   */
  async #tryAddress({ sinceMs, failing: names }: Wait): Promise<readonly string[] | undefined> {
    const { metadata, peers, nodeId: ownId, clock } = this.#options;
    const owners = this.#listOwners();
    if (owners.length === 0 || names?.length === 0) return [];
    const ask = async ({ nodeId }: BrokerState): Promise<readonly string[]> => {
      const failed = await peers.request(nodeId, DIAL, { slot: metadata.image.slot, names }, ASK_WITHIN_MS);
      if (names !== undefined) return failed;
      const closed = await this.#listFailing(nodeId, failed);
      return failed.filter((name) => !closed.includes(name));
    };
    const answering = owners.filter(({ nodeId }) => isAnswering(peers.getState(nodeId)));
    // Prefer brokers on other machines, because a connection from this machine passes no firewall.
    const remote = answering.filter(({ nodeId }) => !shareMachine(metadata.image, ownId, nodeId));
    const asked = (remote.length > 0 ? remote : answering).slice(0, ASKED_BROKERS);
    const responses = await Promise.all(asked.map((owner) => ask(owner).catch(ignoreTrouble)));
    if (responses.some((failed) => failed !== undefined)) return [...new Set(responses.flatMap((failed) => failed ?? []))];
    return names ?? (clock.monotonicMs() >= sinceMs + TRIED_WITHIN_MS ? [] : undefined);
  }

  /**
   * Connects to the advertised listeners of the broker `nodeId`, and returns the names of those at which it does not respond. It tries the
   * listeners in `names`, or all by default.
   */
  async #listFailing(nodeId: number, names: readonly string[] | undefined): Promise<readonly string[]> {
    const { metadata, dial } = this.#options;
    const listeners = metadata.image.getBroker(nodeId)?.listeners.filter(({ name }) => names?.includes(name) ?? true) ?? [];
    const responds = await Promise.all(listeners.map((listener) => dial(nodeId, listener, DIAL_WITHIN_MS)));
    return listeners.flatMap(({ name }, index) => (responds[index] ? [] : [name]));
  }

  /** The other brokers that have partitions. */
  #listOwners(): readonly BrokerState[] {
    const { metadata, nodeId } = this.#options;
    return listServing<BrokerState>(metadata.image).filter(
      (other) => other.nodeId !== nodeId && metadata.image.hasPartitionsOf(other.walId),
    );
  }

  /** Lists the other brokers that clients can presumably reach: those that respond to pings, and are neither faulty nor leaving. */
  #listReached(): readonly BrokerState[] {
    const { metadata, peers, nodeId } = this.#options;
    const { image } = metadata;
    return listServing<BrokerState>(image).filter(
      (other) =>
        other.nodeId !== nodeId && isAnswering(peers.getState(other.nodeId)) && !isFaulty(image, other) && !isLeaving(image, other),
    );
  }
}
