/** Samples this broker's load, exports it as metrics, and reports it to the balancer. */
import type { Clock } from "../../base/clock.ts";
import { runSteps, type Steps } from "../../base/work/steps.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { AnyBroker } from "./any-broker.ts";
import type { ClusterLoad } from "./cluster-load.ts";
import type { HealthWatch } from "./health-watch.ts";
import { INFLOW, type LoadReport, SURVEY, WORK } from "./load-report.ts";
import type { OverheadMeter } from "./overhead-meter.ts";
import type { ProducerMeter } from "./producer-meter.ts";
import type { WorkMeter } from "./work-meter.ts";

export interface LoadReporterOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly brokers: Pick<AnyBroker, "handle">;
  readonly meter: WorkMeter;
  readonly overhead: OverheadMeter;
  readonly producers: ProducerMeter;
  readonly watch: HealthWatch;
  readonly load: Pick<ClusterLoad, "note">;
  /** Returns true while some partitions that were recovered from the WAL are not open yet. */
  readonly isRecovering: () => boolean;
  readonly describeMoves: () => Pick<LoadReport, "isBalanced" | "share" | "isMoving" | "doubt">;
  readonly clock: Clock;
  readonly metrics: Metrics;
}

export const LOAD_WORK = "sampling load";

/**
 * A broker reports no load while it is still opening recovered partitions, but only for this long. Otherwise one partition that cannot be
 * opened would hide the broker's load for ever.
 */
const RECOVERY_LIMIT_MS = 60_000;

export class LoadReporter {
  readonly #options: LoadReporterOptions;
  #work = 0;
  #relayedWork = 0;

  constructor(options: LoadReporterOptions) {
    const { metadata, brokers, meter, overhead, watch, load, isRecovering, describeMoves, clock, metrics } = options;
    this.#options = options;
    const recoveryEndMs = clock.monotonicMs() + RECOVERY_LIMIT_MS;
    brokers.handle(SURVEY, async (_from, stats) => {
      load.note(stats);
      if (clock.monotonicMs() < recoveryEndMs && isRecovering()) return null;
      const { health } = watch;
      const state = { slot: metadata.image.slot, ...health, ...describeMoves(), overhead: overhead.share };
      return { ...(await runSteps(clock, LOAD_WORK, meter.sumTotals(health.capacity))), ...state };
    });
    brokers.handle(WORK, async () => runSteps(clock, LOAD_WORK, meter.listBusiest()));
    brokers.handle(INFLOW, async () => options.producers.listBusiest());
    const getCapacity = (): number => watch.health.capacity;
    metrics.observedGauge("weir_broker_work_bytes_per_second", "Load (work) of this broker's partitions, over 10 s.", () => this.#work);
    const relayedHelp =
      "Load (work) of this broker as a zone proxy (relay), over 10 s. It counts for autoscalers, and not for the balancer.";
    metrics.observedGauge("weir_broker_relayed_work_bytes_per_second", relayedHelp, () => this.#relayedWork);
    metrics.observedGauge("weir_broker_capacity_bytes_per_second", "broker.capacity, or less while this broker is saturated.", getCapacity);
    metrics.observedGauge("weir_broker_use", "Load of this broker divided by its capacity.", () => this.#work / getCapacity());
    const overheadHelp =
      "Estimated share of the event loop that requests without records have taken throughout the last minute. Up to 0.1 counts as 0. Absent if the busy share is unknown.";
    metrics.observedSeries("weir_broker_overhead_ratio", overheadHelp, [], () =>
      overhead.share === undefined ? [] : [{ labels: {}, value: overhead.share }],
    );
    const help = "1 while this broker's capacity is lowered, because its event loop, network, volume or WAL could not keep up.";
    metrics.observedGauge("weir_broker_saturated", help, () => Number(watch.health.isSaturated));
  }

  sample(): void | Promise<void> {
    return runSteps(this.#options.clock, LOAD_WORK, this.#sample());
  }

  *#sample(): Steps<void> {
    const { meter, overhead, producers, watch } = this.#options;
    yield* meter.sample();
    overhead.sample();
    producers.sample();
    const { work, relayedWork = 0 } = yield* meter.sumTotals(watch.health.capacity);
    this.#work = work.short;
    this.#relayedWork = relayedWork;
    // The sample includes the traffic that this broker relays to other zones. An overloaded broker estimates its real capacity from these
    // samples, and the estimate would otherwise be too low.
    watch.sample(work.short + relayedWork);
  }
}
