/** What the built-in Iceberg catalog needs from the metadata log. */
import { Trouble } from "../../base/trouble.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { MetadataMap } from "../../metadata/maps/metadata-map.ts";

export type CatalogLog = Pick<ClusterMetadata, "image" | "readOn" | "alterConfigs">;

const CHANGE_DEADLINE_MS = 30_000;

/**
 * Sets or deletes one entry of a map in the cluster metadata, by compare-and-swap. The expected old value is the one in this broker's
 * metadata image at the time of the call. Returns false, and changes nothing, if the entry has changed meanwhile. Whenever the promise
 * resolves, the image shows the entry's resulting value. If it rejects, the change may have happened or may still happen.
 */
export async function swapEntry<Value>(log: CatalogLog, table: MetadataMap<string, Value>, key: string, value: Value | undefined) {
  const [outcome] = await log.alterConfigs([table.change(log.image, key, [[key, value]])], CHANGE_DEADLINE_MS);
  return outcome === "done";
}

/** Reads the metadata log to its end. Afterwards the image has every change that was committed before the call. */
export async function readToEnd(log: CatalogLog): Promise<void> {
  if ((await log.readOn()) !== false) return;
  throw unavailable("the metadata log cannot be read, so it is not known whether the table exists");
}

export function unavailable(message: string): Trouble {
  return new Trouble({ code: "table-catalog-unavailable", message, retryable: true });
}
