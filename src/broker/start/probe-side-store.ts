/**
 * Checks at startup that the WAL's buckets support conditional writes. It applies to `wal=s3://` and `express:`. A failover fences a broker
 * by creating the WAL object that the broker would write next. Without conditional writes, the broker could overwrite that object and
 * continue.
 */

import { Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { changesSides, usesZoneBuckets } from "../../config/wal-kinds.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { probeAndRace } from "../../objectstore/race-probe.ts";
import { withFolder } from "../../objectstore/scoped-store.ts";
import { listOtherBuckets } from "../wal/wanted-buckets.ts";
import type { World } from "../world.ts";
import type { StartRetry } from "./start-retry.ts";

const CHANGING_DEADLINE_MS = 3_000;

/**
 * Checks that the WAL's buckets support conditional writes, and rejects if they do not. An unavailable bucket is ignored if the WAL can
 * switch replicas, because the WAL can then use the cluster's bucket instead.
 */
export async function probeSideStore(config: Config, world: World, clusterId: string, retry: StartRetry): Promise<void> {
  const probeFolder = async (scoped: ObjectStore): Promise<void> => {
    try {
      if (changesSides(config)) await probeAndRace(scoped, world.random, { deadlineMs: CHANGING_DEADLINE_MS });
      else await retry.run("probing the WAL's bucket", () => probeAndRace(scoped, world.random));
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      if (!changesSides(config) || !error.retryable) throw blameWalSetting(error, config);
    }
  };
  const probe = async (place: string): Promise<void> => withFolder(await world.openSideStore(place), clusterId, probeFolder);
  const failure = (await Promise.allSettled(listOtherBuckets(config).map(probe))).find((result) => result.status === "rejected");
  if (failure !== undefined) throw failure.reason;
}

/**
 * Rewrites an object store error so that it names the setting `wal` or `zone.buckets`. Store errors always name `object.store`, which is
 * the wrong setting for a WAL's bucket.
 */
export function blameWalSetting(trouble: Trouble, config: Pick<Config, "walRemote" | "zoneBuckets">): Trouble {
  const { code, retryable, exitCode } = trouble;
  const rename = (text: string): string => text.replaceAll("object.store", usesZoneBuckets(config) ? "zone.buckets" : "wal");
  return new Trouble({ code, message: rename(trouble.message), remedy: rename(trouble.remedy ?? ""), retryable, exitCode, cause: trouble });
}
