/**
 * Decides when the partition balancer plans a round of moves, and has it carried out. It runs on one broker, the planner. `situation.ts`
 * makes the plan, and docs/scaling.md#balancing has the rules.
 */
import { type Backoff, longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BalanceReport } from "../../protocol/balance-report.ts";
import type { StreamId } from "../../storage/types.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { AnyBroker } from "../load/any-broker.ts";
import { WORK } from "../load/load-report.ts";
import { ExileWatch } from "./exile-watch.ts";
import { explainDelays, explainEmptyZone, explainExiles, explainGaps, explainObstacle, explainUsages, type Hold } from "./explain.ts";
import { GapWatch } from "./gap-watch.ts";
import { LocalTopics } from "./local-topics.ts";
import { isWorthMoving, MoveDelay } from "./move-delay.ts";
import type { LoadPlan } from "./plan-load.ts";
import { hasRoomForGaps } from "./plan-spread.ts";
import { type Batch, GIVE, SHARE } from "./round.ts";
import { type IsDue, type IsHomeDue, Situation } from "./situation.ts";
import { Stability } from "./stability.ts";
import type { Surveyed } from "./survey.ts";
import { FINE_TOLERANCE, isNewcomer, TOLERANCE, type Usage } from "./usage.ts";
import { ZonedTopics } from "./zoned-topics.ts";

export interface BalancerOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "onChange" | "reach">;
  readonly brokers: Pick<AnyBroker, "ask">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onBug: (error: unknown) => void;
}

/**
 * The balancer plans moves only after this long without a change of the cluster's brokers or their cordons. Brokers in a rolling restart
 * mostly come back within this time.
 */
const STABLE_MS = 5_000;
const BETWEEN_ROUNDS_MS = 4_000;
/**
 * A new broker receives its partitions in several rounds. They begin `everyMs` apart, measured from start to start, so that slow hand-overs
 * do not add up. At least `leastPauseMs` passes between the end of one round and the start of the next.
 */
const FILL_STEP = { everyMs: 5_000, leastPauseMs: 1_000 };
/**
 * The backoff after a round in which every partition move has failed. It is needed because each attempt may block appends to the
 * partitions, for up to 2 s if the object store is slow.
 */
const AFTER_FAILURES: Backoff = { firstPauseMs: 1_000, maxPauseMs: 60_000 };
const ASK_WITHIN_MS = 2_000;
const GIVE_WITHIN_MS = 20_000;
/**
 * The maximum time for which the balancer moves partitions to a new broker just because it is new. The time counts from the last change of
 * the cluster's brokers. Afterwards the new broker is treated like any other, even if the balancer is still moving partitions.
 */
const FILL_LIMIT_MS = 120_000;
const REPEAT_HOLD_MS = 600_000;

export class Balancer {
  readonly #options: BalancerOptions;
  readonly #moveDelay = new MoveDelay();
  readonly #exiles = new ExileWatch();
  readonly #gaps = new GapWatch();
  readonly #localTopics: LocalTopics;
  readonly #zonedTopics: ZonedTopics;
  readonly #stability: Stability;
  /** For each overloaded broker, the last time at which the balancer found no partition that it could move away. The key is the node id. */
  readonly #stuckMs = new Map<number, number>();
  /**
   * The balancer logs its reasons for not moving partitions. This has the time at which each reason was last logged, keyed by the reason's
   * `rule` and the node id.
   */
  readonly #loggedMs = new Map<string, number>();
  /**
   * `nodeIds` has the new brokers that the balancer has stopped trying to fill. They still lack partitions, but could get them only from
   * brokers that do not report their load, and such moves cannot be planned. `reporting` lists the brokers that do report their load. When
   * that list changes, `nodeIds` is cleared.
   */
  #parked = { reporting: "", nodeIds: new Set<number>() };
  #pausedUntilMs = 0;
  /**
   * The earliest time of the next plan, after a plan that had no moves or could not relieve an overloaded broker. Without this pause, a
   * broker with one hot partition would cause a new plan at every load survey.
   */
  #planAgainMs = 0;
  #failed = { rounds: 0, untilMs: 0 };
  #isInRound = false;
  #isClosed = false;

  constructor(options: BalancerOptions) {
    this.#options = options;
    this.#localTopics = new LocalTopics(options.brokers, options.clock);
    this.#zonedTopics = new ZonedTopics(options.metadata);
    this.#stability = new Stability(options.metadata, options.clock, () => {
      this.#moveDelay.reset();
      this.#stuckMs.clear();
      this.#loggedMs.clear();
      this.#failed = { rounds: 0, untilMs: 0 };
    });
  }

  /** The earliest monotonic time at which the balancer may start its next round of partition moves. */
  get notBeforeMs(): number {
    return Math.max(this.#stability.changedMs + STABLE_MS, this.#pausedUntilMs, this.#failed.untilMs);
  }

  get settings(): { readonly patienceMs: number } {
    return { patienceMs: this.#moveDelay.patienceMs };
  }

  /**
   * Pauses the balancer briefly when this broker has become the planner, the one broker that plans partition moves. Moves that the former
   * planner ordered may still be running.
   */
  begin(): void {
    this.#pausedUntilMs = this.#options.clock.monotonicMs() + BETWEEN_ROUNDS_MS;
    this.#moveDelay.reset();
    this.#gaps.postpone();
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Checks whether a round of partition moves is due, and starts it in the background. Call it after each poll of the brokers' load. */
  check(surveyed: readonly Surveyed[]): void {
    const { metadata, clock, onBug } = this.#options;
    if (this.#isInRound) return;
    const situation = this.#assess(surveyed);
    if (surveyed.some(({ isMoving }) => isMoving)) {
      this.#moveDelay.postpone();
      this.#gaps.postpone();
    } else {
      this.#moveDelay.observe(situation.usages, situation.mean, clock.monotonicMs());
      const findGapZones = () => situation.findGapZones(new TimeSlices(clock, "the balancer"));
      this.#gaps.observe(findGapZones, metadata.image.parts.topicsById.size, clock.monotonicMs()).catch(onBug);
    }
    if (clock.monotonicMs() < Math.max(this.notBeforeMs, this.#planAgainMs)) return;
    this.#warnOfEmptyZones(situation);
    const waits = explainDelays(situation, this.#moveDelay, clock.monotonicMs());
    if (!situation.usages.some(isNewcomer)) this.#logHolds(waits);
    const isHomeDue: IsHomeDue = (zone) => this.#getHomeWaitMs(situation, zone) === 0;
    if (!situation.mayMove(this.#getIsDue(situation), isHomeDue) && this.#listDueGapZones(situation).length === 0) return;
    this.#isInRound = true;
    this.#runRound(surveyed)
      .catch(onBug)
      .finally(() => {
        this.#isInRound = false;
      });
  }

  async explain(surveyed: readonly Surveyed[]): Promise<Pick<BalanceReport<StreamId>, "nextRound" | "holds">> {
    const { metadata, clock } = this.#options;
    await this.#localTopics.refresh(surveyed);
    const situation = this.#assess(surveyed);
    const { mean } = situation;
    const isDue = this.#getIsDue(situation);
    const plan = await this.#plan(
      situation,
      (giver, taker) => isDue(giver, taker) || (giver.isBalanced && isWorthMoving(giver, taker, mean, TOLERANCE)),
      () => true,
      listOpenZones(situation),
    );
    const gaps = explainGaps(situation, plan.batches, (zone) => this.#getGapWaitMs(situation, zone));
    const away = explainExiles(metadata.image, situation, plan.batches, (zone) => this.#getHomeWaitMs(situation, zone));
    const pause = this.#explainPause() ?? findMoving(surveyed);
    const waits = plan.batches.length > 0 ? explainDelays(situation, this.#moveDelay, clock.monotonicMs()) : [];
    return {
      nextRound: plan.batches.map(({ fromNodeId: from, toNodeId: to, reason, why, partitions }) => ({ from, to, reason, why, partitions })),
      holds: [
        ...(pause ? [pause] : []),
        ...explainUsages(metadata.image, surveyed),
        ...away,
        ...gaps,
        ...waits,
        ...plan.obstacles.map(explainObstacle),
      ],
    };
  }

  #assess(surveyed: readonly Surveyed[]): Situation {
    const { metadata, clock } = this.#options;
    const reporting = surveyed.map(({ nodeId }) => nodeId).join();
    if (reporting !== this.#parked.reporting) this.#parked = { reporting, nodeIds: new Set() };
    const usages = surveyed.map((each): Usage => (this.#parked.nodeIds.has(each.nodeId) ? { ...each, share: "taken" } : each));
    const situation = new Situation(metadata.image, usages, clock.wallMs(), this.#localTopics.ids, this.#zonedTopics.list());
    this.#exiles.observe(situation.exiles, clock.monotonicMs());
    return situation;
  }

  /**
   * Returns the remaining delay before the partitions of topics with `weir.zone=<zone>` are moved back into that zone. There is no delay if
   * the zone has a new broker. Otherwise the new broker would first be filled with other partitions, and have too many once these arrive.
   */
  #getHomeWaitMs(situation: Situation, zone: string): number {
    return hasNewcomer(situation, zone) ? 0 : this.#exiles.getWaitMs(zone, this.#options.clock.monotonicMs());
  }

  #getGapWaitMs(situation: Situation, zone: string): number {
    return hasNewcomer(situation, zone) ? 0 : this.#gaps.getWaitMs(zone, this.#options.clock.monotonicMs());
  }

  #listDueGapZones(situation: Situation): readonly string[] {
    return listOpenZones(situation).filter((zone) => this.#getGapWaitMs(situation, zone) === 0);
  }

  /**
   * Returns a function that tells whether partitions should move from one broker (`giver`) to another (`taker`) now. Normally the two
   * brokers' loads must have differed for some time (`MoveDelay`). That delay is waived for all brokers while a new broker is being filled
   * with partitions.
   */
  #getIsDue({ usages, mean }: Situation): IsDue {
    const nowMs = this.#options.clock.monotonicMs();
    const isFilling = usages.some((usage) => isNewcomer(usage) && usage.share === "begun");
    return (giver, taker) => {
      if (!giver.isBalanced || giver === taker) return false;
      return this.#moveDelay.getWaitMs(giver, taker, nowMs) === 0 || (isFilling && isWorthMoving(giver, taker, mean, FINE_TOLERANCE));
    };
  }

  async #plan(situation: Situation, isDue: IsDue, isHomeDue: IsHomeDue, gapZones: readonly string[]): Promise<LoadPlan> {
    await situation.prepare(new TimeSlices(this.#options.clock, "the balancer"));
    return situation.plan({
      isDue,
      isHomeDue,
      gapZones,
      getStuckMs: (nodeId) => this.#stuckMs.get(nodeId) ?? 0,
      askWork: (nodeId) => this.#options.brokers.ask(nodeId, WORK, null, ASK_WITHIN_MS),
    });
  }

  #explainPause(): Hold | undefined {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < this.#stability.changedMs + STABLE_MS)
      return { rule: "members", message: "brokers or their marks (cordons) have changed within the last 5 s" };
    if (nowMs < this.#failed.untilMs)
      return {
        rule: "round",
        message: "the moves of the last round have failed, and the next one waits; the source brokers log the cause",
      };
    return this.#isInRound || nowMs < this.#pausedUntilMs
      ? { rule: "round", message: "a round of partition moves is running, or has just ended" }
      : undefined;
  }

  async #runRound(surveyed: readonly Surveyed[]): Promise<void> {
    const { metadata, clock } = this.#options;
    const moving = findMoving(surveyed);
    if (moving !== undefined) return this.#logHolds([moving]);
    await this.#localTopics.refresh(surveyed);
    // Catch up with the metadata log, so that the plan includes all moves so far.
    await metadata.reach(Math.max(...surveyed.map(({ slot }) => slot)));
    const situation = this.#assess(surveyed);
    const isHomeDue: IsHomeDue = (zone) => this.#getHomeWaitMs(situation, zone) === 0;
    const gapZones = this.#listDueGapZones(situation);
    const { batches, obstacles } = await this.#plan(situation, this.#getIsDue(situation), isHomeDue, gapZones);
    if (!batches.some(({ reason }) => reason === "spread")) this.#gaps.forget(gapZones);
    if (this.#isClosed || clock.monotonicMs() < this.notBeforeMs) return;
    for (const { nodeId } of obstacles) this.#stuckMs.set(nodeId, clock.monotonicMs());
    if (batches.length === 0 && !situation.usages.some(isNewcomer)) this.#logHolds(obstacles.map(explainObstacle));
    const beganMs = clock.monotonicMs();
    await this.#tellNewcomers(situation, batches);
    const isPatient = !situation.usages.some((usage) => isNewcomer(usage) && usage.share === "begun");
    const movedFrom = await Promise.all(
      [...Map.groupBy(batches, ({ fromNodeId }) => fromNodeId)].map(([from, ofGiver]) => this.#give(from, ofGiver)),
    );
    const givers = situation.usages.filter(({ nodeId }) => movedFrom.includes(nodeId));
    if (isPatient && givers.length > 0 && batches.some(({ reason }) => reason === "load"))
      this.#moveDelay.noteMoves(givers, clock.monotonicMs());
    if (obstacles.length > 0 || batches.length === 0) this.#planAgainMs = beganMs + BETWEEN_ROUNDS_MS;
    if (batches.length === 0) return;
    const rounds = givers.length > 0 ? 0 : this.#failed.rounds + 1;
    this.#failed = { rounds, untilMs: rounds === 0 ? 0 : clock.monotonicMs() + longestPauseMs(AFTER_FAILURES, rounds) };
    this.#pausedUntilMs = situation.usages.some(isNewcomer)
      ? Math.max(beganMs + FILL_STEP.everyMs, clock.monotonicMs() + FILL_STEP.leastPauseMs)
      : clock.monotonicMs() + BETWEEN_ROUNDS_MS;
  }

  async #tellNewcomers(situation: Situation, batches: readonly Batch[]): Promise<void> {
    const { metadata, brokers, clock } = this.#options;
    const isOver = batches.length === 0 || clock.monotonicMs() > this.#stability.changedMs + FILL_LIMIT_MS;
    const hasSilent = situation.usages.length < listServing(metadata.image).length;
    const tell = async ({ nodeId }: Usage): Promise<void> => {
      const asked = batches.reduce((sum, { toNodeId, partitions }) => sum + (toNodeId === nodeId ? partitions.length : 0), 0);
      if (asked === 0 && !isOver) return;
      if (asked === 0 && hasSilent && situation.lacksPartitions(nodeId, true)) this.#parked.nodeIds.add(nodeId);
      else await brokers.ask(nodeId, SHARE, { asked }, ASK_WITHIN_MS);
    };
    await Promise.all(situation.usages.filter(isNewcomer).map(tell));
  }

  /**
   * Asks the broker `fromNodeId` to move the partitions in `batches` to their target brokers. Returns `fromNodeId` if any partition has
   * moved, and otherwise undefined.
   */
  async #give(fromNodeId: number, batches: readonly Batch[]): Promise<number | undefined> {
    const moved = await this.#options.brokers.ask(fromNodeId, GIVE, batches, GIVE_WITHIN_MS);
    return moved?.some((count) => count > 0) ? fromNodeId : undefined;
  }

  /** Warns if a topic's `weir.zone` names a zone without a usable broker. The zone's name may be a typo, or the zone may be lost. */
  #warnOfEmptyZones({ exiles }: Situation): void {
    const { metadata, clock, logger } = this.#options;
    for (const exile of exiles) {
      const { zone, isHeld, partitions } = exile;
      if (isHeld || !this.#exiles.takeWarning(zone, clock.monotonicMs())) continue;
      const topic = metadata.image.getTopicById(partitions[0]!.topicId)?.name;
      logger.warn("balance.zone-empty", explainEmptyZone(metadata.image, exile).message, { zone, topic });
    }
  }

  #logHolds(holds: readonly Hold[]): void {
    const { metadata, clock, logger } = this.#options;
    for (const { rule, broker, partition: id, message } of holds) {
      const key = `${rule} ${broker}`;
      if (clock.monotonicMs() - (this.#loggedMs.get(key) ?? Number.NEGATIVE_INFINITY) < REPEAT_HOLD_MS) continue;
      this.#loggedMs.set(key, clock.monotonicMs());
      const hot = id && { topic: metadata.image.getTopicById(id.topicId)?.name, partition: id.partition };
      logger.info("balance.waits", message, { rule, peer: broker, ...hot });
    }
  }
}

function findMoving(surveyed: readonly Surveyed[]): Hold | undefined {
  const broker = surveyed.find(({ isMoving, marks }) => isMoving || marks.includes("leaving"))?.nodeId;
  if (broker !== undefined) return { rule: "moving", broker, message: `broker ${broker} drains, or has partitions to move` };
  const failing = surveyed.find(({ isUploadFailing }) => isUploadFailing)?.nodeId;
  return failing === undefined
    ? undefined
    : { rule: "uploads", broker: failing, message: `uploads of broker ${failing} fail, and a move needs them` };
}

function hasNewcomer({ usages }: Situation, zone: string): boolean {
  return usages.some((usage) => usage.zone === zone && isNewcomer(usage));
}

/** Lists the zones that have a broker with spare capacity. The balancer may move partitions there to spread a topic over all zones. */
function listOpenZones({ usages }: Situation): readonly string[] {
  return [...new Set(usages.filter(hasRoomForGaps).flatMap(({ zone }) => zone ?? []))];
}
