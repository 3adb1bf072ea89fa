/**
 * Detects failed brokers through the metadata log, because silence cannot tell a dead broker from a broken network. A suspicion is a log
 * entry that a silent broker must answer. This file opens suspicions against silent brokers, answers those against this broker, and says
 * when one has stayed open for long enough.
 *
 * Nothing is written below cluster format 6, or before this broker serves, because its first change says that its WAL is open.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { Fencer } from "../../machine/fencer.ts";
import { isServing } from "../../metadata/broker-status.ts";
import { allows } from "../../metadata/cluster-format.ts";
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
  /** This broker alone cannot write, and asks to be taken over. */
  readonly isYielding: () => boolean;
  readonly nodeId: number;
  /** `takeover.wait.ms` */
  readonly waitMs: number;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

export interface OpenSuspicion {
  readonly slot: number;
  /** How much longer the suspect has to answer. Its time is up at 0 and below. */
  readonly leftMs: number;
  /** It was open before this broker registered, and this broker has watched it for the usual wait. */
  readonly isInherited: boolean;
}

/** A suspicion in the log, as this broker has seen it. Times are those of the observer clock. */
interface Watched {
  readonly suspicion: Suspicion;
  readonly walId: string;
  readonly zone: string;
  readonly seenAtMs: number;
  /** When the suspect last answered pings, and when it last did so without saying that it is cut off. Both begin as `seenAtMs`. */
  heardMs: number;
  wellMs: number;
  /** Decided when it is first seen, so that brokers that are lost together do not delay each other. */
  readonly isProtected: boolean;
}

/** This broker's case against one registration. It ends when that broker answers pings again. */
interface Doubt {
  readonly brokerEpoch: number;
  /** By the observer clock. */
  readonly sinceMs: number;
  sentCount: number;
  /** By the monotonic clock. */
  nextMs: number;
  /** It has opened or answered a suspicion meanwhile, so the network is at fault. */
  hasSpoken: boolean;
}

/** For a suspect that may be unable to answer within `takeover.wait.ms`, although it lives. */
export const LONG_WAIT_MS = 10_000;
/** For a suspect whose network was full. It may lose several packets in a row. */
const BUSY_WAIT_MS = 5_000;
/** A broker that was never reached may be starting, or this one is. */
const FIRST_CONTACT_MS = 1_000;
/** After an outage for all, the other brokers need a moment to read the log again. */
const AFTER_OUTAGE_MS = 2_000;
/** A device-only WAL on this machine is taken over without a suspicion. One is opened only if that has not happened. */
const NEIGHBOUR_MS = 5_000;
/** If the majority has not taken this broker over so long after the wait, it cannot, or it has failed itself. */
const WITHHOLD_MS = 15_000;
const PAUSE = { firstPauseMs: 1_000, maxPauseMs: 60_000 };

export class Suspicions {
  readonly #options: SuspicionsOptions;
  readonly #cascade: CascadeLimit;
  readonly #sent: Counter;
  readonly #answered: Counter;
  /** Both by node id. */
  readonly #watched = new Map<number, Watched>();
  #doubts = new Map<number, Doubt>();
  /** Node ids for which a change is under way. This broker's own stands for its answer. */
  readonly #sending = new Set<number>();
  /** The reports of the last check. */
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

  /** This broker is cut off from most brokers, and lets its suspicion stay open. Its pings must say so. */
  get isWithholding(): boolean {
    return this.#isWithholding;
  }

  /** Called at each check, after the observer clock's tick. */
  update(reports: readonly PeerReport[]): void {
    const { metadata, nodeId } = this.#options;
    const { image } = metadata;
    if (!allows(image, "sides")) return;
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
    // A suspect that answers pings lives. Its time runs only while it says that it is cut off, because its answer may wait for a slow bucket.
    const isLong = report.heardSlot === undefined || isHeard(report) || watched.isProtected || this.#isSplit(watched.suspicion);
    const { slot } = watched.suspicion;
    const openMs = observer.nowMs - watched.seenAtMs;
    const leftMs = Math.max(
      Math.max(waitMs, isLong ? LONG_WAIT_MS : 0, report.isBusy ? BUSY_WAIT_MS : 0) -
        (observer.nowMs - (isHeard(report) ? watched.wellMs : watched.heardMs)),
      LONG_WAIT_MS - observer.sinceOutageMs,
    );
    return { slot, leftMs, isInherited: slot < metadata.brokerEpoch && openMs >= waitMs };
  }

  /** Brokers that live but cannot reach each other compete for each slot, so an answer may lose several. */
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
    // Nobody on another machine can take over a device-only WAL, so its broker always answers.
    const hasRemoteSide = metadata.image.getRemoteWal(own.walId) !== undefined;
    // The controller would write the answer of a broker that cannot reach the bucket itself.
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

  /** For how long the reason for a suspicion must have lasted. Undefined: there is none. */
  #findGraceMs({ broker, contact }: PeerReport): number | undefined {
    const { metadata, fencer, observer } = this.#options;
    if (contact === "answering" || contact === "none") return undefined;
    const hasRemoteSide = metadata.image.getRemoteWal(broker.walId) !== undefined;
    // Without a remote side it serves on until its WAL is full.
    if (contact === "cut-off") return hasRemoteSide && observer.sinceOutageMs >= AFTER_OUTAGE_MS ? 0 : undefined;
    const member = metadata.image.getMember(broker.nodeId);
    if (member !== undefined && (hasRemoteSide ? fencer.isGone(member) : fencer.canReach(member))) return NEIGHBOUR_MS;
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
      // The pause begins when the suspicion is answered.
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

  /** A change rejects when this broker is fenced or closing, or when too many changes wait. The next check decides again. */
  #send(nodeId: number, change: () => Promise<void>): void {
    this.#sending.add(nodeId);
    change()
      .catch((error: unknown) => {
        if (!(error instanceof Trouble)) this.#options.onBug(error);
      })
      .finally(() => this.#sending.delete(nodeId));
  }
}
