/**
 * Warns of bucket URLs whose option `sse` overrides the bucket's default KMS key. S3 uses the default encryption only for a PUT without the
 * header `x-amz-server-side-encryption`. With `aws:kms` and no key id it takes the AWS managed key `aws/s3` (API reference of PutObject).
 * Disabling the company's own key then no longer protects the records, and no other account can read them.
 *
 * Reading a bucket's default encryption needs a permission that brokers do not have, so the warning depends on the URL alone.
 */
import type { HeaderOptions } from "../objectstore/s3/s3-header-options.ts";
import type { Config } from "./config.ts";

export const REPLACED_KEY_REMEDY =
  "if the bucket has a default KMS key, write sse=aws:kms&sseKmsKeyId=KEY-ARN in the URL; remove sse unless a policy demands the header";

/** Returns the warning for a URL with these options, or undefined if it names its key or leaves the encryption to the bucket. */
export function findReplacedKeyWarning({ sse, sseKmsKeyId }: HeaderOptions = {}): string | undefined {
  if (sse === undefined || sseKmsKeyId !== undefined) return undefined;
  return sse === "AES256"
    ? "sse=AES256 overrides a bucket's default key, so new objects have no KMS key"
    : `sse=${sse} without sseKmsKeyId encrypts new objects with the AWS managed key aws/s3, and not with the bucket's default key`;
}

/** Maps each such warning to the settings that it applies to. */
export function findReplacedKeys(
  config: Pick<Config, "getStatic" | "objectStore" | "table" | "walRemote" | "zoneBuckets">,
): ReadonlyMap<string, ReadonlySet<string>> {
  const { objectStore, table, walRemote, zoneBuckets } = config;
  const urls: readonly (readonly [setting: string, options: HeaderOptions | undefined])[] = [
    ["object.store", objectStore.headerOptions],
    ["wal", walRemote?.kind === "bucket" ? walRemote.headerOptions : undefined],
    ...zoneBuckets.map(({ headerOptions }) => ["zone.buckets", headerOptions] as const),
    // The default of `table.store` has the options of `object.store`, so it needs no correction of its own.
    ["table.store", config.getStatic("table.store") ? table.store.headerOptions : undefined],
  ];
  const settings = new Map<string, Set<string>>();
  for (const [setting, options] of urls) {
    const warning = findReplacedKeyWarning(options);
    if (warning !== undefined) settings.set(warning, (settings.get(warning) ?? new Set<string>()).add(setting));
  }
  return settings;
}
