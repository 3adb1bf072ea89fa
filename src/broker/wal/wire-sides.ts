/**
 * Constructs the remote replicas (sides) of this broker's WAL that are stored in buckets. The first replica is created after the broker has
 * registered, and before it opens the WAL.
 */

import { assert } from "../../base/assert.ts";
import type { Lease } from "../../cluster/lease.ts";
import type { Config } from "../../config/config.ts";
import { changesSides, usesZoneBuckets } from "../../config/wal-kinds.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { probeConditionalWrites } from "../../objectstore/probe-store.ts";
import { raceCreates } from "../../objectstore/race-probe.ts";
import { ScopedStore } from "../../objectstore/scoped-store.ts";
import { isAnswering } from "../../peer/peer-network.ts";
import { BucketSide } from "../../storage/wal/sides/bucket-side.ts";
import { CLUSTER_STORE, type SideListing, type WalSide } from "../../storage/wal/sides/wal-side.ts";
import type { RegisteredParts } from "../parts.ts";
import { chooseTiming, listWantedBuckets } from "./wanted-buckets.ts";

/**
 * If the metadata log has not been read for this long, this broker considers that it may have been failed over. In a cluster of several
 * brokers, the log is normally read four times a second. A failover begins about 2.5 s after a broker has fallen silent.
 */
const DOUBT_AFTER_MS = 2_000;

export interface Sides {
  /** The WAL's first remote replica, or undefined if the WAL has only its device. */
  readonly first: WalSide | undefined;
  /**
   * Creates a remote replica for this broker's WAL. It is stored in the cluster's bucket, or in a bucket that the setting `wal` or
   * `zone.buckets` names.
   */
  makeSide(listing: SideListing): WalSide;
  /**
   * Probes that a bucket for WAL replicas supports conditional writes. With `races` it also tests simultaneous ones. Rejects with a
   * Trouble, or with the reason of `signal`.
   */
  probe(store: string, signal: AbortSignal, races?: boolean): Promise<void>;
  /** Counts the buckets for WAL replicas that have versioning enabled, which shows in their responses to writes. */
  countVersioned(): number;
  /** Call this only after the WAL is closed. */
  close(): Promise<void>;
}

/**
 * Chooses the WAL's first remote replica, which is recorded in the broker's registration. If the WAL can change its replica later, the
 * first one is always in the cluster's bucket. At that point no other broker stores a replica for it yet, and any other bucket may be down.
 */
export function chooseFirstSide(config: Config): SideListing | undefined {
  const { walRemote } = config;
  const store = walRemote?.kind === "bucket" && !changesSides(config) ? walRemote.store : CLUSTER_STORE;
  return walRemote && { number: 1, place: { kind: "bucket", store } };
}

export async function wireSides({ config, world, metadata, peers, work }: RegisteredParts, lease: Lease | undefined): Promise<Sides> {
  const first = chooseFirstSide(config);
  const stores = new Map<string, ObjectStore>();
  if (first?.place.kind === "bucket") {
    const places = new Set([first.place.store, ...listWantedBuckets(config).map(({ store }) => store)]);
    for (const place of places) stores.set(place, work.watch(await world.openSideStore(place)));
  }
  const getFolder = (place: string): ObjectStore => {
    const store = stores.get(place);
    assert(store !== undefined, "a side is in a bucket that this broker was not configured with");
    return new ScopedStore(store, metadata.image.clusterId);
  };
  const missesPeer = (): boolean =>
    metadata.image
      .brokers()
      .some((other) => other.nodeId !== config.nodeId && isRunning(other) && !isAnswering(peers.getState(other.nodeId)));
  // This broker suspects that it has been failed over only if two things hold: it has not read the metadata log for too long, and another
  // broker is not answering. The first alone just means a slow bucket. Brokers that still receive this broker's pings would not fail it
  // over before its lease has expired.
  const mayBeTakenOver = (): boolean => lease !== undefined && lease.unreadMs > DOUBT_AFTER_MS && missesPeer();
  const makeSide = (listing: SideListing): WalSide => {
    assert(listing.place.kind === "bucket", "a peer side is made by its own factory");
    return new BucketSide({
      ...world,
      store: getFolder(listing.place.store),
      walId: metadata.wal.walId,
      listing,
      ...chooseTiming(config, listing.place.store),
      isReplaceable: changesSides(config),
      confirmByLog: () => metadata.confirmEpoch(),
      hasLease: () => lease?.isHeld ?? true,
      ...(usesZoneBuckets(config) ? { mayBeTakenOver } : {}),
    });
  };
  return {
    first: first && makeSide(first),
    makeSide,
    async probe(store, signal, races = false) {
      await probeConditionalWrites(getFolder(store), world.random, { signal });
      if (races) await raceCreates(getFolder(store), world.random, { signal });
    },
    countVersioned: () => [...stores.values()].filter(({ isVersioned }) => isVersioned).length,
    close: async () => void (await Promise.all([...stores.values()].map((store) => store.close()))),
  };
}
