/**
 * Decides when the open partitions forget a producer. That happens after `producer.id.expiration.ms`, and earlier if a partition or the
 * broker has too many producers. A forgotten producer can keep writing, but a retry of its last batches would be stored twice.
 *
 * So a producer is kept for at least `RETRY_MINUTES` after its last write, unless `producer.id.expiration.ms` is shorter. Timers measure
 * that period, and it starts again when the partition is opened. Record timestamps cannot shorten it. The wall clock can shorten it only in
 * `trimLoaded`. If the broker's memory is full of producers that must be kept, Produce rejects new producers instead (decision 0072).
 */

import { forEachInSlices } from "../../base/collections/in-slices.ts";
import type { PeriodicOptions, PeriodicTasks } from "../../base/periodic.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import type { Config } from "../../config/config.ts";
import type { StateBudget } from "../../flow/state/state-budget.ts";
import { type StateOwner, UNKNOWN_OWNER } from "../../flow/state/state-owners.ts";
import type { PartitionLog } from "../partition-log.ts";
import type { PartitionMemory } from "../partition-log-options.ts";
import { MAX_PRODUCERS_PER_PARTITION } from "../producer-state.ts";
import type { StateTallies } from "../state-tallies.ts";
import { PRODUCER_ENTRY_BYTES } from "./producer-table.ts";

/**
 * The minutes for which a producer's state is kept after its last write, so that retries are recognized. It is twice the longest default
 * delivery timeout. Java's producer retries for 2 minutes, and librdkafka for 5.
 */
export const RETRY_MINUTES = 10;
const MINUTE_MS = 60_000;
/**
 * The idle times, in minutes, from which producers are forgotten when memory is short. They are tried in this order until there is room, so
 * the producers that have been idle for longest go first.
 */
const IDLE_MINUTES = [640, 320, 160, 80, 40, 20, RETRY_MINUTES];
/**
 * Idle producers are forgotten early once producer state fills this fraction of its memory limit. That leaves room, so that an application
 * that steadily creates new producers is not rejected.
 */
const CROWDED_SHARE = 7 / 8;
/** If all kinds of client state together are at their limit, this fraction is enough. Forgetting less would free little memory. */
const LARGE_SHARE = 1 / 2;
/**
 * When memory for producer state is short, only large applications lose their idle producers early. An application is spared if it uses
 * less than this fraction of what the largest one uses.
 */
const SPARED_SHARE = 1 / 4;

/**
 * Once producer state exceeds its memory limit by this factor, producers are dropped from logs as they are opened. A failover can double a
 * broker's producers. Any growth beyond that must come from checkpoints that still list producers which were already forgotten.
 */
const OVERFULL_FACTOR = 2;

/**
 * Returns the minimum time for which a producer's state is kept after its last write, so that its retries are recognized. That is 10
 * minutes, or 0 if `producer.id.expiration.ms` is not longer than that.
 */
export function getRetryMs(config: Pick<Config, "getNumber">): number {
  return config.getNumber("producer.id.expiration.ms") > RETRY_MINUTES * MINUTE_MS ? RETRY_MINUTES * MINUTE_MS : 0;
}

export interface IdleProducersOptions extends Pick<PeriodicOptions, "clock"> {
  readonly config: Pick<Config, "getNumber">;
  readonly budget: StateBudget;
  readonly tallies: StateTallies;
  readonly listOpen: () => Iterable<Pick<PartitionLog, "producerCount" | "expireProducers" | "forgetIdleProducers">>;
}

export class IdleProducers implements PartitionMemory {
  readonly budget: StateBudget;
  readonly tallies: StateTallies;
  minute = 0;
  readonly #options: IdleProducersOptions;

  constructor(options: IdleProducersOptions, tasks: PeriodicTasks) {
    this.#options = options;
    this.budget = options.budget;
    this.tallies = options.tallies;
    tasks.every(
      () => options.config.getNumber("producer.id.expiration.check.interval.ms"),
      () => this.#expire(),
    );
    tasks.every(MINUTE_MS, () => {
      this.minute += 1;
      return this.budget.items > MAX_PRODUCERS_PER_PARTITION || this.budget.isFull || this.#isCrowded() ? this.#makeRoom() : undefined;
    });
  }

  /**
   * Drops idle producers from a log that has just been opened, if the broker's producer state is far above its memory limit. That can
   * happen because an idle partition's checkpoint still lists producers that were forgotten after it was written. This is the only place
   * that judges idleness solely by the stored wall-clock time of a producer's last write.
   */
  trimLoaded(log: Pick<PartitionLog, "expireProducers">): void {
    if (this.budget.bytes > this.budget.limitBytes * OVERFULL_FACTOR)
      log.expireProducers(this.#options.clock.earliestWallMs(), RETRY_MINUTES * MINUTE_MS);
  }

  #isCrowded(): boolean {
    const { bytes, limitBytes, isFull } = this.budget;
    return bytes >= limitBytes * (isFull ? LARGE_SHARE : CROWDED_SHARE);
  }

  #expire(): Promise<void> {
    const { clock, config, listOpen } = this.#options;
    const expirationMs = config.getNumber("producer.id.expiration.ms");
    const idleMinutes = getRetryMs(config) / MINUTE_MS;
    const nowMs = clock.earliestWallMs();
    const slices = new TimeSlices(clock, "the expiry of producers");
    return forEachInSlices(slices, listOpen(), (log) => log.expireProducers(nowMs, expirationMs, idleMinutes));
  }

  async #makeRoom(): Promise<void> {
    const { clock, listOpen } = this.#options;
    const slices = new TimeSlices(clock, "the expiry of producers");
    const { bytesByOwner } = this.budget;
    const leastBytes = Math.max(...bytesByOwner) * SPARED_SHARE;
    const isLarge = bytesByOwner.map((bytes, owner) => Number(owner === UNKNOWN_OWNER || bytes >= leastBytes));
    // An application whose new producers have to wait makes room for them itself, however small it is.
    const isWaiting = bytesByOwner.map((bytes, owner) => Number(bytes > 0 && !this.budget.hasRoom(owner, PRODUCER_ENTRY_BYTES)));
    const isAnyWaiting = isWaiting.includes(1);
    for (const minutes of IDLE_MINUTES) {
      const isCrowded = this.#isCrowded();
      const isChosen = (owner: StateOwner): boolean => isWaiting[owner] === 1 || (isCrowded && isLarge[owner] === 1);
      await forEachInSlices(slices, listOpen(), (log) => {
        if (log.producerCount > MAX_PRODUCERS_PER_PARTITION) log.forgetIdleProducers(minutes, () => true);
        else if (isCrowded || isAnyWaiting) log.forgetIdleProducers(minutes, isChosen);
      });
    }
  }
}
