/**
 * Checks that a WAL with `express:` does not keep its replica in the broker's own availability zone. That could happen if the setting
 * `zone.buckets` lists a bucket under the wrong zone name. Zone names differ between AWS accounts, so the check compares the zone id in the
 * bucket's name with the machine's zone id. While the machine's zone id cannot be read, the check uses that of the bucket listed for this
 * broker's rack.
 */

import { type Backoff, longestPauseMs } from "../../base/backoff.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { findSideStore } from "../../config/storage-urls.ts";
import { usesZoneBuckets } from "../../config/wal-kinds.ts";
import { findOwnBucket } from "../../config/zones/zone-buckets.ts";
import type { World } from "../world.ts";

type ZoneConfig = Pick<Config, "walRemote" | "zoneBuckets" | "rack" | "objectStore">;
type ZoneWorld = Pick<World, "findCloud" | "logger" | "clock" | "onBug">;

export interface OwnZoneCheck {
  /** Returns why the bucket must not be used, or undefined if it may be used. */
  findObstacle(store: string): Promise<string | undefined>;
  /**
   * Returns true while the machine's zone id cannot be read. `findObstacle` then guesses the id from `broker.rack`. Calling `findObstacle`
   * again retries the read.
   */
  isProvisional(): boolean;
}

const ATTEMPTS = 3;
const RETRY: Backoff = { firstPauseMs: 5_000, maxPauseMs: 300_000 };
const REMEDY = "`aws ec2 describe-availability-zones` lists the zone ids of this account";

/**
 * Creates the check that a zone bucket is not in this machine's own zone. It asks the cloud's metadata service for the machine's zone id,
 * but only if a bucket's name contains a zone id.
 */
export function makeOwnZoneCheck(config: ZoneConfig, world: ZoneWorld): OwnZoneCheck {
  const getZoneId = (store: string): string | undefined => findSideStore(store, config.objectStore).zoneId;
  const reported = new Set<string>();
  const machine = new MachineZone(world);
  const findObstacle = async (store: string): Promise<string | undefined> => {
    const zoneId = usesZoneBuckets(config) ? getZoneId(store) : undefined;
    if (zoneId === undefined) return undefined;
    const own = findOwnBucket(config);
    if (zoneId !== ((await machine.readId()) ?? (own && getZoneId(own.store)))) return undefined;
    const obstacle = `is in this machine's own zone ${zoneId}, and would be lost with it`;
    const message = `${findSideStore(store, config.objectStore).name} ${obstacle}, so the WAL does not use it; correct zone.buckets`;
    if (!reported.has(store)) world.logger.warn("config.warning", `${message}; ${REMEDY}`, { key: "zone.buckets" });
    reported.add(store);
    return obstacle;
  };
  return { findObstacle, isProvisional: () => machine.isUnreadable };
}

class MachineZone {
  readonly #world: ZoneWorld;
  #firstRead: Promise<void> | undefined;
  #id: string | undefined;
  #failures = 0;
  #retryAtMs = Number.POSITIVE_INFINITY;

  constructor(world: ZoneWorld) {
    this.#world = world;
  }

  get isUnreadable(): boolean {
    return this.#id === undefined && this.#failures > 0;
  }

  /**
   * Returns the machine's zone id, or undefined if it is unknown. Only the first read is awaited. Retries run in the background, so that a
   * hanging cloud metadata service does not delay moving the WAL's replica to a bucket.
   */
  async readId(): Promise<string | undefined> {
    this.#firstRead ??= this.#read(ATTEMPTS);
    await this.#firstRead;
    if (this.#world.clock.monotonicMs() >= this.#retryAtMs) this.#read(1).catch(this.#world.onBug);
    return this.#id;
  }

  async #read(attempts: number): Promise<void> {
    const { findCloud, logger, clock } = this.#world;
    this.#retryAtMs = Number.POSITIVE_INFINITY;
    const found = await findCloud()?.readZoneId?.().catch(keepTrouble);
    if (!(found instanceof Trouble)) {
      this.#id = found;
      return;
    }
    if (attempts > 1) return this.#read(attempts - 1);
    this.#retryAtMs = clock.monotonicMs() + longestPauseMs(RETRY, ++this.#failures);
    if (this.#failures > 1) return;
    const message = `the id of this machine's zone cannot be read, so the WAL's bucket may be in the same zone: ${found.message}`;
    logger.warn("config.warning", `${message}; compare zone.buckets with your zones; ${REMEDY}`, { key: "zone.buckets" });
  }
}
