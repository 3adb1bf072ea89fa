/**
 * Detects failed brokers through the metadata log, because silence cannot tell a dead broker from a broken network.
 * A *suspicion* is a log entry that asks a silent broker for a sign of life. For example:
 * 1. Broker 2 does not respond to the pings of broker 1. Broker 1 writes a suspicion as entry 50.
 * 2. If broker 2 is alive, it reads entry 50 and responds in entry 51. It keeps its partitions.
 * 3. If the log has no response after `takeover.wait.ms`, broker 2 may be failed over.
 *
 * This file opens suspicions, responds to those against this broker, and says when a suspect's time is up.
 * It writes nothing until this broker serves clients, because a broker's first metadata change must record its WAL as open.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { Fencer } from "../../machine/fencer.ts";
import { isServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { Suspicion } from "../../metadata/takeovers/takeover-state.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import { CascadeLimit, getZone } from "./cascade-limit.ts";
import { countReached, isHeard, isMajority, type PeerReport } from "./failure-detector.ts";
import type { ObserverClock } from "./observer-clock.ts";

export interface SuspicionsOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "brokerEpoch" | "suspect" | "answerSuspicion">;
  readonly fencer: Pick<Fencer, "canReach" | "isGone">;
  readonly observer: ObserverClock;
  /** Whether this broker is the only one that cannot write to the bucket, and therefore wants to be failed over. */
  readonly isYielding: () => boolean;
  readonly nodeId: number;
  /** How long a suspected broker normally has to respond, from `takeover.wait.ms`. */
  readonly waitMs: number;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

export interface OpenSuspicion {
  readonly slot: number;
  /** How much longer the suspected broker has to show that it is alive. It is 0 or less after the deadline. */
  readonly leftMs: number;
  /**
   * True if the metadata log already reported the other broker as unresponsive before this broker registered. In addition, this broker must
   * itself have waited `takeover.wait.ms` in vain for a response.
   */
  readonly isInherited: boolean;
}

/**
 * Tracks a broker that was asked through the metadata log to prove that it is alive, and has not responded yet. The times come from a clock
 * that stops while the local broker is paused or cannot read the metadata log.
 */
interface Watched {
  readonly suspicion: Suspicion;
  readonly walId: string;
  readonly zone: string;
  readonly seenAtMs: number;
  /**
   * `heardMs` is when the suspected broker last responded to a ping. `wellMs` is when it last did so without reporting that it is cut off
   * from the bucket or from most brokers. Both start at the time when this broker first saw the suspicion.
   */
  heardMs: number;
  wellMs: number;
  /**
   * True if the suspected broker gets extra time to prove that it is alive. It gets that time if a third of the brokers have just failed,
   * because overload may be the cause. This is decided once, when this broker first sees the suspicion. Otherwise brokers that fail
   * together would delay each other's failover.
   */
  readonly isProtected: boolean;
}

/** What this broker remembers about another broker that seems to have failed. It is dropped when that broker's pings are normal again. */
interface Doubt {
  readonly brokerEpoch: number;
  /**
   * When this broker first noticed that another broker seems to have failed. The time is read from a clock that stands still while this
   * broker is paused or cannot read the bucket.
   */
  readonly sinceMs: number;
  sentCount: number;
  /** The earliest monotonic time at which a broker that seems to have failed may again be asked to prove that it is alive. */
  nextMs: number;
  /**
   * True if pings do not reach the broker, but it has written to the metadata log. It has either reported another broker as
   * unresponsive, or responded when it was reported itself. So it is alive, and the network between the brokers is at fault.
   */
  hasSpoken: boolean;
}

/**
 * A suspected broker normally has `takeover.wait.ms` to show that it is alive. It gets at least this long if it is likely to be slow, for
 * example after an outage of the bucket.
 */
export const LONG_WAIT_MS = 10_000;
/**
 * If a suspected broker's network was saturated, it gets at least this long to show that it is alive. Such a broker may lose several
 * packets in a row.
 */
const BUSY_WAIT_MS = 5_000;
/**
 * If this broker has never reached another broker, it waits this long before it suspects that the other has failed. One of the two may
 * still be starting.
 */
const FIRST_CONTACT_MS = 1_000;
/**
 * The delay before a silent broker is suspected of having failed, if it joined after this one and has no partitions yet. In a large
 * cluster, a joining broker blocks its event loop while it sets up its services. The delay is harmless, because no client waits for its
 * failover.
 */
const JOINING_MS = 3_000;
/**
 * After this broker regains access to the bucket, it waits this long before it treats other brokers without access as failed. The outage
 * may have hit all brokers, and the others need a moment to recover.
 */
const AFTER_OUTAGE_MS = 2_000;
/**
 * How long a broker waits before it asks an unreachable broker on the same machine, through the metadata log, to prove that it is alive.
 * The request is often unnecessary, because a missing process or a free WAL lock proves the failure and starts a failover sooner.
 */
const NEIGHBOUR_MS = 5_000;
/**
 * A broker that cannot reach most brokers wants to be failed over, so it ignores requests to prove that it is alive. It does so for at most
 * `takeover.wait.ms` plus this time. After that it responds, because the other brokers are evidently unable to fail it over.
 */
const WITHHOLD_MS = 15_000;
const PAUSE = { firstPauseMs: 1_000, maxPauseMs: 60_000 };

export class Suspicions {
  readonly #options: SuspicionsOptions;
  readonly #cascade: CascadeLimit;
  readonly #sent: Counter;
  readonly #answered: Counter;
  /**
   * Both maps are keyed by node id. `#watched` has the brokers that were asked through the metadata log to prove that they are alive, and
   * have not responded yet. `#doubts` has the brokers whose pings suggest that they have failed.
   */
  readonly #watched = new Map<number, Watched>();
  #doubts = new Map<number, Doubt>();
  /**
   * The node ids of the brokers that this broker is just asking to prove that they are alive. An id stays in the set while the request is
   * being written to the metadata log. This broker's own id is in the set while it writes its response to such a request.
   */
  readonly #sending = new Set<number>();
  /** The state of the connection to each other broker, as of the last check. */
  #reports: readonly PeerReport[] = [];
  #withheldSlot = 0;
  #isWithholding = false;

  constructor(options: SuspicionsOptions) {
    const { metrics } = options;
    this.#options = options;
    this.#cascade = new CascadeLimit(options.clock);
    this.#sent = metrics.counter("weir_suspicions_opened_total", "Times that this broker has suspected another broker of having failed.");
    this.#answered = metrics.counter("weir_suspicions_answered_total", "Times that this broker was wrongly suspected of failing.");
    metrics.observedGauge("weir_suspicions_open", "Brokers that are suspected of having failed, and have not responded.", () => {
      const { image } = options.metadata;
      return image.brokers().filter(({ nodeId }) => image.getSuspicion(nodeId) !== undefined).length;
    });
  }

  /**
   * True while this broker wants to be failed over, because it cannot reach most brokers. It then deliberately ignores a request in the
   * metadata log to prove that it is alive, and its pings report that it is cut off.
   */
  get isWithholding(): boolean {
    return this.#isWithholding;
  }

  /**
   * Asks silent brokers for a sign of life through the metadata log, and responds if this broker was asked for one. Call it in each
   * periodic health check, after advancing the clock for failure detection.
   */
  update(reports: readonly PeerReport[]): void {
    const { metadata, nodeId } = this.#options;
    const { image } = metadata;
    this.#followLog();
    this.#reports = reports;
    for (const report of reports) this.#noteContact(report);
    this.#isWithholding = false;
    const own = image.getBroker(nodeId);
    if (own === undefined || !isServing(own)) return;
    this.#answer(own, reports);
    const doubted = reports.filter((report) => this.#findGraceMs(report) !== undefined);
    this.#doubts = new Map(doubted.map(({ broker }) => [broker.nodeId, this.#getDoubt(broker)]));
    for (const report of doubted) this.#suspectIfDue(report, reports);
  }

  findOpen(report: PeerReport): OpenSuspicion | undefined {
    const { metadata, observer, waitMs } = this.#options;
    const watched = this.#watched.get(report.broker.nodeId);
    if (watched === undefined) return undefined;
    // A broker that is suspected of having failed must prove in the metadata log, before a deadline, that it is alive. If it responds to
    // pings, a slow bucket may just be delaying that proof. So each ping response restarts the countdown, unless it reports that the broker
    // cannot reach the bucket or most other brokers.
    const isLong = report.heardSlot === undefined || isHeard(report) || watched.isProtected || this.#isSplit(watched.suspicion);
    const { slot } = watched.suspicion;
    const openMs = observer.nowMs - watched.seenAtMs;
    const leftMs = Math.max(
      Math.max(waitMs, isLong ? LONG_WAIT_MS : 0, report.isBusy ? BUSY_WAIT_MS : 0) -
        (observer.nowMs - (isHeard(report) ? watched.wellMs : watched.heardMs)),
      LONG_WAIT_MS - observer.sinceOutageMs,
      // The silent broker may report that it cannot reach the bucket. Give it more time if this broker's own reads of the metadata log have
      // recently failed too. When the bucket fails most reads, any broker may by chance go 15 s without a successful one.
      report.contact === "cut-off" ? LONG_WAIT_MS - observer.sinceGapMs : Number.NEGATIVE_INFINITY,
    );
    return { slot, leftMs, isInherited: slot < metadata.brokerEpoch && openMs >= waitMs };
  }

  /**
   * Returns whether the network between the brokers seems to be partitioned. A broker that is suspected of having failed then gets more
   * time to prove in the metadata log that it is alive. It may need several attempts, because brokers that cannot reach each other compete
   * to write each log entry.
   */
  #isSplit({ reachedCount }: Suspicion): boolean {
    return !isMajority(reachedCount, this.#reports) && [...this.#doubts.values()].some(({ hasSpoken }) => hasSpoken);
  }

  #noteContact(report: PeerReport): void {
    const watched = this.#watched.get(report.broker.nodeId);
    if (watched === undefined || !isHeard(report)) return;
    watched.heardMs = this.#options.observer.nowMs;
    if (report.contact === "answering") watched.wellMs = watched.heardMs;
  }

  #noteSpoken(nodeId: number): void {
    const doubt = this.#doubts.get(nodeId);
    if (doubt !== undefined) doubt.hasSpoken = true;
  }

  #followLog(): void {
    const { metadata, observer } = this.#options;
    const { image } = metadata;
    for (const [nodeId, watched] of this.#watched) {
      if (image.getSuspicion(nodeId)?.slot !== watched.suspicion.slot) this.#noteClosed(watched);
    }
    this.#cascade.update(image);
    for (const broker of image.brokers()) {
      const suspicion = image.getSuspicion(broker.nodeId);
      if (suspicion === undefined || this.#watched.has(broker.nodeId)) continue;
      if (suspicion.senderNodeId !== broker.nodeId) this.#noteSpoken(suspicion.senderNodeId);
      const zone = getZone(image, broker);
      const isProtected = this.#cascade.protects(image, zone);
      const times = { seenAtMs: observer.nowMs, heardMs: observer.nowMs, wellMs: observer.nowMs };
      this.#watched.set(broker.nodeId, { suspicion, walId: broker.walId, zone, ...times, isProtected });
    }
  }

  #noteClosed({ suspicion, walId, zone }: Watched): void {
    const { metadata, logger, nodeId: ownId } = this.#options;
    const { nodeId, brokerEpoch, senderNodeId } = suspicion;
    this.#watched.delete(nodeId);
    const heardSlot = this.#reports.find(({ broker }) => broker.nodeId === nodeId)?.heardSlot;
    if (metadata.image.getRemoteWal(walId)?.attempt !== undefined && heardSlot !== undefined) this.#cascade.noteTakeover(zone, heardSlot);
    const broker = metadata.image.getBroker(nodeId);
    if (nodeId === ownId || broker?.brokerEpoch !== brokerEpoch || broker.isFenced) return;
    this.#noteSpoken(nodeId);
    if (senderNodeId !== ownId) return;
    logger.info(
      "suspicion.closed",
      `broker ${nodeId} was suspected of having failed, but has responded through the metadata log, and keeps its partitions`,
      { peer: nodeId },
    );
  }

  #answer(own: BrokerState, reports: readonly PeerReport[]): void {
    const { metadata, observer, logger } = this.#options;
    const watched = this.#watched.get(own.nodeId);
    if (watched === undefined || this.#sending.has(own.nodeId)) return;
    // A broker whose WAL has no remote replica never lets itself be failed over, because no other machine could recover its WAL. So it
    // always responds when it is asked to show that it is alive.
    const hasRemoteSide = metadata.image.getRemoteWal(own.walId) !== undefined;
    // A broker that cannot reach the bucket should be failed over, so it stays silent when it is asked to prove that it is alive. If it
    // responded, the controller would write the response to the metadata log for it, and that would prevent the failover.
    if (hasRemoteSide && observer.isCutOff) return;
    if (this.#options.isYielding()) return;
    const { senderNodeId: peer, slot } = watched.suspicion;
    if (hasRemoteSide && this.#mustYield(own, watched, reports)) {
      const message = `broker ${peer} reaches most brokers and this one does not, so this broker lets its partitions fail over`;
      if (this.#withheldSlot !== slot) logger.warn("suspicion.accepted", message, { peer, reached: countReached(reports) });
      this.#withheldSlot = slot;
      this.#isWithholding = true;
      return;
    }
    this.#send(own.nodeId, async () => {
      await metadata.answerSuspicion();
      this.#answered.add(1);
      logger.warn("suspicion.answered", "this broker was suspected of having failed, and has responded through the metadata log", { peer });
    });
  }

  #mustYield({ walId }: BrokerState, { suspicion, seenAtMs }: Watched, reports: readonly PeerReport[]): boolean {
    const { metadata, observer, waitMs } = this.#options;
    if (!metadata.image.hasPartitionsOf(walId)) return false;
    if (observer.nowMs - seenAtMs >= waitMs + WITHHOLD_MS) return false;
    return isMajority(suspicion.reachedCount, reports) && !isMajority(countReached(reports), reports);
  }

  /**
   * Returns how long to wait before a broker that seems to have failed is asked, through the metadata log, to prove that it is alive.
   * Returns undefined if there is no reason to ask it.
   */
  #findGraceMs({ broker, contact }: PeerReport): number | undefined {
    const { metadata, fencer, observer } = this.#options;
    if (contact === "answering" || contact === "none") return undefined;
    const hasRemoteSide = metadata.image.getRemoteWal(broker.walId) !== undefined;
    // The other broker reports that it cannot reach the bucket or most brokers. Treat it as possibly failed only if its WAL has a remote
    // replica from which a failover can recover. Without one, that broker keeps serving until its WAL is full.
    if (contact === "cut-off") return hasRemoteSide && observer.sinceGapMs >= AFTER_OUTAGE_MS ? 0 : undefined;
    const member = metadata.image.getMember(broker.nodeId);
    if (member !== undefined && (hasRemoteSide ? fencer.isGone(member) : fencer.canReach(member))) return NEIGHBOUR_MS;
    const isJoining = broker.brokerEpoch > metadata.brokerEpoch && !metadata.image.hasPartitionsOf(broker.walId);
    if (isJoining && contact !== "lost") return JOINING_MS;
    return contact === "unreached" ? FIRST_CONTACT_MS : 0;
  }

  #getDoubt({ nodeId, brokerEpoch }: BrokerState): Doubt {
    const known = this.#doubts.get(nodeId);
    return known?.brokerEpoch === brokerEpoch
      ? known
      : { brokerEpoch, sinceMs: this.#options.observer.nowMs, sentCount: 0, nextMs: 0, hasSpoken: false };
  }

  #suspectIfDue(report: PeerReport, reports: readonly PeerReport[]): void {
    const { metadata, observer, clock, logger, nodeId: ownId } = this.#options;
    const { nodeId, brokerEpoch } = report.broker;
    const doubt = this.#getDoubt(report.broker);
    if (this.#watched.has(nodeId) || this.#sending.has(nodeId)) {
      // This broker has already asked the other one to prove that it is alive, and has no response yet. Keep postponing the next such
      // request, so that the pause between two requests counts from the response.
      if (doubt.sentCount > 0) doubt.nextMs = clock.monotonicMs() + longestPauseMs(PAUSE, doubt.sentCount);
      return;
    }
    if (!observer.isOnTime || clock.monotonicMs() < doubt.nextMs) return;
    if (observer.nowMs - doubt.sinceMs < (this.#findGraceMs(report) ?? 0)) return;
    doubt.sentCount++;
    const reachedCount = countReached(reports);
    this.#send(nodeId, async () => {
      const refusal = await metadata.suspect({ nodeId, brokerEpoch, reachedCount });
      doubt.nextMs = clock.monotonicMs() + longestPauseMs(PAUSE, doubt.sentCount);
      if (refusal !== undefined || metadata.image.getSuspicion(nodeId)?.senderNodeId !== ownId) return;
      this.#sent.add(1);
      const reason = report.contact === "cut-off" ? "cannot reach the object store, or cannot write to it" : "does not answer";
      const message = `broker ${nodeId} ${reason}, so it is suspected of having failed, and must respond through the metadata log`;
      logger.warn("suspicion.opened", message, { peer: nodeId, reached: reachedCount });
    });
  }

  /**
   * Sends the controller a report that a broker is unresponsive, or this broker's response to such a report. Sending fails when this broker
   * is fenced or closing, or when too many requests are queued. Such failures are ignored, because the next periodic health check sends the
   * request again if it is still needed.
   */
  #send(nodeId: number, change: () => Promise<void>): void {
    this.#sending.add(nodeId);
    change()
      .catch((error: unknown) => {
        if (!(error instanceof Trouble)) this.#options.onBug(error);
      })
      .finally(() => this.#sending.delete(nodeId));
  }
}
