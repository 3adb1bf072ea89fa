/**
 * The controller, which writes the metadata log. It is the broker that last created a log entry (slot) with the record "controller = me,
 * epoch + 1". It gathers the requests that arrive while a PUT is in flight into the next one (group commit), and answers none before its
 * slot is certain.
 *
 * Standing for election costs no PUT of its own: the record leads the batch that carries the requests. Whoever loses a slot has been replaced: it steps
 * down, reads to the end, waits a random time, and evaluates its own requests again; those that were applied after all are known by sequence number. Requests that
 * other brokers have forwarded go back to them. If its PUT was overdue, it may be unable to write, so its own changes go to the winner too.
 */

import { drawPauseMs } from "../base/backoff.ts";
import { type Random, randomUuid } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import { noteWork } from "../base/work/loop-work.ts";
import { hasLeft } from "../metadata/broker-status.ts";
import { FIRST_FORMAT } from "../metadata/cluster-format.ts";
import { SUPPORTED_FEATURES } from "../metadata/features.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { ImageDraft } from "../metadata/image-draft.ts";
import { SLOT_OVERDUE_MS } from "../metadata/log/slot-writer.ts";
import { electionNotes } from "../metadata/maps/ended-epochs.ts";
import type { Metrics } from "../telemetry/telemetry.ts";
import { type CheckPresence, findPresent } from "./absence.ts";
import { type CatchUpDependencies, catchUp } from "./catch-up.ts";
import { type Answer, decodeOutcomes, encodeOutcomes, estimateBytes, type Request, type Verdict } from "./changes.ts";
import { Evaluation } from "./evaluate.ts";
import { EventWriter } from "./events/event-writer.ts";
import { watchRequest } from "./events/watch-request.ts";
import { repairPage } from "./page-rules.ts";
import type { IsAbsent, Loads } from "./placement/placement.ts";
import { register, signOff } from "./registration.ts";
import { findOccupation } from "./sole-broker.ts";
import { suspect } from "./takeover-rules.ts";

export interface ControllerDependencies extends CatchUpDependencies {
  readonly nodeId: number;
  readonly random: Random;
  readonly metrics: Metrics;
  /** Tests of what several brokers will share; the product has one broker per cluster. */
  readonly allowSeveralBrokers?: boolean;
  /** The format of a new cluster (`metadata/cluster-format.ts`). */
  readonly firstFormat: number;
  /** Asked before another broker is given partitions. Default: no other broker is given any. */
  readonly checkPresence?: CheckPresence;
  /** True: this broker is stopping, and takes no partitions from others. */
  readonly isDraining?: () => boolean;
}

interface Pending {
  readonly request: Request;
  readonly isForwarded: boolean;
  readonly mayReturn: boolean;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (reason: unknown) => void;
}

/** A batch takes no further request above this estimate, so slots stay small whatever is asked. */
const TARGET_BATCH_BYTES = 1_048_576;
const BACKOFF = { firstPauseMs: 40, maxPauseMs: 1_000 };
const READ_AGAIN_FROM_LOSSES = 2;

export class Controller {
  readonly #deps: ControllerDependencies;
  readonly #abort = new AbortController();
  readonly #incarnation: string;
  #pending: Pending[] = [];
  #isRunning = false;
  /** Undefined unless this broker is the active controller. */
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

  /** True while nobody is known to have replaced us. */
  get isActiveController(): boolean {
    return this.#controllerEpoch !== undefined;
  }

  /**
   * Resolves when the answer is certain. Rejects when the log cannot be followed any more, or on close. `mayReturn`: the caller can ask
   * another controller, and takes Trouble NOT_CONTROLLER as the sign for it.
   */
  submit(request: Request, { isForwarded = false, mayReturn = false } = {}): Promise<Answer> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#pending.push({ request, isForwarded, mayReturn, resolve, reject });
      if (this.#isRunning) return;
      this.#isRunning = true;
      // One turn of the event loop to gather in; while a PUT is in flight, its duration.
      this.#deps.clock.defer(() => {
        noteWork("the controller");
        this.#idle = this.#run();
      });
    });
  }

  /** Called when the log cannot be followed any more (it is damaged, say): nothing that this broker owns is certain then. */
  onFailed(listener: (reason: Trouble) => void): void {
    this.#onFailed = listener;
  }

  /** Without loads, partitions are placed by number. */
  placeBy(getLoads: () => Loads | undefined): void {
    this.#getLoads = getLoads;
  }

  /** Aborts what is in flight; its outcome stays unknown. */
  abort(reason: unknown): void {
    this.#onFailed = undefined;
    this.#fail(reason);
  }

  /** As `abort`, and waits for what is in flight. */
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
    // The asker has seen later slots than we have: by our image we would take it for replaced.
    if (this.#pending.some(({ request }) => isAhead(request, log.image))) await catchUp(this.#deps, this.#abort.signal);
    // Requests that come while brokers are asked may need others. They wait for the next batch.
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

  /** Another controller has made changes since. Only the asker knows whether its own are still wanted. */
  #returnToAskers(isReturned: (pending: Pending) => boolean): void {
    const { controllerNodeId } = this.#deps.log.image;
    for (const { reject } of this.#pending.filter(isReturned)) reject(notController(controllerNodeId));
    this.#pending = this.#pending.filter((pending) => !isReturned(pending));
  }

  /** Answers to the first requests in line, as the next slot would make them true. */
  #evaluate(line: readonly Pending[], isAbsent: IsAbsent): { evaluation: Evaluation; verdicts: Verdict[] } {
    const { log, nodeId, allowSeveralBrokers = false } = this.#deps;
    const evaluation = new Evaluation(new ImageDraft(log.image), allowSeveralBrokers, isAbsent, this.#getLoads());
    if (!this.isActiveController) {
      const epochBefore = log.image.controllerEpoch;
      const epoch = epochBefore + 1;
      evaluation.add({ type: "controller-elected", nodeId, epoch, incarnation: this.#incarnation });
      for (const note of electionNotes(log.image, epochBefore, epoch)) evaluation.add(note);
      if (log.image.slot === 0) beginCluster(evaluation, this.#deps.firstFormat);
    }
    const recordsBefore = evaluation.records.length;
    const verdicts: Verdict[] = [];
    const events = new EventWriter(evaluation, this.#deps.clock);
    let bytes = 0;
    for (const { request } of line) {
      bytes += request.kind === "changes" ? request.changes.reduce((sum, change) => sum + estimateBytes(change), 0) : 512;
      if (verdicts.length > 0 && (bytes > TARGET_BATCH_BYTES || isSecondRegistration(evaluation.draft, request))) break;
      verdicts.push(watchRequest(events, request, () => this.#answer(evaluation, request)));
    }
    events.trim();
    // All answers lay in the image already: no slot is needed, and none is taken for an election alone.
    if (evaluation.records.length === recordsBefore) evaluation.records.length = 0;
    return { evaluation, verdicts };
  }

  #answer(evaluation: Evaluation, request: Request): Verdict {
    switch (request.kind) {
      case "register": {
        const { log, allowSeveralBrokers = false } = this.#deps;
        const occupation = allowSeveralBrokers ? undefined : findOccupation(log.image, request.registration.nodeId);
        return occupation === undefined ? register(evaluation, request) : { kind: "occupied", occupation };
      }
      case "sign-off":
        return signOff(evaluation, request);
      case "suspect":
        return { kind: "outcomes", outcomes: [suspect(evaluation, request.accusation)] };
      case "repair-pages":
        return { kind: "outcomes", outcomes: request.repairs.map((repair) => repairPage(evaluation, repair)) };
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
    // The slot was lost, so the leadership ended, even if the image does not show another controller (our own process before this one,
    // say).
    if (this.#controllerEpoch !== undefined) this.#stepDown();
    if (wasOverdue) this.#returnToAskers(({ mayReturn }) => mayReturn);
    await clock.sleep(drawPauseMs(BACKOFF, this.#lossesInARow, random), this.#abort.signal);
    // On a busy log the next slot is taken during a long pause, and every further proposal would lose too.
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

function beginCluster(evaluation: Evaluation, format: number): void {
  for (const { name, max } of SUPPORTED_FEATURES) evaluation.add({ type: "feature-level", name, level: max });
  if (format > FIRST_FORMAT) evaluation.add({ type: "cluster-format", level: format });
}

function isAhead(request: Request, image: ClusterImage): boolean {
  if (request.kind !== "changes" && request.kind !== "sign-off") return false;
  if (request.brokerEpoch > image.slot) return true;
  const asker = image.getBroker(request.nodeId);
  return request.kind === "changes" && asker?.brokerEpoch === request.brokerEpoch && request.sequence > asker.lastSequence + 1;
}

/** A second one of the same node id in a slot would get the same epoch, and the first would not notice that it was replaced. */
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
