/**
 * Constructs the components that monitor a WAL's remote replica, and replace it if necessary, while the WAL is open. Mirrored and
 * `express:` WALs have such a replica.
 */

import type { Lease } from "../../cluster/lease.ts";
import type { StreamSides } from "../../cluster/replicas/stream-sides.ts";
import { AutoPreference } from "../../cluster/sides/auto-preference.ts";
import { BucketPreference } from "../../cluster/sides/bucket-preference.ts";
import { guardDevice } from "../../cluster/sides/device-guard.ts";
import { PeerPreference } from "../../cluster/sides/peer-preference.ts";
import { ReplicaChoice } from "../../cluster/sides/replica-choice.ts";
import { SideManager } from "../../cluster/sides/side-manager.ts";
import type { SidePreference } from "../../cluster/sides/side-preference.ts";
import { changesSides, isMirror, usesPeers, usesZoneBuckets } from "../../config/wal-kinds.ts";
import { getZoneBucketPrices, getZonePrice } from "../../config/zones/zone-bucket-prices.ts";
import { findOwnBucket, getExpressIntervalMs, ZONE_BUCKET_TIMING } from "../../config/zones/zone-buckets.ts";
import { isInUse } from "../../metadata/takeovers/remote-wals.ts";
import type { RemoteSides } from "../../storage/wal/sides/remote-sides.ts";
import { declareExpressMetrics } from "../../storage/wal/sides/side-metrics.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import { usedBytesOf } from "../../storage/wal/wal-format.ts";
import type { RegisteredParts } from "../parts.ts";
import type { Service } from "../services.ts";
import { makeOwnZoneCheck } from "./own-zone-check.ts";
import { explainNoBucket, listWantedBuckets } from "./wanted-buckets.ts";
import type { Sides } from "./wire-sides.ts";
import { getVolumeThroughput } from "./wire-volume.ts";

/**
 * The metadata log counts as available if it was read within this time. In a cluster of several brokers, it is read four times a second.
 */
const LOG_READ_WITHIN_MS = 1_000;

export interface MirrorInputs extends RegisteredParts {
  readonly buckets: Sides;
  readonly peerSides: StreamSides;
  readonly wal: Wal;
  readonly lease: Lease | undefined;
  readonly isYielding: () => boolean;
}

export interface Mirror extends Service {
  explain(): Pick<SideManager, "reason" | "obstacle">;
}

/**
 * Constructs the service that replaces the WAL's remote replica when it fails. Returns undefined if this kind of WAL never changes its
 * replica. Close the result after the WAL, whose last writes may still need a new replica.
 */
export function wireMirror(inputs: MirrorInputs): Mirror | undefined {
  const { config, world, metadata, buckets, peerSides, hangs, wal } = inputs;
  const { sides, walId } = wal;
  if (sides === undefined || !changesSides(config)) return undefined;
  const guard = isMirror(config)
    ? guardDevice({ ...world, getHangMs: () => hangs.hangMs, onHung: (trouble) => sides.fail(trouble) })
    : undefined;
  const preference = makePreference(inputs, sides);
  if (config.walRemote?.kind === "express")
    declareExpressMetrics(world.metrics, () => preference.isPreferred(sides.listed.side.listing.place));
  const manager = new SideManager({
    ...world,
    sides,
    preference,
    makeSide: (listing) => (listing.place.kind === "peer" ? peerSides.open(listing) : buckets.makeSide(listing)),
    setSide: (listing) => metadata.setSide(listing),
    isYielding: inputs.isYielding,
    getUsedShare: () => wal.usedShare,
    isLogAvailable: () => (inputs.lease?.unreadMs ?? 0) < LOG_READ_WITHIN_MS,
    isRetired: () => !isInUse(metadata.image.getRemoteWal(walId)),
  });
  return {
    getWarnings: () => (manager.warning === undefined ? [] : [manager.warning]),
    explain: () => manager,
    beginDrain: () => manager.beginDrain(),
    close() {
      guard?.close();
      manager.close();
    },
  };
}

function makePreference(inputs: MirrorInputs, sides: RemoteSides): SidePreference {
  const { config, world, metadata, peers, buckets } = inputs;
  const { nodeId, rack } = config;
  const { clock, bandwidth, logger } = world;
  if (usesZoneBuckets(config) && rack !== undefined && findOwnBucket(config) === undefined) {
    const message = `zone.buckets has no bucket for broker.rack=${rack}; if that zone has another name there, the WAL may not survive the zone's loss`;
    logger.warn("config.warning", message, { key: "zone.buckets" });
  }
  if (usesPeers(config) && rack === undefined) {
    const message = "broker.rack is not set, so the WAL's replica may be in the same zone as this broker; set it to the name of the zone";
    logger.warn("config.warning", message, { key: "broker.rack" });
  }
  const preferBucket = (): SidePreference => {
    const checks = { ...makeOwnZoneCheck(config, world), probe: buckets.probe };
    return new BucketPreference({ ...world, ...checks, buckets: listWantedBuckets(config), whyNone: explainNoBucket(config) });
  };
  if (!usesPeers(config)) return preferBucket();
  const peer = new PeerPreference({ metadata, peers, nodeId, clock });
  if (config.walRemote?.kind === "peer") return peer;
  const windowMs = config.getNumber("wal.auto.window.ms");
  const timing = { ...ZONE_BUCKET_TIMING, intervalMs: getExpressIntervalMs(config) };
  const prices = {
    prices: getZoneBucketPrices(config),
    zonePrice: getZonePrice(config),
    getSentShare: inputs.zoneStreams.wal.getSentShare,
  };
  const choice = new ReplicaChoice({ windowMs, timing, ...prices, volumeBytesPerSecond: getVolumeThroughput(config), clock });
  sides.onWrite(({ bytes }) => choice.noteCommit(usedBytesOf(bytes)));
  const preferences = { peer, express: preferBucket() };
  const hasZoneBuckets = usesZoneBuckets(config);
  return new AutoPreference({
    preferences,
    choice,
    isNetworkFull: () => bandwidth.isFull,
    hasSlowWrites: (place) => peer.hasSlowWrites(place),
    hasZoneBuckets,
    windowMs,
    clock,
  });
}
