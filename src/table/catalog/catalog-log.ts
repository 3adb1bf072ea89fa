/** What the built-in Iceberg catalog needs from the metadata log. */
import { Trouble } from "../../base/trouble.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { MetadataMap } from "../../metadata/maps/metadata-map.ts";

export type CatalogLog = Pick<ClusterMetadata, "image" | "readOn" | "alterConfigs">;

const CHANGE_DEADLINE_MS = 30_000;

/**
 * False: the entry is no longer as in the image at the call, and nothing was changed. Either way, the image then has the outcome. After a
 * rejection the change may have happened or may still happen.
 */
export async function swapEntry<Value>(log: CatalogLog, table: MetadataMap<string, Value>, key: string, value: Value | undefined) {
  const [outcome] = await log.alterConfigs([table.change(log.image, key, [[key, value]])], CHANGE_DEADLINE_MS);
  return outcome === "done";
}

/** Afterwards the image has all that was certain at the call. */
export async function readToEnd(log: CatalogLog): Promise<void> {
  if ((await log.readOn()) !== false) return;
  throw unavailable("the metadata log cannot be read, so it is not known whether the table exists");
}

export function unavailable(message: string): Trouble {
  return new Trouble({ code: "table-catalog-unavailable", message, retryable: true });
}
