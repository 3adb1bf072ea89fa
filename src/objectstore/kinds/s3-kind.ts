/** Amazon S3 and the stores that speak its API. */
import { isDirectoryBucket, parseS3Bucket, type S3Bucket } from "../s3/s3-bucket.ts";
import { S3_PRICES } from "../store-usage.ts";
import { storeTrouble } from "../troubles.ts";
import type { StoreKind, StorePlace } from "./store-kind.ts";

/** With the 192 requests of the first store, a process stays below the runtime's limit of 256. */
const SIDE_OPTIONS = { maxConcurrentRequests: 56, getsQuickly: true, isDirect: true };

const SESSION_PERMISSION = "s3express:CreateSession";

export const S3_KIND: StoreKind = {
  scheme: "s3://",
  form: "s3://BUCKET/PREFIX?region=R&endpoint=URL&pathStyle=true",
  parse: (rest, fail, form) => toPlace(parseS3Bucket(rest, fail, form)),
};

function toPlace(named: S3Bucket): StorePlace {
  const { bucket, prefix } = named;
  const store = `s3://${bucket}`;
  // A directory bucket neither lists keys in byte order nor from a key on, and it has no versions.
  const isDirectory = isDirectoryBucket(bucket);
  const detail = "by its name, this is a directory bucket of S3 Express One Zone";
  return {
    name: prefix === "" ? store : `${store}/${prefix}`,
    logDir: `${store}/${prefix}`,
    keptIn: isDirectory ? "zone" : "region",
    zoneId: /--([a-z0-9]+(?:-[a-z0-9]+)*-az\d+)--xa?-s3$/.exec(bucket)?.[1],
    prices: S3_PRICES,
    permissions: isDirectory
      ? { put: SESSION_PERMISSION, get: SESSION_PERMISSION, list: SESSION_PERMISSION, delete: SESSION_PERMISSION }
      : { put: "s3:PutObject", get: "s3:GetObject", list: "s3:ListBucket", delete: "s3:DeleteObject" },
    unfitForCluster: isDirectory
      ? storeTrouble("store-unordered-listing", { store, operation: "create cluster", key: "", detail })
      : undefined,
    rules: {
      prefix,
      lifecyclePermission: `${isDirectory ? "s3express" : "s3"}:GetLifecycleConfiguration`,
      versioningPermission: isDirectory ? undefined : "s3:GetBucketVersioning",
      async open(clock) {
        const { S3RuleReader } = await import("../s3/s3-lifecycle.ts");
        return new S3RuleReader(named, clock);
      },
    },
    async open({ clock, crc32c, onStoreTime, s3Access, isForSides = false }) {
      const { S3Store } = await import("../s3/s3-store.ts");
      return new S3Store({ ...named, clock, crc32c, onStoreTime, access: s3Access, ...(isForSides ? SIDE_OPTIONS : {}) });
    },
  };
}
