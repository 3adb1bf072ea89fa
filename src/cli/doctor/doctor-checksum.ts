/** `weir doctor`: whether an S3-compatible store verifies the checksum of a write. Some accept the header and ignore it. */
import { Trouble } from "../../base/trouble.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { type Check, ok, unknown, warning } from "./doctor-rows.ts";

const CHECK = "checksums";
const CALL = { deadlineMs: 10_000, isSingleAttempt: true, waitsForKey: true } as const;

/**
 * Writes an object with a wrong checksum, and expects a rejection. The caller must have shown that a correct write succeeds. Returns no row
 * for a vendor's own service.
 */
export async function checkChecksum(
  { server, checksum }: Pick<StorePlace, "server" | "checksum">,
  store: ObjectStore,
  nonce: string,
): Promise<readonly Check[]> {
  if (server === undefined || checksum === undefined) return [];
  const [key, name] = [`probe/doctor-${nonce}-checksum`, checksum.toUpperCase()];
  try {
    await store.put(key, Buffer.from(nonce), { ...CALL, hasWrongChecksum: true });
    const remedy = checksum === "md5" ? "try checksum=crc32c in the store's URL, or use https://" : "add checksum=md5 to the store's URL";
    return [warning(CHECK, `the store accepts an object with a wrong ${name}, so it would keep one that was damaged on its way`, remedy)];
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    const isRefused = error.code === "store-checksum-mismatch" || error.code === "store-refused";
    if (isRefused) return [ok(CHECK, `an object with a wrong ${name} is rejected`)];
    return [unknown(CHECK, error.message, error.remedy ?? null)];
  } finally {
    await store.delete([key], CALL).catch(() => {});
  }
}
