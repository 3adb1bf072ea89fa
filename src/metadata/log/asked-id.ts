/**
 * The object `meta/asked-id` records the `cluster.id` with which the brokers are configured. It is created once. A broker that is
 * configured with another value was meant for another cluster.
 *
 * The configured value can be any text, and does not become the cluster's real id. Many clusters have the same value, because it was copied
 * from an example. The real id must be unique, so that it tells their WALs and folders apart, even if a cluster is created again.
 *
 * | offset | bytes | field                                                        |
 * |--------|-------|--------------------------------------------------------------|
 * | 0      | 8     | magic "WEIRASKD"                                             |
 * | 8      | 4     | format version, 1                                            |
 * | 12     | 4     | CRC32C of the rest                                           |
 * | 16     | 1     | 1: the cluster was founded with it. 0: it was recorded later |
 * | 17     |       | the text, after its length as a varint                       |
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { mistake, type Trouble } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { ASKED_ID_KEY } from "./keys.ts";
import { beginChecked, openChecked, rereadIfDamaged, sealChecked, troubleOf } from "./log-batch.ts";

const MAGIC = "WEIRASKD";
const VERSION = 1;

export interface AskedId {
  readonly text: string;
  /**
   * True if the configured `cluster.id` was stored in the bucket when the cluster was created. If it was stored later, brokers may have run
   * with other values until then.
   */
  readonly isFromFounding: boolean;
}

/**
 * Reads the value of the setting `cluster.id` that is stored in the bucket, or returns undefined if there is none. `store` must be scoped
 * to the cluster's key prefix. Rejects with a Trouble.
 */
export function tryReadAskedId(store: ObjectStore, crc32c: Crc32c): Promise<AskedId | undefined> {
  return rereadIfDamaged(async () => {
    const bytes = await store.get(ASKED_ID_KEY);
    if (bytes === undefined) return undefined;
    try {
      const reader = openChecked(bytes, MAGIC, VERSION, crc32c);
      const asked = { isFromFounding: reader.varint() === 1, text: reader.string() };
      reader.expectEnd();
      return asked;
    } catch (error) {
      throw troubleOf(error, ASKED_ID_KEY);
    }
  });
}

/** Stores the configured `cluster.id` in the bucket, unless one is stored already. Returns the stored id. Rejects with a Trouble. */
export async function recordAskedId(store: ObjectStore, asked: AskedId, crc32c: Crc32c): Promise<AskedId> {
  const writer = beginChecked(MAGIC, VERSION);
  writer.varint(Number(asked.isFromFounding));
  writer.string(asked.text);
  const bytes = sealChecked(writer, crc32c);
  for (;;) {
    const recorded = await tryReadAskedId(store, crc32c);
    if (recorded !== undefined) return recorded;
    if ((await store.createOnce(ASKED_ID_KEY, bytes)).outcome === "created") return asked;
  }
}

export function otherIdTrouble(store: ObjectStore, clusterId: string, recorded: AskedId, text: string): Trouble {
  const [ours, theirs] = [text, recorded.text].map((id) => JSON.stringify(id));
  return mistake(
    "cluster-id-mismatch",
    `cluster.id (or CLUSTER_ID) is ${ours}, and ${store.description} holds the cluster of ${theirs}`,
    `Give each cluster a prefix of its own in object.store. If this is the right cluster, set ${theirs} or no id. To change the recorded id, delete the object ${clusterId}/${ASKED_ID_KEY}.`,
  );
}
