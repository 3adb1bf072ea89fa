/** Migrates a cluster of an old format, before this process writes anything else to its metadata log. */

import type { OpenedCluster } from "../../controller/open-cluster-metadata.ts";
import { needsMigration } from "../../metadata/cluster-format.ts";
import type { World } from "../world.ts";
import type { StartRetry } from "./start-retry.ts";

export async function migrateCluster({ world, cluster }: { world: World; cluster: OpenedCluster }, retry: StartRetry): Promise<void> {
  const { image } = cluster;
  if (!needsMigration(image)) return;
  const fromLevel = image.formatLevel;
  await retry.run("migrating the cluster", () => cluster.submit({ kind: "migrate" }));
  world.logger.info("cluster.migrated", "the cluster's format is raised", { fromLevel, level: cluster.image.formatLevel });
}
