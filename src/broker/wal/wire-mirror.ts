/** Constructs what watches and replaces the remote replica (side) of a mirrored or `express:` WAL while the WAL is open. */

import type { StreamSides } from "../../cluster/replicas/stream-sides.ts";
import { BucketPreference } from "../../cluster/sides/bucket-preference.ts";
import { guardDevice } from "../../cluster/sides/device-guard.ts";
import { PeerPreference } from "../../cluster/sides/peer-preference.ts";
import { SideManager } from "../../cluster/sides/side-manager.ts";
import type { SidePreference } from "../../cluster/sides/side-preference.ts";
import { changesSides, isMirror } from "../../config/wal-kinds.ts";
import { findOwnBucket } from "../../config/zones/zone-buckets.ts";
import { isInUse } from "../../metadata/takeovers/remote-wals.ts";
import { declareExpressMetrics } from "../../storage/wal/sides/side-metrics.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import type { RegisteredParts } from "../parts.ts";
import type { Service } from "../services.ts";
import { makeOwnZoneCheck } from "./own-zone-check.ts";
import { explainNoBucket, listWantedBuckets } from "./wanted-buckets.ts";
import type { Sides } from "./wire-sides.ts";

export interface MirrorInputs extends RegisteredParts {
  readonly buckets: Sides;
  readonly peerSides: StreamSides;
  readonly wal: Wal;
  readonly isYielding: () => boolean;
}

/** Undefined: the WAL never changes sides. Close it after the WAL, whose last commits may need another side. */
export function wireMirror(inputs: MirrorInputs): Service | undefined {
  const { config, world, metadata, buckets, peerSides, hangs, wal } = inputs;
  const { sides, walId } = wal;
  if (sides === undefined || !changesSides(config)) return undefined;
  const guard = isMirror(config)
    ? guardDevice({ ...world, getHangMs: () => hangs.hangMs, onHung: (trouble) => sides.fail(trouble) })
    : undefined;
  const preference = makePreference(inputs);
  if (config.walRemote?.kind === "express")
    declareExpressMetrics(world.metrics, () => preference.isPreferred(sides.listed.side.listing.place));
  const manager = new SideManager({
    ...world,
    sides,
    preference,
    makeSide: (listing) => (listing.place.kind === "peer" ? peerSides.open(listing) : buckets.makeSide(listing)),
    setSide: (listing) => metadata.setSide(listing),
    isYielding: inputs.isYielding,
    isRetired: () => !isInUse(metadata.image.getRemoteWal(walId)),
  });
  return {
    getWarnings: () => (manager.warning === undefined ? [] : [manager.warning]),
    close() {
      guard?.close();
      manager.close();
    },
  };
}

function makePreference({ config, world, metadata, peers, buckets }: MirrorInputs): SidePreference {
  const { walRemote, nodeId, rack } = config;
  if (walRemote?.kind === "express" && rack !== undefined && findOwnBucket(config) === undefined) {
    const message = `zone.buckets has no bucket for broker.rack=${rack}; if that zone has another name there, the WAL may not survive the zone's loss`;
    world.logger.warn("config.warning", message, { key: "zone.buckets" });
  }
  if (walRemote?.kind !== "peer") {
    const checks = { ...makeOwnZoneCheck(config, world), probe: buckets.probe };
    return new BucketPreference({ ...world, ...checks, buckets: listWantedBuckets(config), whyNone: explainNoBucket(config) });
  }
  if (rack === undefined) {
    const message = "broker.rack is not set, so the WAL's replica may be in the same zone as this broker; set it to the name of the zone";
    world.logger.warn("config.warning", message, { key: "broker.rack" });
  }
  return new PeerPreference({ metadata, peers, nodeId, clock: world.clock });
}
