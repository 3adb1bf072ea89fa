/** The configs of a share group that the leaders of its partitions use. */
import { getEffectiveGroupSetting } from "../config/checks/setting-errors.ts";
import type { Config } from "../config/config.ts";
import type { WindowRules } from "./window.ts";

export interface ShareSettings extends WindowRules {
  readonly lockMs: number;
  readonly isReadCommitted: boolean;
  readonly mayRenew: boolean;
  /** The value of `share.auto.offset.reset`. A number is the duration of `by_duration` in milliseconds. */
  readonly reset: "earliest" | "latest" | number;
}

const DURATION = /^by_duration:p(?:(\d+)d)?(?:t(?:(\d+)h)?(?:(\d+)m)?(?:([\d.]+)s)?)?$/;

/**
 * Reads a share group's settings, with the broker's configs as defaults. `own` has the configs that are set for the group itself. They were
 * validated when they were set.
 */
export function readShareSettings(config: Config, own: ReadonlyMap<string, string>): ShareSettings {
  const get = (name: string): string => getEffectiveGroupSetting(config, own, name).toLowerCase();
  return {
    maxLocks: Number(get("share.partition.max.record.locks")),
    deliveryLimit: Number(get("share.delivery.count.limit")),
    isDelayed: get("weir.delayed.delivery") === "true",
    lockMs: Number(get("share.record.lock.duration.ms")),
    isReadCommitted: get("share.isolation.level") === "read_committed",
    mayRenew: get("share.renew.acknowledge.enable") === "true",
    reset: parseReset(get("share.auto.offset.reset")),
  };
}

function parseReset(text: string): ShareSettings["reset"] {
  const match = DURATION.exec(text);
  if (match === null) return text === "earliest" ? text : "latest";
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = match.slice(1).map((part) => Number(part ?? 0));
  return Math.round((((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1000);
}
