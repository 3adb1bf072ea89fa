/**
 * Decides when this broker keeps a standby, a child process that is ready to recover the WAL of a failed broker. The two brokers of a
 * machine that come first for a takeover keep one, so one exists whichever broker ends. The recovering broker of a remote side has the
 * suspect's wait in which to start one.
 */
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import type { Evacuators } from "../../machine/evacuator-process.ts";
import type { Fencer } from "../../machine/fencer.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import { listOthers } from "./failure-detector.ts";

export interface StandbyManagerOptions {
  readonly metadata: Pick<BrokerMetadata, "image">;
  readonly fencer: Pick<Fencer, "canReach">;
  readonly evacuators: Pick<Evacuators, "standBy">;
  readonly nodeId: number;
  /** `takeover.standby.enable` */
  readonly hasStandby: boolean;
  readonly clock: Pick<Clock, "monotonicMs">;
}

const STANDBY_BROKERS = 2;
/** After a start or a takeover, clients need the processor more than the next standby does. */
const STANDBY_AFTER_MS = 2_000;

export class StandbyManager {
  readonly #options: StandbyManagerOptions;
  #notBeforeMs = 0;

  constructor(options: StandbyManagerOptions) {
    this.#options = options;
    this.postpone();
  }

  postpone(): void {
    this.#notBeforeMs = this.#options.clock.monotonicMs() + STANDBY_AFTER_MS;
  }

  /** Starts the standby, tells it of the newest slot, or dismisses it. `isImminent`: this broker is about to take over a suspect. */
  update(isImminent: boolean): void {
    const { metadata, fencer, evacuators, nodeId, hasStandby, clock } = this.#options;
    const { image } = metadata;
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
}
