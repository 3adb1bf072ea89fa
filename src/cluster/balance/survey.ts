/**
 * Polls all brokers for their load, on behalf of the partition balancer. Each request carries the cluster-wide stats that were computed
 * from the previous poll, so that every broker can export them as metrics.
 */
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { listMarks } from "../../metadata/balance/marks.ts";
import { listServing } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { AnyBroker } from "../load/any-broker.ts";
import { type ClusterStats, FRESH_MS, type LoadReport, SURVEY } from "../load/load-report.ts";
import { type ScaledBroker, Scaling } from "../load/scaling.ts";
import { spareBusyBrokers } from "./busy-brokers.ts";
import { assumeSharedLimit } from "./shared-limit.ts";
import { isStoreTroubled } from "./slow-brokers.ts";
import type { Usage } from "./usage.ts";

export interface SurveyOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly brokers: Pick<AnyBroker, "ask">;
  /**
   * The setting `scaling.window.ms`. The metric `weir_cluster_brokers_wanted` reports the highest number of brokers that was wanted within
   * this window.
   */
  readonly windowMs: number;
  readonly clock: Pick<Clock, "monotonicMs">;
}

/** A broker with the load that it has reported. */
export type Surveyed = Usage & LoadReport;

const ANSWER_WITHIN_MS = 1_000;

export class Survey {
  readonly #options: SurveyOptions;
  readonly #scaling: Scaling;
  readonly #reports = new Map<number, { readonly report: LoadReport; readonly brokerEpoch: number; readonly atMs: number }>();
  #stats: ClusterStats;

  /** `inherited` has the last cluster-wide load stats that this broker received from the previous planner of partition moves, if any. */
  constructor(options: SurveyOptions, inherited: ClusterStats | undefined) {
    this.#options = options;
    this.#scaling = new Scaling(options.windowMs, inherited?.scaling);
    this.#stats = inherited ?? { loads: [], isStoreTroubled: false };
  }

  get stats(): ClusterStats {
    return this.#stats;
  }

  async run(): Promise<void> {
    const { metadata, brokers, clock } = this.#options;
    const atMs = clock.monotonicMs();
    const ask = async ({ nodeId, brokerEpoch }: BrokerState): Promise<void> => {
      const report = await brokers.ask(nodeId, SURVEY, this.#stats, ANSWER_WITHIN_MS);
      if (report) this.#reports.set(nodeId, { report, brokerEpoch, atMs });
    };
    await Promise.all(listServing<BrokerState>(metadata.image).map(ask));
    for (const [nodeId, kept] of this.#reports) if (atMs - kept.atMs > FRESH_MS) this.#reports.delete(nodeId);
    this.#stats = this.#conclude();
  }

  /** Lists the serving brokers that have recently reported their load. A dead broker would look idle, and attract every partition move. */
  list(): readonly Surveyed[] {
    return spareBusyBrokers(assumeSharedLimit(this.#listReported()));
  }

  #listReported(): readonly Surveyed[] {
    const { image } = this.#options.metadata;
    return listServing<BrokerState>(image).flatMap((broker) => {
      const { nodeId, brokerEpoch, rack } = broker;
      const kept = this.#reports.get(nodeId);
      if (kept?.brokerEpoch !== brokerEpoch || image.getSuspicion(nodeId) !== undefined) return [];
      const marks = listMarks(image, broker);
      const capacity = kept.report.capacity / (marks.includes("slow") ? 2 : 1);
      // A broker that is cordoned as `unwritable` has a fault of its own, which says nothing about the object store. Its failing uploads
      // must not stop the moves between the other brokers.
      const excused = marks.includes("unwritable") ? { isUploadFailing: false, waitsForRoom: false, isMoving: false } : {};
      return [{ ...kept.report, ...excused, nodeId, zone: rack, marks, capacity }];
    });
  }

  #conclude(): ClusterStats {
    const { metadata, clock } = this.#options;
    const { image } = metadata;
    const surveyed = this.list();
    // The stats are incomplete if a broker with partitions has not reported its load. That does not apply to a broker that is suspected to
    // have failed, because its clients either move to other brokers or wait for it.
    const isMissing = ({ nodeId, walId }: BrokerState): boolean =>
      image.hasPartitionsOf(walId) && image.getSuspicion(nodeId) === undefined && !surveyed.some((each) => each.nodeId === nodeId);
    const isComplete = surveyed.length > 0 && !listServing<BrokerState>(image).some(isMissing);
    // A broker measures its real capacity when it reaches the limit of its network or volume. Autoscaling applies such a limit to the other
    // brokers only if at least half of all brokers have measured one. Otherwise one broker with a bad network could make autoscaling ask
    // for many times more brokers.
    const isShared = 2 * surveyed.filter(({ measuredShare }) => measuredShare !== undefined).length >= surveyed.length;
    const counted = isShared ? surveyed : this.#listReported();
    const meanCapacity = counted.reduce((sum, { capacity }) => sum + capacity, 0) / counted.length;
    const scaled = counted.map((broker) => toScaled(broker, meanCapacity));
    return {
      scaling: isComplete ? this.#scaling.update(scaled, clock.monotonicMs()) : undefined,
      loads: surveyed.map(({ nodeId, work, capacity }) => ({ nodeId, work: work.short, capacity })),
      isStoreTroubled: isStoreTroubled(surveyed),
    };
  }
}

/**
 * Converts a broker's load report into the input for autoscaling. It adds two kinds of load that belong to no partition:
 * - `relayedWork`, the traffic that the broker forwards to other zones.
 * - `overhead`, the fraction of its event loop that requests without records take. Every broker has one event loop, whatever its capacity.
 *   So an overhead of 0.3 counts as 30 % of the brokers' mean capacity.
 */
function toScaled({ work, divisibleWork, relayedWork = 0, overhead = 0, marks, ...rest }: Surveyed, meanCapacity: number): ScaledBroker {
  // `overhead` is the fraction of the event loop that requests without records take. Count it only up to the broker's unused capacity.
  // After a long overload a broker reports a lower capacity, which already includes the overhead.
  const room = Math.max(0, 1 - (work.short + relayedWork) / rest.capacity);
  const added = relayedWork + Math.min(room, overhead) * meanCapacity;
  return { ...rest, work: work.short + added, divisibleWork: divisibleWork + added, isMarked: marks.length > 0 };
}
