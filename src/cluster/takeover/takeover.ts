/**
 * Runs the failover (takeover) of a failed broker, which moves its partitions to the running ones, for every kind of WAL.
 * It checks the other brokers, and runs and retries the tasks that follow. No timer runs while no other broker is registered.
 *
 * A wrong decision here loses no data. A recovery from a device first needs the device's lock, which a live broker holds. A recovery from a
 * remote replica first needs the controller's consent, and then closes the replica to the old leader's writes.
 *
 * Neighbours: `failure-detector.ts`, `suspicions.ts` and `takeover-tasks.ts` decide whether a broker has failed.
 * `recovery/evacuation.ts` recovers the WAL in a child process, the *evacuator*.
 */

import { assert } from "../../base/assert.ts";
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import { reportTrouble, Trouble, type TroubleReport } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { findSignOff } from "../../controller/takeover-rules.ts";
import type { EvacuationOrder, SealedReplica } from "../../machine/evacuation-order.ts";
import { type EvacuationNews, type EvacuationStatus, type Evacuators, WAL_IN_USE_EXIT_CODE } from "../../machine/evacuator-process.ts";
import type { Fencer } from "../../machine/fencer.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { MemberInfo } from "../../metadata/record-parts.ts";
import { getFullAttemptTimeoutMs } from "../../metadata/takeovers/remote-wals.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { WalWait } from "../../protocol/waits/wal-wait.ts";
import { tryHolderId } from "../../storage/wal/sides/wal-side.ts";
import { listPeers, tellNewSlot } from "../membership.ts";
import { AttemptReports } from "./attempt-reports.ts";
import { FailureDetector, LATE_MS, listOthers, type PeerReport } from "./failure-detector.ts";
import { ObserverClock } from "./observer-clock.ts";
import type { OfflinePartitions } from "./offline-partitions.ts";
import { StandbyManager } from "./standby-manager.ts";
import { Suspicions, type SuspicionsOptions } from "./suspicions.ts";
import { TakeoverMetrics } from "./takeover-metrics.ts";
import { DEVICE_SILENCE_MS, FAILURE_PAUSE, type SideReason, type TakeoverTask, TakeoverTasks } from "./takeover-tasks.ts";
import type { UploadWatch } from "./upload-watch.ts";
import type { KnownWait } from "./wal-waits.ts";

/** The request that tells other brokers that the sender is running the failover of broker `nodeId`, whose WAL has no remote replica. */
export const TAKEOVER = peerCall<{ readonly nodeId: number }, void>("takeover");

type MetadataPort =
  "image" | "brokerEpoch" | "onPolled" | "newestSlot" | "onChange" | "reach" | "accept" | "suspect" | "answerSuspicion" | "adopt" | "relay";

export interface TakeoverOptions extends Omit<SuspicionsOptions, "observer"> {
  readonly metadata: Pick<BrokerMetadata, MetadataPort>;
  readonly peers: Pick<PeerNetwork, "tell" | "handle" | "getState" | "onLost" | "reportCutOff">;
  readonly fencer: Fencer;
  /**
   * Returns true if this broker must not run a failover of another broker. That is the case while its own writes to a bucket fail, because
   * it cannot store records then (`../fitness/store-fitness.ts`).
   */
  readonly cannotEvacuate: () => boolean;
  /** Whether this broker's requests to the cluster's bucket fail. It is used only to report why a failover waits. */
  readonly isStoreUnavailable: () => boolean;
  readonly evacuators: Evacuators;
  readonly offline: Pick<OfflinePartitions, "update">;
  /**
   * Closes the replica that this broker stores of another broker's WAL (`walId`), so that the replica rejects further writes. Returns
   * undefined if this broker stores no replica of that WAL.
   */
  readonly sealReplica: (walId: string) => Promise<SealedReplica | undefined>;
  readonly uploads: Pick<UploadWatch, "isUploaded">;
  /** The monotonic time at which this broker began to start up. */
  readonly startedMs: number;
  /** Whether this broker may start the child process for failovers in advance and keep it ready (`takeover.standby.enable`). */
  readonly hasStandby: boolean;
  readonly clock: Clock;
}

/** The state of this broker's attempts to fail over one other broker. Times are those of the monotonic clock. */
interface Case {
  readonly broker: BrokerState;
  /** When the monitored broker last responded to pings. If it never has, this is when the local broker first learned of it. */
  readonly openedMs: number;
  /** Why the monitored broker needed a failover at the last health check. It is undefined if that broker needed none. */
  cause: TakeoverTask["kind"] | SideReason | undefined;
  /** When this broker first saw the current reason to fail over the other broker. The delay before the failover counts from here. */
  sinceMs: number;
  /** When the delay before the failover ends. */
  dueMs: number;
  /**
   * The reason why this broker could not make sure that the failed broker's process has ended (`Fencer.fence`). It prevents the failover.
   */
  refusal?: TroubleReport;
  /**
   * The earliest time for the next failover attempt. It is infinite if the failed broker's process could not be fenced, in which case the
   * partitions wait until that broker restarts.
   */
  nextTryMs: number;
  running: TakeoverTask["kind"] | undefined;
  /**
   * The deadline for the child process that recovers a WAL from its remote replica. `abort` kills that process. Each report of progress
   * extends the deadline. Time does not count while this broker is paused or cannot read the metadata log.
   */
  watchdog: { dueMs: number; readonly abort: AbortController } | undefined;
  failureCount: number;
  hasTriedLock: boolean;
  isSilenceLogged: boolean;
}

const CHECK_EVERY_MS = 250;
/**
 * The interval between health checks while a broker with a remote WAL replica is late in responding to pings. It is shorter than usual
 * because each step towards a failover waits for the next check.
 */
const ALERT_CHECK_EVERY_MS = 100;
const MAX_EVACUATORS = 2;
/**
 * A broker that is recovering a failed broker's WAL from its disk tells the other brokers so at every health check. If they hear no such
 * message for this long, they may try the failover themselves.
 */
const TAKEOVER_NEWS_MS = 2_000;
const ALIVE_PAUSE = { ...FAILURE_PAUSE, firstPauseMs: 200 };

const REASONS: Readonly<Record<Exclude<SideReason, "lock">, string>> = {
  suspicion: "has not responded in time",
  "signed-off": "has stopped with records in its WAL",
  "process-gone": "has ended",
  "stalled-attempt": "was not recovered by the last failover attempt",
};

export class Takeover {
  readonly #options: TakeoverOptions;
  readonly #tasks: PeriodicTasks;
  readonly #detector: FailureDetector;
  readonly #observer: ObserverClock;
  readonly #suspicions: Suspicions;
  readonly #takeoverTasks: TakeoverTasks;
  readonly #standby: StandbyManager;
  readonly #metrics: TakeoverMetrics;
  readonly #attempts: AttemptReports;
  /** The other brokers, as of the last health check. */
  #reports: readonly PeerReport[] = [];
  /** The state of the failover attempts for each other broker, by node id. */
  #cases = new Map<number, Case>();
  #evacuatorCount = 0;
  #isAlert = false;
  /**
   * Another broker may announce that it is failing over a dead broker. This broker then starts no failover of its own for a while. The map
   * holds the end of that wait, by the dead broker's node id.
   */
  readonly #leftUntilMs = new Map<number, number>();

  constructor(options: TakeoverOptions) {
    const { peers, metadata, nodeId, clock } = options;
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#detector = new FailureDetector(options);
    this.#observer = new ObserverClock(metadata, clock);
    this.#suspicions = new Suspicions({ ...options, observer: this.#observer });
    this.#takeoverTasks = new TakeoverTasks({ ...options, observer: this.#observer, suspicions: this.#suspicions });
    this.#standby = new StandbyManager(options);
    this.#metrics = new TakeoverMetrics(options.metrics);
    this.#attempts = new AttemptReports(clock);
    peers.reportCutOff(() => this.#observer.isCutOff || this.#suspicions.isWithholding || options.isYielding());
    peers.handle(TAKEOVER, async (_from, news) => {
      this.#leftUntilMs.set(news.nodeId, clock.monotonicMs() + TAKEOVER_NEWS_MS);
    });
    const getPauseMs = (): number => (this.#isAlert ? ALERT_CHECK_EVERY_MS : CHECK_EVERY_MS);
    const checks = this.#tasks.every(
      () => (listOthers(metadata.image, nodeId).length === 0 ? undefined : getPauseMs()),
      () => this.#check(),
    );
    this.#detector.onLoss(() => this.#check());
    metadata.onChange(() => {
      checks.wake();
      if (this.#isAlert || metadata.image.getSuspicion(nodeId) !== undefined) this.#check();
    });
  }

  getWarnings(): readonly string[] {
    return this.#standby.getWarnings();
  }

  /**
   * Returns what this broker's failover of each unresponsive broker is doing or waiting for. Brokers whose WAL this broker cannot read are
   * left out.
   */
  listWaits(): readonly KnownWait[] {
    return this.#reports.flatMap((report) => {
      const wait = report.contact === "answering" ? undefined : this.#findWait(report);
      return wait === undefined ? [] : [{ walId: report.broker.walId, wait }];
    });
  }

  close(): void {
    this.#tasks.close();
    this.#options.evacuators.standBy(undefined);
  }

  #check(): void {
    if (this.#tasks.isClosed) return;
    const { metadata, fencer, offline, clock } = this.#options;
    const { image } = metadata;
    this.#observer.tick();
    const reports = this.#detector.checkPeers();
    this.#suspicions.update(reports);
    this.#takeoverTasks.update(reports);
    this.#reports = reports;
    this.#cases = new Map(reports.map((report) => [report.broker.nodeId, this.#getCase(report)]));
    this.#attempts.retain((walId) => reports.some(({ broker, contact }) => broker.walId === walId && contact !== "answering"));
    for (const [nodeId, untilMs] of this.#leftUntilMs) if (untilMs <= clock.monotonicMs()) this.#leftUntilMs.delete(nodeId);
    this.#isAlert = false;
    for (const report of reports) {
      const { nodeId, walId } = report.broker;
      const isLate = report.contact === "none" ? image.hasPartitionsOf(walId) : report.silentMs >= LATE_MS;
      if (isLate && image.getRemoteWal(walId) !== undefined) this.#isAlert = true;
      // Before a failover, a broker process that the operating system has suspended is killed, but only after it has been watched for a
      // while. Start watching as soon as the broker's ping response is late. The watch then overlaps the wait before the failover, instead
      // of adding to it.
      fencer.watch(nodeId, isLate ? image.getMember(nodeId) : undefined);
      this.#pursue(report);
    }
    offline.update(reports, this.#suspicions, () => this.listWaits());
    if (this.#evacuatorCount > 0) this.#standby.postpone();
    this.#standby.update(reports.some((report) => this.#needsEvacuator(report)));
  }

  /**
   * Returns true if the child process that recovers a failed broker's WAL should be started now, so that it is ready in time. That is the
   * case:
   * - Just before a failover.
   * - During a failover's first step, in which this broker blocks writes to its replica of the failed broker's WAL. `watchdog` is still
   *   undefined in that step.
   */
  #needsEvacuator(report: PeerReport): boolean {
    const { running, watchdog } = this.#getCase(report);
    return running === undefined ? this.#takeoverTasks.isImminent(report) : running === "side" && watchdog === undefined;
  }

  #findWait(report: PeerReport): WalWait | undefined {
    const { metadata, clock, nodeId: by, cannotEvacuate, isStoreUnavailable } = this.#options;
    const { nodeId, walId } = report.broker;
    const open = this.#cases.get(nodeId)!;
    if (open.running === undefined && open.cause !== "adopt" && !this.#takeoverTasks.canRecover(report)) return undefined;
    if (open.refusal !== undefined) return { cause: "refused", by, trouble: open.refusal };
    if (open.isSilenceLogged && open.running === undefined) return { cause: "process-alive" };
    if (this.#observer.isCutOff || isStoreUnavailable()) return { cause: "store-unavailable", by };
    if (open.cause === "adopt") return { cause: "unassigned" };
    const sideWait = open.running === undefined ? undefined : this.#attempts.getSideWait(walId);
    if (sideWait !== undefined) return { cause: "second-side", by, ...sideWait };
    const trouble = this.#attempts.getFailure(walId);
    if (open.running !== undefined)
      return trouble === undefined ? { cause: "recovering", by } : { cause: "failed", by, trouble, leftMs: 0 };
    if (cannotEvacuate()) return { cause: "unwritable", by };
    const leftMs = Math.max(1, Math.round(Math.max(open.dueMs, open.nextTryMs) - clock.monotonicMs()));
    if (trouble !== undefined) {
      const pauseMs = open.cause === undefined ? this.#takeoverTasks.findRetryMs(report) : undefined;
      return { cause: "failed", by, trouble, leftMs: Math.max(leftMs, Math.round(pauseMs ?? 0)) };
    }
    if (open.cause !== undefined && open.cause !== "lock") return { cause: "due", by, leftMs };
    if (metadata.image.getRemoteWal(walId) === undefined) return { cause: "due", by, leftMs: DEVICE_SILENCE_MS };
    const suspicion = this.#suspicions.findOpen(report);
    return suspicion && { cause: "suspicion", by, leftMs: Math.max(0, Math.round(suspicion.leftMs)) };
  }

  #getCase({ broker, contact }: PeerReport): Case {
    const known = this.#cases.get(broker.nodeId);
    // What is known about a broker's failure is normally reset when its broker epoch changes. It is kept while a failover runs, because the
    // recovery process itself changes that epoch by registering under the failed broker's node id.
    if (known?.running !== undefined) return known;
    if (known?.broker.brokerEpoch === broker.brokerEpoch && (contact !== "answering" || known.cause !== undefined)) return known;
    const untried = { nextTryMs: 0, running: undefined, watchdog: undefined, failureCount: 0, hasTriedLock: false };
    return {
      broker,
      openedMs: this.#options.clock.monotonicMs(),
      cause: undefined,
      sinceMs: 0,
      dueMs: 0,
      isSilenceLogged: false,
      ...untried,
    };
  }

  #pursue(report: PeerReport): void {
    const { clock, onBug } = this.#options;
    const open = this.#cases.get(report.broker.nodeId)!;
    if (open.watchdog !== undefined && this.#observer.nowMs >= open.watchdog.dueMs) open.watchdog.abort.abort();
    if (open.running === "device") this.#announce(open.broker.nodeId);
    if (open.running !== undefined) return;
    const task = this.#takeoverTasks.find(report);
    const cause = task?.kind === "side" ? task.reason : task?.kind;
    if (cause !== open.cause) [open.cause, open.sinceMs] = [cause, clock.monotonicMs()];
    if (task === undefined) return;
    open.dueMs = open.sinceMs + task.waitMs;
    if (clock.monotonicMs() < Math.max(open.dueMs, open.nextTryMs) || !this.#mayBegin(open, task)) return;
    this.#run(open, task).catch(onBug);
  }

  #mayBegin(open: Case, task: TakeoverTask): boolean {
    if (task.kind === "adopt") return true;
    if (this.#evacuatorCount >= MAX_EVACUATORS || this.#options.cannotEvacuate()) return false;
    if (task.kind === "side") return task.reason !== "lock" || !open.hasTriedLock;
    if (this.#leftUntilMs.has(open.broker.nodeId)) return false;
    const verdict = this.#options.fencer.assess(open.broker.nodeId, task.member);
    if (verdict === "alive") this.#logSilence(open);
    return verdict === "fenceable";
  }

  async #run(open: Case, task: TakeoverTask): Promise<void> {
    assert(open.broker.nodeId !== this.#options.nodeId, `broker ${open.broker.nodeId} would take over from itself`);
    const evacuatorCount = task.kind === "adopt" ? 0 : 1;
    open.running = task.kind;
    this.#attempts.noteBegun(open.broker.walId);
    this.#evacuatorCount += evacuatorCount;
    try {
      if (task.kind === "device") await this.#takeOverDevice(open, task.member);
      else if (task.kind === "side") await this.#takeOverSide(open, task);
      else await this.#adopt(open);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      if (!this.#tasks.isClosed) this.#fail(open, reportTrouble(error));
    } finally {
      open.running = undefined;
      open.watchdog = undefined;
      this.#evacuatorCount -= evacuatorCount;
    }
  }

  async #takeOverDevice(open: Case, member: MemberInfo): Promise<void> {
    const { fencer, logger } = this.#options;
    const { nodeId } = open.broker;
    const refusal = await fencer.fence(nodeId, member, this.#tasks.signal);
    if (this.#tasks.isClosed) return;
    if (refusal !== undefined) {
      logger.error("takeover.refused", refusal.message, { peer: nodeId, code: refusal.code, remedy: refusal.remedy });
      open.nextTryMs = Number.POSITIVE_INFINITY;
      open.refusal = reportTrouble(refusal);
      return;
    }
    this.#logStart(open, "has ended");
    this.#announce(nodeId);
    const devicePlace = fencer.getFoundPlace(member);
    const order = devicePlace === undefined ? { nodeId } : { nodeId, devicePlace, doubtsDevice: true };
    if ((await this.#evacuate(open, order)) === "alive") this.#logSilence(open);
  }

  async #takeOverSide(open: Case, { reason, verdict }: Extract<TakeoverTask, { kind: "side" }>): Promise<void> {
    const { metadata, sealReplica, clock, logger, nodeId: ownId } = this.#options;
    const { nodeId, walId } = open.broker;
    if (reason === "lock") open.hasTriedLock = true;
    else this.#logStart(open, REASONS[reason]);
    const remoteWal = metadata.image.getRemoteWal(walId);
    const copy = tryHolderId(remoteWal?.side.place) === ownId ? await sealReplica(walId) : undefined;
    if (this.#tasks.isClosed) return;
    // A failover waits a limited time for the failed broker's own disk to come back. Only then does it rely solely on the WAL replica that
    // this broker stores. `sinceMs` is when that wait began.
    // If the replica dates from before this broker's last restart, the wait counts from that restart. The failed broker must have been down
    // ever since, because a live broker would have switched to a new replica.
    const sinceMs = (remoteWal?.listedSlot ?? Infinity) < metadata.brokerEpoch ? this.#options.startedMs : open.openedMs;
    const held = copy && { copy, waitedMs: Math.round(clock.monotonicMs() - sinceMs) };
    const outcome = await this.#evacuate(open, { nodeId, verdict: { ...verdict, ...held } });
    if (outcome !== "alive" || reason === "lock") return;
    logger.info(
      "takeover.overtaken",
      `the failover of broker ${nodeId} is cancelled: it has responded or moved its WAL replica, or another failover was first`,
      { peer: nodeId },
    );
  }

  async #evacuate(open: Case, task: EvacuationOrder): Promise<"alive" | undefined> {
    const { metadata, evacuators, clock, nodeId } = this.#options;
    const startedMs = clock.monotonicMs();
    const feed = task.verdict === undefined ? undefined : this.#setWatchdog(open);
    const onNews = (news: EvacuationNews): void => {
      feed?.();
      void this.#passOn(news);
    };
    const onStatus = (status: EvacuationStatus): void => this.#attempts.noteStatus(open.broker.walId, status);
    const heardSlot = this.#reports.find(({ broker }) => broker.nodeId === open.broker.nodeId)?.heardSlot ?? null;
    const order = { ...task, witness: { nodeId, heardAtMs: clock.wallMs() - (startedMs - open.openedMs), heardSlot } };
    const exitCode = await evacuators.evacuate(order, { onNews, onStatus, relay: metadata.relay }, open.watchdog?.abort.signal);
    if (this.#tasks.isClosed) return undefined;
    if (exitCode === WAL_IN_USE_EXIT_CODE) {
      this.#metrics.noteOvertaken();
      open.nextTryMs = clock.monotonicMs() + longestPauseMs(ALIVE_PAUSE, ++open.failureCount);
      return "alive";
    }
    if (exitCode === 0) this.#metrics.noteDone(clock.monotonicMs() - startedMs);
    else this.#fail(open, describeExit(exitCode, open.watchdog?.abort.signal.aborted === true), { exitCode });
    await this.#passOn({ slot: metadata.image.slot + 1 });
    if (exitCode !== 0) await this.#giveUpAttempt(open.broker);
    return undefined;
  }

  /**
   * Records in the metadata log that this broker's attempt to recover a failed broker's WAL has failed. The child process that ran the
   * attempt cannot record that itself if it has crashed.
   */
  async #giveUpAttempt({ nodeId, walId }: BrokerState): Promise<void> {
    const { metadata, nodeId: ownId } = this.#options;
    const attempt = metadata.image.getRemoteWal(walId)?.attempt;
    const signOff = attempt?.recoveringBroker?.nodeId === ownId ? findSignOff(metadata.image, nodeId, attempt.brokerEpoch) : undefined;
    if (signOff !== undefined) await metadata.relay(signOff);
  }

  /**
   * Sets a timeout that kills a WAL recovery process if it makes no progress. Returns a function that restarts the timeout.
   * Another broker would take over a stalled failover after the same time. This timeout is still needed, because no other broker may be
   * able to read this WAL.
   */
  #setWatchdog(open: Case): () => void {
    const attemptCount = this.#options.metadata.image.getRemoteWal(open.broker.walId)?.attempt?.count ?? 0;
    const timeoutMs = getFullAttemptTimeoutMs(attemptCount + open.failureCount + 1);
    const watchdog = { dueMs: this.#observer.nowMs + timeoutMs, abort: new AbortController() };
    open.watchdog = watchdog;
    return () => {
      watchdog.dueMs = this.#observer.nowMs + timeoutMs;
    };
  }

  async #adopt(open: Case): Promise<void> {
    const { metadata, clock, logger } = this.#options;
    const { nodeId, walId } = open.broker;
    const hadPartitions = metadata.image.hasPartitionsOf(walId);
    const refusal = await metadata.adopt(nodeId);
    open.nextTryMs = clock.monotonicMs() + FAILURE_PAUSE.firstPauseMs;
    if (refusal !== undefined || !hadPartitions) return;
    logger.info("takeover.adopted", `broker ${nodeId} has stopped with an empty WAL; the running brokers have its partitions`, {
      peer: nodeId,
    });
  }

  #fail(open: Case, seen: TroubleReport, fields: { readonly exitCode?: number } = {}): void {
    const { clock, logger } = this.#options;
    const { nodeId } = open.broker;
    this.#metrics.noteFailed();
    const message = `the partitions of broker ${nodeId} could not be handed over; the failover is retried`;
    const { code, message: reason } = this.#attempts.noteFailed(open.broker.walId, seen);
    logger.error("takeover.failed", message, { peer: nodeId, code, reason, ...fields });
    open.nextTryMs = clock.monotonicMs() + longestPauseMs(FAILURE_PAUSE, ++open.failureCount);
  }

  /**
   * In a failover, a child process of this broker recovers the failed broker's WAL and writes entries to the metadata log. This method
   * applies such an entry here. It also notifies the other brokers, because the child process has no connections to them.
   */
  async #passOn({ slot, bytes }: EvacuationNews): Promise<void> {
    const { metadata } = this.#options;
    await (bytes === undefined ? metadata.reach(slot) : metadata.accept({ slot, bytes }));
    tellNewSlot(this.#options);
  }

  /**
   * Tells the other brokers that this broker is running the failover of broker `nodeId`, so that they do not try it too. Their attempts
   * would only waste CPU, because just one process can lock the failed broker's WAL device.
   */
  #announce(nodeId: number): void {
    const { metadata, peers, nodeId: ownId } = this.#options;
    for (const place of listPeers(metadata.image, ownId)) if (place.nodeId !== nodeId) peers.tell(place.nodeId, TAKEOVER, { nodeId });
  }

  #logStart({ broker: { nodeId }, openedMs }: Case, reason: string): void {
    const { clock, logger } = this.#options;
    const fields = { peer: nodeId, suspectedMs: Math.round(clock.monotonicMs() - openedMs) };
    logger.info("takeover.started", `broker ${nodeId} ${reason}; its partitions fail over to the running brokers`, fields);
  }

  #logSilence(open: Case): void {
    if (open.isSilenceLogged) return;
    open.isSilenceLogged = true;
    const message = `broker ${open.broker.nodeId} does not respond, but its process is alive; its partitions wait for it`;
    this.#options.logger.warn("peer.silent", message, { peer: open.broker.nodeId });
  }
}

/** Describes the failure of a WAL recovery process from its exit code, for the case that the process has reported no error. */
function describeExit(exitCode: number, hasStalled: boolean): TroubleReport {
  const [code, message] = hasStalled
    ? ["evacuator-stalled", "its recovery process made no progress and was killed, perhaps because a bucket or a volume does not respond"]
    : ["evacuator-ended", `its recovery process has ended with exit code ${exitCode}`];
  return { code, message, remedy: null, isRetryable: true };
}
