/**
 * Keeps a WAL with `express:` out of its own zone when `zone.buckets` lists a bucket under the wrong name. Zone names differ between AWS
 * accounts, so the zone id in a bucket's name is compared with that of the machine. If that cannot be read, the bucket that is listed for
 * this broker's rack says which id it has.
 */
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { findSideStore } from "../../config/storage-urls.ts";
import { findOwnBucket } from "../../config/zones/zone-buckets.ts";
import type { World } from "../world.ts";

type ZoneConfig = Pick<Config, "walRemote" | "zoneBuckets" | "rack" | "objectStore">;
type ZoneWorld = Pick<World, "findCloud" | "logger">;

const ATTEMPTS = 3;
const REMEDY = "`aws ec2 describe-availability-zones` lists the zone ids of this account";

/** The result answers why a bucket must not be used. The cloud is asked only if a bucket's name has a zone id. */
export function makeOwnZoneCheck(config: ZoneConfig, world: ZoneWorld): (store: string) => Promise<string | undefined> {
  const getZoneId = (store: string): string | undefined => findSideStore(store, config.objectStore).zoneId;
  const reported = new Set<string>();
  let reading: Promise<string | undefined> | undefined;
  return async (store) => {
    const zoneId = config.walRemote?.kind === "express" ? getZoneId(store) : undefined;
    if (zoneId === undefined) return undefined;
    reading ??= readZoneId(world);
    const own = findOwnBucket(config);
    if (zoneId !== ((await reading) ?? (own && getZoneId(own.store)))) return undefined;
    const obstacle = `is in this machine's own zone ${zoneId}, and would be lost with it`;
    const message = `${findSideStore(store, config.objectStore).name} ${obstacle}, so the WAL does not use it; correct zone.buckets`;
    if (!reported.has(store)) world.logger.warn("config.warning", `${message}; ${REMEDY}`, { key: "zone.buckets" });
    reported.add(store);
    return obstacle;
  };
}

async function readZoneId({ findCloud, logger }: ZoneWorld): Promise<string | undefined> {
  const read = findCloud()?.readZoneId;
  if (read === undefined) return undefined;
  for (let attempt = 1; ; attempt++) {
    const zoneId = await read().catch(keepTrouble);
    if (!(zoneId instanceof Trouble)) return zoneId;
    if (attempt < ATTEMPTS) continue;
    const message = `the id of this machine's zone cannot be read, so the WAL's bucket may be in the same zone: ${zoneId.message}`;
    logger.warn("config.warning", `${message}; compare zone.buckets with your zones; ${REMEDY}`, { key: "zone.buckets" });
    return undefined;
  }
}
