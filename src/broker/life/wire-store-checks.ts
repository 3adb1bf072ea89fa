/** Constructs the checks that monitor the object store and the clock while the broker runs. */

import { Trouble } from "../../base/trouble.ts";
import { usesZoneBuckets } from "../../config/wal-kinds.ts";
import type { OpenedCluster } from "../../controller/open-cluster-metadata.ts";
import { ClockReport } from "../../maintenance/clock-report.ts";
import { findIgnoredCondition, findLostClusterObject, findLostSlot } from "../../maintenance/fault-finders.ts";
import { StoreChecks } from "../../maintenance/store-checks.ts";
import { probeConditionalWrites } from "../../objectstore/probe-store.ts";
import { raceCreates } from "../../objectstore/race-probe.ts";
import { ScopedStore } from "../../objectstore/scoped-store.ts";
import { toCondition } from "../../protocol/causes/conditions.ts";
import { trySideStore } from "../../storage/wal/sides/wal-side.ts";
import type { ServingParts } from "../parts.ts";
import type { Service } from "../services.ts";
import { blameWalSetting } from "../start/probe-side-store.ts";
import { listOtherBuckets } from "../wal/wanted-buckets.ts";
import type { Sides } from "../wal/wire-sides.ts";

export interface StoreWatchers extends Service {
  /**
   * Returns an error if the object store has failed a safety check, for example by ignoring the condition of a conditional write. The
   * broker acknowledges no writes while this returns an error.
   */
  getDistrust(): Trouble | undefined;
}

export function wireStoreChecks(
  { config, world, store, owned, isShared }: ServingParts,
  log: OpenedCluster["log"],
  sides: Sides,
): StoreWatchers {
  const { clusterId } = log.image;
  const folder = new ScopedStore(store.unguarded, clusterId);
  /**
   * Returns the bucket that holds the WAL's replica now, unless that is the cluster's main bucket. Of the zone buckets, only the one in use
   * is checked periodically. Any other is checked before the replica moves to it.
   */
  const findSideBucket = (): string | undefined => {
    const place = owned.wal.sides?.listed.side.listing.place;
    const stores = listOtherBuckets(config);
    return usesZoneBuckets(config) ? stores.find((each) => trySideStore(place) === each) : stores[0];
  };
  const probe = async (signal: AbortSignal, races: boolean): Promise<void> => {
    await probeConditionalWrites(folder, world.random, { signal });
    if (races) await raceCreates(folder, world.random, { signal });
    const sideBucket = findSideBucket();
    if (sideBucket === undefined) return;
    await sides.probe(sideBucket, signal, races).catch((error: unknown) => {
      // Ignore outages of the WAL's bucket here. The WAL replica reports them itself, and a mirrored WAL can move to another bucket. Only
      // missing support for conditional writes is passed on.
      if (!(error instanceof Trouble)) throw error;
      if (error.code === "store-no-conditional-writes") throw blameWalSetting(error, config);
    });
  };
  const checks = new StoreChecks({
    ...world,
    finders: {
      "cluster-object": findLostClusterObject(clusterId, { ...world, store }),
      "metadata-log": findLostSlot(log, store.description),
      "conditional-writes": findIgnoredCondition(probe),
    },
    getProgress: () => owned.wal.headLsn + log.image.slot,
    countVersioned: () => Number(store.isVersioned) + sides.countVersioned(),
    // In a cluster of several brokers, even an idle broker checks the object store, because other brokers may start or run a failover at
    // any time.
    checksWhenIdle: isShared,
    onDistrust(trouble) {
      store.distrust = trouble;
      owned.storage.hold.isHeld = trouble !== undefined;
    },
  });
  const hasStoreTime = (): boolean => store.clockSkewMs !== undefined;
  const clock = new ClockReport({ ...world, hasStoreTime });
  return {
    getDistrust: () => checks.distrust,
    getWarnings() {
      const ofChecks = checks.getWarnings().map(toCondition);
      const { warning: text } = clock;
      return text === undefined ? ofChecks : [...ofChecks, { text, cause: hasStoreTime() ? "store" : undefined }];
    },
    close() {
      checks.close();
      clock.close();
    },
  };
}
