/** Registers `oss://` (Alibaba Cloud's Object Storage Service) as a kind of object store. */
import type { Clock } from "../../base/clock.ts";
import { findOssRegion, isPathStyle, type OssBucket, parseOssBucket } from "../oss/oss-bucket.ts";
import type { OssKeys } from "../oss/oss-credentials.ts";
import type { StorePrices } from "../store-usage.ts";
import type { StoreKind, StorePlace } from "./store-kind.ts";
import { ALIBABA } from "./vendors.ts";

/**
 * Alibaba's prices for the Standard class with zone-redundant storage, in dollars for 1,000 requests and for a GB-month. The monthly free
 * requests are ignored.
 */
const OSS_PRICES: StorePrices = { writes: 0.0014, reads: 0.0001, storage: 0.0232 };

export const OSS_KIND: StoreKind = {
  scheme: "oss://",
  form: "oss://BUCKET/PREFIX?region=R&internal=true",
  parse: (rest, fail, form) => toOssPlace(parseOssBucket(rest, fail, form)),
};

/** Returns the `StorePlace` for an OSS bucket. It uses `keys`, or by default the credentials that the environment names. */
export function toOssPlace(named: OssBucket, keys?: OssKeys): StorePlace {
  const { bucket, prefix, region, endpoint } = named;
  const name = prefix === "" ? `oss://${bucket}` : `oss://${bucket}/${prefix}`;
  const openRules = async (clock: Clock) => {
    const [{ OssRules }, { makeOssDialect }] = await Promise.all([import("../oss/oss-rules.ts"), import("../oss/oss-store.ts")]);
    return new OssRules(makeOssDialect(named, keys, clock), clock);
  };
  return {
    name,
    uri: name,
    server: findOssRegion(endpoint) === undefined ? new URL(endpoint).host : undefined,
    // PyIceberg, and Iceberg's S3FileIO, read OSS through its S3 API.
    access: {
      "oss.endpoint": endpoint,
      "s3.endpoint": endpoint,
      "s3.region": region,
      "client.region": region,
      ...(isPathStyle(endpoint) ? { "s3.path-style-access": "true", "s3.force-virtual-addressing": "false" } : {}),
    },
    logDir: `oss://${bucket}/${prefix}`,
    keptIn: "region",
    vendor: ALIBABA,
    prices: OSS_PRICES,
    permissions: { put: "oss:PutObject", get: "oss:GetObject", list: "oss:ListObjects", delete: "oss:DeleteObject" },
    // `versioningPermission` is undefined so that `weir doctor` skips its general versioning check, which only warns about cost. On OSS,
    // `inspect` reports versioning as a failure instead.
    rules: { prefix, lifecyclePermission: "oss:GetBucketLifecycle", versioningPermission: undefined, open: openRules },
    inspect: async (use, { clock }) => (await openRules(clock)).inspect(use),
    async open(parts) {
      const { makeOssDialect, OssStore } = await import("../oss/oss-store.ts");
      return new OssStore(makeOssDialect(named, keys, parts.clock), { ...parts, prefix });
    },
  };
}
