/**
 * The controller mutation quota (KIP-599) for one request, which limits the partitions that a client creates and deletes. A client that is
 * not above its quota may begin an operation of any size. Afterwards it waits until its rate is below the quota.
 */
import type { Clock } from "../base/clock.ts";
import type { RateMeter } from "../base/rates/rate-meter.ts";

export interface MutationQuota {
  /** Counts the partitions of one topic. Returns false if the client is above its quota, and then nothing may be done for this topic. */
  tryCount(partitions: number): boolean;
  /** Returns the throttle time for the response, in ms. It also stops reading from the client's connection for that time. */
  throttle(): number;
}

export const NO_MUTATION_QUOTA: MutationQuota = { tryCount: () => true, throttle: () => 0 };

export interface MutationQuotaOptions {
  readonly clock: Clock;
  readonly meter: RateMeter;
  /** The allowed number of created or deleted partitions a second, averaged over `windowS` seconds. */
  readonly rate: number;
  readonly windowS: number;
  readonly isStrict: boolean;
  readonly throttle: (delayMs: number) => number;
}

export function meterMutations({ clock, meter, rate, windowS, isStrict, throttle }: MutationQuotaOptions): MutationQuota {
  let isAbove = false;
  return {
    tryCount(partitions) {
      const nowMs = clock.monotonicMs();
      const room = meter.getRoom(nowMs, rate, windowS);
      if (isStrict && room < 0) {
        isAbove = true;
        return false;
      }
      meter.count(nowMs, partitions);
      // A non-strict quota rejects no operation, but throttles a client that has exceeded it. A strict quota, as in Kafka, throttles a
      // client only after rejecting one of its operations.
      if (!isStrict && room < partitions) isAbove = true;
      return true;
    },
    throttle() {
      const room = meter.getRoom(clock.monotonicMs(), rate, windowS);
      return isAbove && room < 0 ? throttle((-room / rate) * 1000) : 0;
    },
  };
}
