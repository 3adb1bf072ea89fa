/**
 * The balancer's main loop, which runs on the one broker that plans partition moves. It collects the load of all brokers, cordons any
 * broker that is slow, and calls the balancer.
 */
import type { Clock } from "../../base/clock.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { readMarkEnd } from "../../metadata/balance/marks.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { BalanceReport, BalanceRequest } from "../../protocol/balance-report.ts";
import type { StreamId } from "../../storage/types.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { AnyBroker } from "../load/any-broker.ts";
import type { ClusterLoad } from "../load/cluster-load.ts";
import { SURVEY_EVERY_MS } from "../load/load-report.ts";
import type { Balancer } from "./balancer.ts";
import { findPlanner } from "./election.ts";
import { describeLoads } from "./explain.ts";
import { SLOW_MARK_MS, SlowBrokers } from "./slow-brokers.ts";
import { Survey, type Surveyed, type SurveyOptions } from "./survey.ts";

export interface PlannerOptions extends SurveyOptions {
  readonly metadata: Pick<BrokerMetadata, "image" | "mark" | "unmark">;
  readonly peers: Pick<PeerNetwork, "getState">;
  readonly brokers: Pick<AnyBroker, "ask" | "handle">;
  readonly load: Pick<ClusterLoad, "stats" | "note">;
  readonly balancer: Balancer;
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

/**
 * The request for the balancer's report. Any broker may send it to the broker that plans partition moves. The reply is null if the receiver
 * is not that broker.
 */
export const BALANCE = peerCall<BalanceRequest, BalanceReport<StreamId> | null>("balance");

const MARK_WITHIN_MS = 2_000;
/**
 * The balancer cordons a broker whose volume is slow, so that it gets no partitions. If the volume is still slow, the cordon is renewed
 * this long before it expires. Otherwise partitions would return to the broker for a moment.
 */
const RENEW_BEFORE_MS = 60_000;

export class Planner {
  readonly #options: PlannerOptions;
  readonly #tasks: PeriodicTasks;
  readonly #slow = new SlowBrokers();
  /** The poller of all brokers' load. It exists only while this broker is the one that plans partition moves. */
  #survey: Survey | undefined;

  constructor(options: PlannerOptions) {
    const { brokers, balancer, metrics } = options;
    this.#options = options;
    this.#tasks = new PeriodicTasks(options, "the balancer");
    brokers.handle(BALANCE, async (_from, { isExplained }) => {
      const survey = await this.#surveyIfPlanner();
      if (survey === undefined) return null;
      const explanation = isExplained ? await balancer.explain(survey.list()) : {};
      return {
        ...describeLoads(options.metadata.image, survey.list(), survey.stats),
        ...balancer.settings,
        ...explanation,
        planner: options.nodeId,
      };
    });
    metrics.observedGauge("weir_balance_planner", "1 while this broker plans the balancer's moves.", () =>
      Number(this.#survey !== undefined),
    );
  }

  start(): void {
    const { balancer, clock } = this.#options;
    // The brokers' load is polled every `SURVEY_EVERY_MS`. Poll earlier if the balancer may start its next round of moves before that.
    const getPauseMs = (): number => {
      const leftMs = Math.ceil(balancer.notBeforeMs - clock.monotonicMs());
      return leftMs > 0 ? Math.min(leftMs, SURVEY_EVERY_MS) : SURVEY_EVERY_MS;
    };
    this.#tasks.nowAndEvery(getPauseMs, () => this.#tick());
  }

  /** Asks the broker that plans partition moves for the balancer's report. Rejects with the error code "planner-unreachable". */
  async describe(question: BalanceRequest, deadlineMs: number): Promise<BalanceReport<StreamId>> {
    const { metadata, peers, brokers, nodeId } = this.#options;
    const plannerId = findPlanner(metadata.image, peers, nodeId) ?? nodeId;
    const report = await brokers.ask(plannerId, BALANCE, question, deadlineMs);
    if (report) return report;
    throw new Trouble({
      code: "planner-unreachable",
      message: `broker ${plannerId} plans the partition moves, and does not respond`,
      retryable: true,
    });
  }

  close(): void {
    this.#tasks.close();
    this.#survey = undefined;
  }

  async #tick(): Promise<void> {
    const survey = await this.#surveyIfPlanner();
    if (survey === undefined) return;
    this.#options.balancer.check(survey.list());
    await this.#markSlow(survey.list());
    await this.#unmarkRecovered(survey.list()).catch(ignoreTrouble);
  }

  async #surveyIfPlanner(): Promise<Survey | undefined> {
    const { metadata, peers, load, balancer, nodeId } = this.#options;
    const isPlanner = !this.#tasks.isClosed && findPlanner(metadata.image, peers, nodeId) === nodeId;
    if (isPlanner && this.#survey === undefined) balancer.begin();
    this.#survey = isPlanner ? (this.#survey ?? new Survey(this.#options, load.stats)) : undefined;
    await this.#survey?.run();
    if (this.#survey !== undefined) load.note(this.#survey.stats);
    return this.#survey;
  }

  async #unmarkRecovered(surveyed: readonly Surveyed[]): Promise<void> {
    const { metadata, clock } = this.#options;
    const found = surveyed.find(({ nodeId, marks }) => marks.includes("slow") && this.#slow.hasRecovered(nodeId, clock.monotonicMs()));
    if (found === undefined) return;
    await metadata.unmark(metadata.image.getBroker(found.nodeId)!, "slow", MARK_WITHIN_MS);
    this.#slow.noteUnmarked(found.nodeId, clock.monotonicMs());
  }

  async #markSlow(surveyed: readonly Surveyed[]): Promise<void> {
    const { metadata, clock, logger } = this.#options;
    const { image } = metadata;
    const markedMs = image.brokers().map((broker) => (readMarkEnd(image, broker, "slow") ?? Number.NEGATIVE_INFINITY) - SLOW_MARK_MS);
    const healths = new Map(surveyed.map((each) => [each.nodeId, each]));
    const isEnding = (nodeId: number): boolean => {
      const broker = image.getBroker(nodeId);
      return broker !== undefined && (readMarkEnd(image, broker, "slow") ?? 0) - clock.wallMs() < RENEW_BEFORE_MS;
    };
    const mayBeMarked = ({ nodeId, isBalanced, isVolumeSlow, marks }: Surveyed): boolean =>
      isBalanced && (!marks.includes("slow") || (isVolumeSlow === true && isEnding(nodeId)));
    const found = this.#slow.observe(healths, clock.monotonicMs(), clock.wallMs() - Math.max(...markedMs));
    const slow = found.find(({ nodeId }) => mayBeMarked(healths.get(nodeId)!));
    if (slow === undefined) return;
    const { nodeId, times } = slow;
    try {
      if ((await metadata.mark(image.getBroker(nodeId)!, "slow", MARK_WITHIN_MS, clock.wallMs() + SLOW_MARK_MS)) !== undefined) return;
      this.#slow.noteMarked(clock.monotonicMs());
      const message = `the ${times === undefined ? "volume" : "WAL"} of broker ${nodeId} is slow; it receives no partitions, and its capacity counts half`;
      logger.warn("balance.slow-broker", message, { peer: nodeId, ...times });
    } catch (error) {
      // A failure to write the cordon is ignored, because the next poll of the brokers' load finds the slow broker again.
      if (!(error instanceof Trouble)) throw error;
    }
  }
}
