/** `weir doctor`: whether a bucket uses SSE-KMS without an S3 Bucket Key, so that each request also pays for a request to AWS KMS. */
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { type Check, warning } from "./doctor-rows.ts";

/** Returns a warning if the store's last write showed SSE-KMS without a Bucket Key, and otherwise no row. Call it after a `put`. */
export function checkBucketKey(check: string, { lacksBucketKey }: ObjectStore): readonly Check[] {
  if (lacksBucketKey !== true) return [];
  const detail = "the bucket uses SSE-KMS without an S3 Bucket Key, so KMS adds 60 % to the price of a PUT and 750 % to a GET";
  const remedy = "enable the Bucket Key in the bucket's default encryption; policies must allow the bucket's ARN as the encryption context";
  return [warning(check, detail, remedy)];
}
