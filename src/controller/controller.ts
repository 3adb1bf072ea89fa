/**
 * The controller, which writes the metadata log. Each entry of the log (a *slot*) is an object that a conditional PUT creates. The
 * controller is the broker that last created an entry with the record "controller = me, epoch + 1". It gathers the requests that arrive
 * during one PUT into the next entry (group commit), and responds only when that entry is written.
 *
 * An election costs no PUT of its own, because its record goes into the same entry as the requests. For example:
 * 1. The log ends at entry 20, and broker 1 is the controller with epoch 4. Broker 2 has a change and cannot reach broker 1.
 * 2. Broker 2 creates entry 21 with "controller = 2, epoch 5" and its change.
 * 3. Broker 1's PUT of entry 21 fails, because the object exists. Broker 1 steps down, reads the log to its end, and waits a random time.
 * 4. Broker 1 hands forwarded requests back to their senders, and evaluates its own again. Sequence numbers show which were applied.
 *
 * If the failed PUT was also slow, broker 1 may be unable to write to the bucket. It then sends its own changes to the new controller too.
 */

import { drawPauseMs } from "../base/backoff.ts";
import { type Random, randomUuid } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import { noteWork } from "../base/work/loop-work.ts";
import { hasLeft } from "../metadata/broker-status.ts";
import { NEWEST_FORMAT, needsMigration } from "../metadata/cluster-format.ts";
import { SUPPORTED_FEATURES } from "../metadata/features.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { ImageDraft } from "../metadata/image-draft.ts";
import { SLOT_OVERDUE_MS } from "../metadata/log/slot-writer.ts";
import { electionNotes } from "../metadata/maps/ended-epochs.ts";
import { pauseRetention } from "../metadata/maps/paused-retention.ts";
import type { Metrics } from "../telemetry/telemetry.ts";
import { type CheckPresence, findPresent } from "./absence.ts";
import { type CatchUpDependencies, catchUp } from "./catch-up.ts";
import { type Answer, decodeOutcomes, encodeOutcomes, estimateBytes, type Request, type Verdict } from "./changes.ts";
import { Evaluation } from "./evaluate.ts";
import { EventWriter } from "./events/event-writer.ts";
import { watchRequest } from "./events/watch-request.ts";
import { repairPage } from "./page-rules.ts";
import type { IsAbsent, Loads } from "./placement/placement.ts";
import { migrate, register, signOff } from "./registration.ts";
import { findOccupation } from "./sole-broker.ts";
import { suspect } from "./takeover-rules.ts";

export interface ControllerDependencies extends CatchUpDependencies {
  readonly nodeId: number;
  readonly random: Random;
  readonly metrics: Metrics;
  /** Whether more than one node id may use the cluster. The default is false, as with `cluster.brokers=one` (`sole-broker.ts`). */
  readonly allowSeveralBrokers?: boolean;
  /**
   * The node ids of brokers that used to run on this machine, and are no longer started because the setting `brokers` was lowered. A
   * single-broker cluster normally rejects a broker's registration while another broker has partitions. It makes an exception for these
   * brokers' partitions.
   */
  readonly formerNeighbours?: readonly number[] | undefined;
  /**
   * Checks that another broker is alive before partitions are assigned to it. If this option is left out, all other brokers count as absent
   * and get no partitions.
   */
  readonly checkPresence?: CheckPresence;
  /** Whether this broker is shutting down, and so must not be given the partitions of other brokers. */
  readonly isDraining?: () => boolean;
}

interface Pending {
  readonly request: Request;
  readonly isForwarded: boolean;
  readonly mayReturn: boolean;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (reason: unknown) => void;
}

/** The controller batches requests into one metadata log entry up to this estimated size. Further requests wait for the next entry. */
const TARGET_BATCH_BYTES = 1_048_576;
const BACKOFF = { firstPauseMs: 40, maxPauseMs: 1_000 };
const READ_AGAIN_FROM_LOSSES = 2;

export class Controller {
  readonly #deps: ControllerDependencies;
  readonly #abort = new AbortController();
  readonly #incarnation: string;
  #pending: Pending[] = [];
  #isRunning = false;
  /** The controller epoch of this broker. It is undefined unless this broker is the active controller. */
  #controllerEpoch: number | undefined;
  #lossesInARow = 0;
  #failure: unknown;
  #getLoads: () => Loads | undefined = () => undefined;
  #onFailed: ((reason: Trouble) => void) | undefined;
  #idle: Promise<void> = Promise.resolve();
  readonly #slotsWon: { add(value: number): void };
  readonly #slotsLost: { add(value: number): void };

  constructor(dependencies: ControllerDependencies) {
    this.#deps = dependencies;
    this.#incarnation = randomUuid(dependencies.random);
    const { metrics, log } = dependencies;
    const slotsHelp = "Metadata log entries (slots) that this broker tried to write.";
    this.#slotsWon = metrics.counter("weir_metadata_slots_total", slotsHelp, { outcome: "won" });
    this.#slotsLost = metrics.counter("weir_metadata_slots_total", slotsHelp, { outcome: "lost" });
    metrics.observedGauge("weir_controller_reigning", "1 while this broker is the controller.", () => (this.isActiveController ? 1 : 0));
    metrics.observedGauge("weir_metadata_slot", "Newest applied metadata log entry (slot).", () => log.image.slot);
    metrics.observedGauge(
      "weir_metadata_snapshot_slot",
      "Metadata log entry (slot) of the newest snapshot that this broker knows. A broker that starts reads the later entries.",
      () => log.snapshots.newestSlot,
    );
    metrics.observedGauge(
      "weir_metadata_ranges",
      "Offset ranges in the cluster's metadata, with those that are kept for weir topic restore-uncleaned. Every broker has all of them in memory.",
      () => log.image.countRanges(),
    );
    log.onImage((image) => {
      if (this.#controllerEpoch !== undefined && image.controllerEpoch !== this.#controllerEpoch) this.#stepDown();
    });
  }

  /** True from this broker's election as the controller until it learns that another broker has replaced it. */
  get isActiveController(): boolean {
    return this.#controllerEpoch !== undefined;
  }

  /**
   * Queues a request for the controller, and resolves when its result is in the metadata log. Rejects if the log is unusable or the
   * controller is closed. If `mayReturn` is true, it may also reject with NOT_CONTROLLER, which tells the caller to send the request to the
   * new controller.
   */
  submit(request: Request, { isForwarded = false, mayReturn = false } = {}): Promise<Answer> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#pending.push({ request, isForwarded, mayReturn, resolve, reject });
      if (this.#isRunning) return;
      this.#isRunning = true;
      // The controller begins to write the next metadata log entry one event-loop iteration later, so that requests that arrive together
      // share that entry.
      this.#deps.clock.defer(() => {
        noteWork("the controller");
        this.#idle = this.#run();
      });
    });
  }

  /** Calls `listener` when the metadata log is unusable, for example damaged. This broker then cannot know which partitions it leads. */
  onFailed(listener: (reason: Trouble) => void): void {
    this.#onFailed = listener;
  }

  /**
   * Sets the function from which the controller gets the brokers' loads when it assigns partitions. While no loads are known, it balances
   * the brokers by their numbers of partitions.
   */
  placeBy(getLoads: () => Loads | undefined): void {
    this.#getLoads = getLoads;
  }

  /**
   * Stops the controller: rejects all queued and future requests, and aborts the PUT of a metadata log entry that is in flight. That PUT
   * may still succeed.
   */
  abort(reason: unknown): void {
    this.#onFailed = undefined;
    this.#fail(reason);
  }

  /** Closes the controller. It rejects all requests, aborts any PUT of a metadata log entry, and waits until that PUT has ended. */
  async close(): Promise<void> {
    this.abort(new Trouble({ code: "closing", message: "the broker is closing", retryable: true }));
    await this.#idle;
  }

  async #run(): Promise<void> {
    try {
      while (this.#pending.length > 0) await this.#writeBatch();
    } catch (error) {
      this.#fail(error);
      if (!(error instanceof Trouble)) throw error;
      this.#onFailed?.(error);
    } finally {
      this.#isRunning = false;
    }
  }

  async #writeBatch(): Promise<void> {
    const { log, nodeId, allowSeveralBrokers = false, checkPresence = async () => false } = this.#deps;
    // A broker that sent a request may have seen newer metadata log entries than this controller, such as its own registration. The
    // controller then reads the log first. Otherwise it would wrongly reject the request as coming from a fenced broker.
    if (this.#pending.some(({ request }) => isAhead(request, log.image))) await catchUp(this.#deps, this.#abort.signal);
    // Only the requests that are queued at this moment may go into the next metadata log entry. The controller is about to ping the brokers
    // to which these requests might assign partitions. A request that arrives during the pings might assign partitions to a broker that was
    // not pinged, so it waits for a later log entry.
    const asked = new Set(this.#pending);
    const requests = this.#pending.map(({ request }) => request);
    const finding = allowSeveralBrokers ? findPresent(requests, log, { nodeId, checkPresence }) : undefined;
    const isAbsent = finding === undefined ? (): boolean => true : await finding;
    if (log.image.controllerNodeId !== nodeId) this.#returnToAskers(({ isForwarded }) => isForwarded);
    const { evaluation, verdicts } = this.#evaluate(
      this.#pending.filter((pending) => asked.has(pending)),
      (broker) => (broker.nodeId === nodeId ? this.#deps.isDraining?.() === true : isAbsent(broker)),
    );
    if (evaluation.records.length > 0) {
      const proposal = { draft: evaluation.draft, records: evaluation.records, nodeId };
      const proposedMs = this.#deps.clock.monotonicMs();
      const outcome = await log.propose(proposal, this.#abort.signal);
      if (outcome === "lost") return this.#afterLoss(this.#deps.clock.monotonicMs() - proposedMs >= SLOT_OVERDUE_MS);
      this.#slotsWon.add(1);
      this.#lossesInARow = 0;
      this.#ascend(evaluation.draft.controller.epoch);
    }
    const { slot } = log.image;
    const answered = this.#pending.splice(0, verdicts.length);
    for (const [index, { resolve }] of answered.entries()) resolve({ ...verdicts[index]!, slot });
  }

  /**
   * Rejects the queued requests that `isReturned` selects with NOT_CONTROLLER, because another broker has become the controller. That
   * controller may have changed the metadata since, so each sender must decide whether to send its request again.
   */
  #returnToAskers(isReturned: (pending: Pending) => boolean): void {
    const { controllerNodeId } = this.#deps.log.image;
    for (const { reject } of this.#pending.filter(isReturned)) reject(notController(controllerNodeId));
    this.#pending = this.#pending.filter((pending) => !isReturned(pending));
  }

  /** Decides as many queued requests as fit into the next log entry. Returns the records of that entry and the responses. */
  #evaluate(queue: readonly Pending[], isAbsent: IsAbsent): { evaluation: Evaluation; verdicts: Verdict[] } {
    const { log, nodeId, allowSeveralBrokers = false } = this.#deps;
    const evaluation = new Evaluation(new ImageDraft(log.image), allowSeveralBrokers, isAbsent, this.#getLoads());
    if (!this.isActiveController) {
      const epochBefore = log.image.controllerEpoch;
      const epoch = epochBefore + 1;
      evaluation.add({ type: "controller-elected", nodeId, epoch, incarnation: this.#incarnation });
      for (const note of electionNotes(log.image, epochBefore, epoch)) evaluation.add(note);
      if (log.image.slot === 0) beginCluster(evaluation);
    }
    const recordsBefore = evaluation.records.length;
    const verdicts: Verdict[] = [];
    const events = new EventWriter(evaluation, this.#deps.clock);
    let bytes = 0;
    for (const { request } of queue) {
      bytes += request.kind === "changes" ? request.changes.reduce((sum, change) => sum + estimateBytes(change), 0) : 512;
      if (verdicts.length > 0 && (bytes > TARGET_BATCH_BYTES || isSecondRegistration(evaluation.draft, request))) break;
      verdicts.push(watchRequest(events, request, () => this.#answer(evaluation, request)));
    }
    events.trim();
    // The controller writes no metadata log entry if none of the queued requests changes the metadata. That also holds if the entry would
    // have made this broker the controller, because an election alone is not worth a PUT.
    if (evaluation.records.length === recordsBefore) evaluation.records.length = 0;
    return { evaluation, verdicts };
  }

  #answer(evaluation: Evaluation, request: Request): Verdict {
    switch (request.kind) {
      case "register": {
        const { log, allowSeveralBrokers = false, formerNeighbours } = this.#deps;
        const occupation = allowSeveralBrokers ? undefined : findOccupation(log.image, request.registration.nodeId, formerNeighbours);
        return occupation === undefined ? register(evaluation, request) : { kind: "occupied", occupation };
      }
      case "sign-off":
        return signOff(evaluation, request);
      case "suspect":
        return { kind: "outcomes", outcomes: [suspect(evaluation, request.accusation)] };
      case "repair-pages":
        return { kind: "outcomes", outcomes: request.repairs.map((repair) => repairPage(evaluation, repair)) };
      case "pause-retention":
        for (const record of pauseRetention(evaluation.draft.topics())) evaluation.add(record);
        return { kind: "outcomes", outcomes: [] };
      case "migrate": {
        const { image } = this.#deps.log;
        if (!needsMigration(image) || !request.mayMigrate(image)) return { kind: "outcomes", outcomes: [] };
        migrate(evaluation);
        return { kind: "migrated" };
      }
      case "changes":
        return applyChanges(evaluation, request);
    }
  }

  #ascend(epoch: number): void {
    if (this.#controllerEpoch === epoch) return;
    this.#controllerEpoch = epoch;
    this.#deps.logger.info("controller.elected", "this broker is now the controller", { nodeId: this.#deps.nodeId, epoch });
  }

  #stepDown(): void {
    const { log, logger, nodeId } = this.#deps;
    logger.info("controller.replaced", "another broker is now the controller", {
      nodeId,
      epoch: this.#controllerEpoch,
      by: log.image.controllerNodeId,
    });
    this.#controllerEpoch = undefined;
  }

  async #afterLoss(wasOverdue: boolean): Promise<void> {
    const { clock, random } = this.#deps;
    this.#slotsLost.add(1);
    this.#lossesInARow++;
    await catchUp(this.#deps, this.#abort.signal);
    // This broker has lost the race to write the next metadata log entry, so it stops being the controller. It does so even if the log
    // still names its node id as the controller, because the winner may be an earlier process with the same node id.
    if (this.#controllerEpoch !== undefined) this.#stepDown();
    if (wasOverdue) this.#returnToAskers(({ mayReturn }) => mayReturn);
    await clock.sleep(drawPauseMs(BACKOFF, this.#lossesInARow, random), this.#abort.signal);
    // This broker has repeatedly lost the race to write the next metadata log entry, and has just backed off. It reads the log again,
    // because other brokers may have added entries during the backoff. Otherwise its next conditional PUT could again be for an entry that
    // already exists.
    if (this.#lossesInARow >= READ_AGAIN_FROM_LOSSES) await catchUp(this.#deps, this.#abort.signal);
  }

  #fail(reason: unknown): void {
    this.#failure ??= reason;
    this.#abort.abort(this.#failure);
    this.#controllerEpoch = undefined;
    for (const { reject } of this.#pending.splice(0)) reject(this.#failure);
  }
}

export const NOT_CONTROLLER = "not-controller";

export function notController(controllerNodeId: number): Trouble {
  return new Trouble({ code: NOT_CONTROLLER, message: `broker ${controllerNodeId} is the controller`, retryable: true });
}

function beginCluster(evaluation: Evaluation): void {
  for (const { name, max } of SUPPORTED_FEATURES) evaluation.add({ type: "feature-level", name, level: max });
  evaluation.add({ type: "cluster-format", level: NEWEST_FORMAT });
}

function isAhead(request: Request, image: ClusterImage): boolean {
  if (request.kind !== "changes" && request.kind !== "sign-off") return false;
  if (request.brokerEpoch > image.slot) return true;
  const asker = image.getBroker(request.nodeId);
  return request.kind === "changes" && asker?.brokerEpoch === request.brokerEpoch && request.sequence > asker.lastSequence + 1;
}

/**
 * Whether the request registers a node id that has already registered in the metadata log entry that is being built. Such a request must
 * wait for the next entry, because a broker's epoch is the number of the entry that registers it. Two processes would otherwise get the
 * same epoch, and the first would not notice that it was replaced.
 */
function isSecondRegistration(draft: ImageDraft, request: Request): boolean {
  return request.kind === "register" && draft.getBroker(request.registration.nodeId)?.brokerEpoch === draft.slot;
}

function applyChanges(evaluation: Evaluation, request: Extract<Request, { kind: "changes" }>): Verdict {
  const { nodeId, brokerEpoch, sequence, changes } = request;
  const asker = evaluation.draft.getBroker(nodeId);
  if (asker === undefined || asker.brokerEpoch !== brokerEpoch) {
    const now = asker === undefined ? "it is not registered" : `its current epoch is ${asker.brokerEpoch}`;
    return { kind: "fenced", message: `broker ${nodeId} sent a change with epoch ${brokerEpoch}, but ${now}` };
  }
  if (sequence === asker.lastSequence) return { kind: "outcomes", outcomes: decodeOutcomes(asker.lastOutcomes) };
  if (sequence !== asker.lastSequence + 1) return { kind: "stale" };
  if (hasLeft(asker)) return { kind: "fenced", message: `broker ${nodeId} has left the cluster` };
  const outcomes = evaluation.evaluateAll(changes, asker);
  evaluation.add({ type: "change-outcome", nodeId, brokerEpoch, sequence, outcomes: encodeOutcomes(outcomes) });
  return { kind: "outcomes", outcomes };
}
