/**
 * Decides when this broker keeps a standby, a child process that is ready to recover the WAL of a failed broker.
 *
 * Of the brokers on one machine, the two with the lowest node ids each keep a standby. So a standby survives the failure of any one broker.
 * A failover from a remote WAL replica needs no permanent standby. Its recovery process is started while the cluster still waits for the
 * suspected broker to respond.
 */
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { Evacuators } from "../../machine/evacuator-process.ts";
import type { Fencer } from "../../machine/fencer.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { listOthers } from "./failure-detector.ts";

export interface StandbyManagerOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly fencer: Pick<Fencer, "canReach">;
  readonly evacuators: Pick<Evacuators, "standBy" | "isStandbyFailing">;
  readonly nodeId: number;
  /**
   * Whether this broker may keep an idle child process running, ready to recover the WAL of another broker that fails. The value comes from
   * `takeover.standby.enable`.
   */
  readonly hasStandby: boolean;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

const STANDBY_BROKERS = 2;
/**
 * The delay before the standby is started, after the broker's start or after a failover. At those times, the CPU is needed more for serving
 * clients. The standby is an idle child process that is kept ready to run a failover.
 */
const STANDBY_AFTER_MS = 2_000;
const FAILING = "the standby process for takeovers keeps failing, so a takeover by this broker may be slower or fail";

export class StandbyManager {
  readonly #options: StandbyManagerOptions;
  #notBeforeMs = 0;
  #isFailing = false;

  constructor(options: StandbyManagerOptions) {
    this.#options = options;
    this.postpone();
    const help = "1 while the standby process for takeovers keeps failing.";
    options.metrics.observedGauge("weir_takeover_standby_failing", help, () => Number(this.#isFailing));
  }

  /**
   * A broker keeps an idle child process ready to run failovers. Returns a warning if that process keeps failing. The /readyz endpoint and
   * the command `weir cluster` show the warning.
   */
  getWarnings(): readonly string[] {
    return this.#isFailing ? [FAILING] : [];
  }

  postpone(): void {
    this.#notBeforeMs = this.#options.clock.monotonicMs() + STANDBY_AFTER_MS;
  }

  /**
   * Starts or stops the standby, a child process that is kept ready for failovers, and tells it of the newest metadata log entry.
   * `isImminent` means that this broker is about to run a failover, and so needs the process now.
   */
  update(isImminent: boolean): void {
    const { metadata, fencer, evacuators, nodeId, hasStandby, clock } = this.#options;
    const { image } = metadata;
    this.#reportFailures();
    if (isImminent) {
      evacuators.standBy(image.slot);
      return;
    }
    const reachable = listOthers(image, nodeId).filter((other) => {
      const member = image.getMember(other.nodeId);
      return member !== undefined && isRunning(other) && fencer.canReach(member);
    });
    const rank = reachable.filter((other) => other.nodeId < nodeId).length;
    if (!hasStandby || reachable.length === 0 || rank >= STANDBY_BROKERS) evacuators.standBy(undefined);
    else if (clock.monotonicMs() >= this.#notBeforeMs) evacuators.standBy(image.slot);
  }

  #reportFailures(): void {
    const { evacuators, logger } = this.#options;
    if (this.#isFailing === (evacuators.isStandbyFailing === true)) return;
    this.#isFailing = !this.#isFailing;
    if (this.#isFailing)
      logger.warn("takeover.standby-failing", `${FAILING}; check its errors above, and the limits of memory and processes`);
    else logger.info("takeover.standby-recovered", "the standby process for takeovers runs again, or is no longer needed");
  }
}
