/** `weir doctor`: whether this broker's settings are compatible with the cluster whose metadata log is in the bucket. */

import { confirmAskedId, getAskedId } from "../../broker/start/asked-id-check.ts";
import { describeEffect, listFormatEffects } from "../../broker/start/format-effects.ts";
import { acceptsEffects, EFFECTS_REMEDY, listOldBrokers } from "../../broker/start/migration.ts";
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { usesPeers } from "../../config/wal-kinds.ts";
import { listServing } from "../../metadata/broker-status.ts";
import { needsMigration, SERVED_FORMAT } from "../../metadata/cluster-format.ts";
import type { BrokerView } from "../../metadata/cluster-metadata.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { findClusterId } from "../../metadata/log/cluster-id.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { type Check, failed, failedBy, ok, warning } from "./doctor-rows.ts";

/** Says whether the next start migrates the cluster, and what follows from that. `image` is undefined if there is no cluster yet. */
export function checkMigration(config: Config, image: ClusterImage | undefined): readonly Check[] {
  if (image === undefined || !needsMigration(image)) return [];
  const check = "cluster format";
  const detail = `the next start migrates the cluster from format ${image.formatLevel} to ${SERVED_FORMAT}, and there is no way back to a release before 0.7.0`;
  const rows = [warning(check, detail, "if you may want to go back, make a backup or a copy of the bucket and the WALs first")];
  const oldIds = listOldBrokers(image).map(({ nodeId }) => nodeId);
  if (oldIds.length > 0) {
    const old = `brokers of a release before 0.7.0 have not recorded a stop: ${oldIds.join(", ")}`;
    rows.push(warning(check, old, "stop all brokers before you start one with this release"));
  }
  for (const effect of listFormatEffects(image, config, config.nodeId)) {
    const described = describeEffect(effect, effect.items.length);
    rows.push(acceptsEffects(config) ? ok(check, `accepted: ${described}`) : failed(check, described, EFFECTS_REMEDY));
  }
  return rows;
}

/** Returns whether relaying of records between zones is turned on for this broker or for the cluster. */
export function asksForRelaying(config: Pick<Config, "get">, image: ClusterImage | undefined): boolean {
  const byDefault = image?.getConfigs(ConfigResourceType.BROKER, "").get("zone.relay") ?? config.get("zone.relay");
  return byDefault.trim() !== "none";
}

/**
 * Checks that `broker.rack` lets this broker replicate its WAL to a broker in another zone. The check applies if the setting `wal` uses
 * `auto:` or `peer:`. `doctor-zones.ts` checks whether the rack matches the setting `zone.buckets`.
 */
export function checkRack(
  { walRemote, rack }: Pick<Config, "walRemote" | "rack">,
  image: { brokers(): Iterable<BrokerView> } | undefined,
  ownNodeId: number | undefined,
): readonly Check[] {
  if (!usesPeers({ walRemote })) return [];
  const check = "broker.rack";
  if (rack === undefined)
    return [warning(check, "not set, so the WAL replica may be in this zone", "set broker.rack to the name of the zone")];
  const others = image === undefined ? [] : listServing(image).filter(({ nodeId }) => nodeId !== ownNodeId);
  const holders = others.filter((broker) => broker.rack !== rack).map(({ nodeId }) => nodeId);
  if (holders.length > 0) return [ok(check, `${rack}; brokers in other zones: ${holders.join(", ")}`)];
  const detail = `${rack}; no broker serves in another zone, so acknowledgements wait for the cluster's bucket`;
  return [others.length === 0 ? ok(check, detail) : warning(check, detail, "start a broker in another zone, or correct broker.rack")];
}

/** Checks the setting `cluster.id` against the id that is recorded in the bucket. Returns no row if it is not set. */
export async function checkAskedId(config: Config, store: ObjectStore, world: World): Promise<readonly Check[]> {
  const [check, text] = ["cluster.id", getAskedId(config)];
  if (text === undefined) return [];
  try {
    const { clusterId } = await findClusterId({ ...world, store });
    const isConfirmed = await confirmAskedId(store, clusterId, text, world.crc32c);
    return [ok(check, isConfirmed ? "it is this cluster's" : "the bucket has none yet, and the next start records it")];
  } catch (error) {
    return [failedBy(check, error, "check object.store")];
  }
}
