/**
 * Refuses to start a broker whose `cluster.id` differs from the cluster's. The check runs before the broker registers, because its
 * registration could fence a broker of that cluster.
 */

import type { Crc32c } from "../../base/crc32c.ts";
import type { Config } from "../../config/config.ts";
import type { OpenedCluster } from "../../controller/open-cluster-metadata.ts";
import type { BrokerView } from "../../metadata/cluster-metadata.ts";
import { otherIdTrouble, recordAskedId, tryReadAskedId } from "../../metadata/log/asked-id.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { ScopedStore } from "../../objectstore/scoped-store.ts";
import { getPeerHost } from "../../peer/open-peers.ts";
import type { WalHeader } from "../../storage/wal/wal-format.ts";
import type { World } from "../world.ts";

/** Returns the `cluster.id` setting, or undefined if it is absent or empty. */
export function getAskedId(config: Pick<Config, "get" | "isSet">): string | undefined {
  return (config.isSet("cluster.id") && config.get("cluster.id").trim()) || undefined;
}

/**
 * Compares the configured `cluster.id` (`text`) with the id in the bucket, and writes nothing. `store` is the whole configured prefix, not
 * the cluster's folder in it. Returns false if the bucket has no id to compare with. Rejects with Trouble "cluster-id-mismatch", or with
 * the store's error.
 */
export async function confirmAskedId(store: ObjectStore, clusterId: string, text: string, crc32c: Crc32c): Promise<boolean> {
  if (text === clusterId) return true;
  const recorded = await tryReadAskedId(new ScopedStore(store, clusterId), crc32c);
  if (recorded !== undefined && recorded.text !== text) throw otherIdTrouble(store, clusterId, recorded, text);
  return recorded !== undefined;
}

/**
 * Checks the `cluster.id` setting against the id in the bucket, and stores it there if the bucket has none. Rejects with Trouble
 * "cluster-id-mismatch", or with the store's error.
 */
export async function checkAskedId(config: Config, world: World, cluster: OpenedCluster, header: WalHeader): Promise<void> {
  const { clusterStore, image } = cluster;
  const text = getAskedId(config);
  if (text === undefined || text === image.clusterId) return;
  const recorded = await recordAskedId(clusterStore, { text, isFromFounding: image.slot === 0 }, world.crc32c);
  if (recorded.text === text) return;
  const trouble = otherIdTrouble(clusterStore, image.clusterId, recorded, text);
  if (recorded.isFromFounding || !hasRunHere(config, cluster, header)) throw trouble;
  const message = `${trouble.message}. This broker starts only because it has been a member before`;
  world.logger.warn("config.warning", message, { key: "cluster.id" });
}

/**
 * Returns whether this broker has been a member of the cluster before. Normally its WAL's header shows that. If its WAL is only in memory
 * or in a bucket, its advertised address is compared with those of the registered brokers. A broker that has stopped cleanly is registered
 * without listeners, so in that case the host of `peer.listener` is compared.
 */
function hasRunHere(config: Config, { image }: OpenedCluster, { claimedBy }: WalHeader): boolean {
  const isHere = (broker: BrokerView): boolean =>
    broker.listeners.length === 0
      ? image.getMember(broker.nodeId)?.peerHost === getPeerHost(config)
      : broker.listeners.some(({ host, port }) => config.advertisedListeners.some((own) => host === own.host && port === own.port));
  return claimedBy !== undefined || image.brokers().some(isHere);
}
