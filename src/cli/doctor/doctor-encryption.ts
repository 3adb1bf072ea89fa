/** Whether each request to a bucket also pays for a request to AWS KMS. */
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { type Check, warning } from "./doctor-rows.ts";

/** Call it after a `put` to the store. It returns no row if that response shows nothing wrong. */
export function checkBucketKey(check: string, { lacksBucketKey }: ObjectStore): readonly Check[] {
  if (lacksBucketKey !== true) return [];
  const detail = "the bucket uses SSE-KMS without an S3 Bucket Key, so KMS adds 60 % to the price of a PUT and 750 % to a GET";
  const remedy = "enable the Bucket Key in the bucket's default encryption; policies must allow the bucket's ARN as the encryption context";
  return [warning(check, detail, remedy)];
}
