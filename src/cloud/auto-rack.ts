/**
 * Implements `broker.rack=auto`, which sets the rack to this machine's zone. The zone is read once, before anything else uses the settings.
 * Child processes inherit the result, so with `brokers=N` only the supervisor asks the cloud. The zone is never guessed, because a wrong
 * rack could put both replicas of a WAL into one zone.
 */
import type { Clock } from "../base/clock.ts";
import { keepTrouble, mistake, Trouble } from "../base/trouble.ts";
import type { Config } from "../config/config.ts";
import type { Cloud } from "./cloud.ts";

export const AUTO_RACK = "auto";

export interface FoundRack {
  /** This is undefined if the broker has no rack. */
  readonly rack: string | undefined;
  readonly warning?: string;
}

/** The pause between attempts. Azure asks for a second's pause after it has throttled a request. */
const PAUSE_MS = 1_000;
const ATTEMPTS = 5;
const REMEDY = "set broker.rack to the name of this machine's zone";

/** Reads this machine's zone from the cloud, with retries. Rejects with the Trouble "cloud-no-zone" if that fails. */
export async function findRack(
  config: Pick<Config, "walRemote" | "zoneBuckets">,
  cloud: Cloud | undefined,
  clock: Pick<Clock, "sleep">,
): Promise<FoundRack> {
  if (cloud?.readZone === undefined) return keepAsName(config);
  for (let attempt = 1; ; attempt++) {
    const zone = await cloud.readZone().catch(keepTrouble);
    if (zone === undefined) return { rack: undefined, warning: "this machine is in no availability zone, so the broker has no rack" };
    if (!(zone instanceof Trouble)) return { rack: zone };
    if (attempt === ATTEMPTS) {
      const message = `broker.rack=auto, but this machine's zone cannot be read: ${zone.message}`;
      throw new Trouble({ code: "cloud-no-zone", message, remedy: `${REMEDY}. Or ${zone.remedy}`, retryable: true });
    }
    await clock.sleep(PAUSE_MS);
  }
}

/**
 * Handles `broker.rack=auto` when no cloud is detected, so that the machine's zone cannot be read. Normally the rack is then literally
 * named "auto", with a warning. But if the rack decides which zone gets the WAL's replica, the broker refuses to start, because the replica
 * could end up in its own zone. It does start if the setting `zone.buckets` really has a zone named "auto".
 */
function keepAsName({ walRemote, zoneBuckets }: Pick<Config, "walRemote" | "zoneBuckets">): FoundRack {
  const choosesZone = walRemote !== undefined && walRemote.kind !== "bucket";
  if (!choosesZone || zoneBuckets.some(({ zone }) => zone === AUTO_RACK)) {
    return { rack: AUTO_RACK, warning: 'no cloud is found whose zone could be read, so the rack has the name "auto"' };
  }
  const message = "broker.rack=auto, but no cloud is found, so the WAL's replica could be in this broker's own zone";
  throw mistake("cloud-no-zone", message, `${REMEDY}, or name the cloud with \`cloud\``);
}
