/** Registers `s3://` (Amazon S3 and compatible stores) as a kind of object store. */
import { isCloudflareR2, isDirectoryBucket, parseS3Bucket, type S3Bucket } from "../s3/s3-bucket.ts";
import type { Credentials } from "../s3/s3-credentials.ts";
import { S3_PRICES } from "../store-usage.ts";
import { storeTrouble } from "../troubles.ts";
import type { StoreKind, StorePlace } from "./store-kind.ts";
import { AMAZON } from "./vendors.ts";

const SESSION_PERMISSION = "s3express:CreateSession";

export const S3_KIND: StoreKind = {
  scheme: "s3://",
  form: "s3://BUCKET/PREFIX?region=R&endpoint=URL&pathStyle=true",
  parse: (rest, fail, form) => toS3Place(parseS3Bucket(rest, fail, form)),
};

/** Returns the `StorePlace` for an S3 bucket. It uses `credentials`, or by default the AWS default credential chain. */
export function toS3Place(named: S3Bucket, credentials?: Credentials): StorePlace {
  const { bucket, prefix, endpoint, pathStyle } = named;
  const store = `s3://${bucket}`;
  const name = prefix === "" ? store : `${store}/${prefix}`;
  const region = named.region ?? (endpoint === undefined ? undefined : "us-east-1");
  // A directory bucket (S3 Express One Zone) cannot list keys in byte order or start a listing at a key. It has no versioning either.
  const isDirectory = isDirectoryBucket(bucket);
  const isR2 = isCloudflareR2(endpoint);
  const checksum = named.checksum ?? (isR2 ? "md5" : "crc32c");
  const detail = "by its name, this is a directory bucket of S3 Express One Zone";
  const remedy =
    "Use a general purpose bucket for object.store. A directory bucket can hold only the WAL, with wal=s3://BUCKET or a mirror.";
  return {
    name,
    uri: name,
    server: endpoint === undefined ? undefined : (URL.parse(endpoint)?.host ?? endpoint),
    access: {
      ...(region === undefined ? {} : { "s3.region": region, "client.region": region }),
      ...(endpoint === undefined ? {} : { "s3.endpoint": endpoint }),
      // The AWS SDK uses path-style URLs by itself when the host is an IP address. Not all table readers do, so they are told to.
      ...(pathStyle || /^https?:\/\/(?:[\d.]+(?:[:/]|$)|\[)/.test(endpoint ?? "") ? { "s3.path-style-access": "true" } : {}),
    },
    logDir: `${store}/${prefix}`,
    keptIn: isDirectory ? "zone" : "region",
    zoneId: /--([a-z0-9]+(?:-[a-z0-9]+)*-az\d+)--xa?-s3$/.exec(bucket)?.[1],
    vendor: AMAZON,
    checksum,
    hasDirectPath: true,
    sdkOnly: named.sdkOnly,
    headerOptions: named.headerOptions,
    prices: S3_PRICES,
    permissions: isDirectory
      ? { put: SESSION_PERMISSION, get: SESSION_PERMISSION, list: SESSION_PERMISSION, delete: SESSION_PERMISSION }
      : { put: "s3:PutObject", get: "s3:GetObject", list: "s3:ListBucket", delete: "s3:DeleteObject" },
    unfitForCluster: isDirectory
      ? storeTrouble("store-unordered-listing", { store, operation: "create cluster", key: "", detail, remedy })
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
    async open({ clock, crc32c, onStoreTime, onDeclined, s3Access, transferJobs, sdkOnly = named.sdkOnly, ...use }) {
      const { isForSides = false, isForTables = false, isForCopies = false } = use;
      const { S3Store } = await import("../s3/s3-store.ts");
      const parts = {
        clock,
        crc32c,
        onStoreTime,
        onDeclined,
        credentials,
        access: s3Access,
        credentialWatch: use.credentialWatch,
        transferJobs,
        isForTables,
        checksum,
        limitsKeyWrites: isR2,
      };
      return new S3Store({
        ...named,
        ...parts,
        isForSides,
        isForCopies,
        isDirect: sdkOnly !== true && (isForSides || isForCopies || transferJobs !== undefined),
      });
    },
    vendingSettings: {
      roles: /^arn:[\w-]+:iam:[\w-]*:\w*:role\/\S+$/,
      roleForm: "the ARN of a role, such as arn:aws:iam::123456789012:role/weir-table-readers",
      renewalProperty: "client.refresh-credentials-endpoint",
    },
    async vend(request, { clock, s3Access }) {
      const { vendS3Credentials } = await import("../s3/s3-vending.ts");
      return vendS3Credentials({ ...named, access: s3Access }, request, clock);
    },
  };
}
