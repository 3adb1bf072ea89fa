/**
 * A check of `weir doctor`. It sends the same requests to each S3 bucket through the AWS SDK and through Weir's own S3 client (decision
 * 0033). If only Weir's client fails, it recommends the option `sdkOnly`. The objects that it writes are deleted afterwards.
 */
import { addOption, removeOption } from "../../base/text/place-options.ts";
import { escapeControls, ignoreTrouble, keepTrouble } from "../../base/trouble.ts";
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { areTablesSdkOnly, isSideSdkOnly } from "../../config/sdk-only.ts";
import { addSideHeaders } from "../../config/side-headers.ts";
import { showPlace } from "../../config/sources/harmless-values.ts";
import { parseObjectStore } from "../../config/storage-urls.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { openSideStore } from "../../objectstore/open-store.ts";
import { makeProbeKey, probeConditionalWrites } from "../../objectstore/probe-store.ts";
import { SDK_ONLY } from "../../objectstore/s3/s3-bucket.ts";
import { ScopedStore } from "../../objectstore/scoped-store.ts";
import { type Check, failed, ok, warning } from "./doctor-rows.ts";

type BucketsConfig = Pick<Config, "objectStore" | "walRemote" | "zoneBuckets" | "table" | "get" | "getStatic" | "isIndirect">;
type ProbeWorld = Pick<World, "clock" | "random" | "crc32c" | "logger" | "metrics" | "s3Access">;

interface Bucket {
  /**
   * A label that is printed before the name of this bucket's check, as "WAL bucket " in "WAL bucket direct requests". It is not a key
   * prefix.
   */
  readonly prefix: string;
  readonly setting: "object.store" | "wal" | "zone.buckets" | "table.store";
  readonly url: string;
  readonly isSdkOnly: boolean;
}

interface Outcome {
  /** The error that made the probe of the bucket fail. A broker's request would fail with the same error. */
  failure?: string | undefined;
  /** Why a request of Weir's own client failed, before it was repeated through the SDK. */
  rejection?: string | undefined;
  /** Whether all requests go through the AWS SDK because Weir's own S3 client cannot be used, for example behind a proxy. */
  isUnused?: boolean;
}

const CALL = { deadlineMs: 5_000 } as const;
/** The size of the probe object. It is large enough to need many packets and TLS records. */
const PROBE_BYTES = 512 * 1024;

/**
 * Probes each S3 bucket with the AWS SDK and with Weir's own S3 client, and returns a row for each bucket. A bucket that fails with both
 * clients gets no row, because other checks report the cause.
 */
export async function checkDirectRequests(config: BucketsConfig, world: ProbeWorld, clusterId: string): Promise<readonly Check[]> {
  const rows = await Promise.all(listBuckets(config).map((bucket) => checkBucket(bucket, config, world, clusterId)));
  return rows.filter((row) => row !== undefined);
}

function listBuckets(config: BucketsConfig): readonly Bucket[] {
  const { walRemote, zoneBuckets } = config;
  const ofSide = (prefix: string, setting: Bucket["setting"], url: string): Bucket => {
    return { prefix, setting, url: addSideHeaders(config, url), isSdkOnly: isSideSdkOnly(config, url) };
  };
  const buckets: Bucket[] = [{ ...ofSide("", "object.store", ""), url: config.get("object.store").trim() }];
  if (walRemote?.kind === "bucket" && walRemote.store !== "") buckets.push(ofSide("WAL bucket ", "wal", walRemote.store));
  buckets.push(...zoneBuckets.map(({ zone, store }) => ofSide(`zone bucket ${zone} `, "zone.buckets", store)));
  const tables = config.getStatic("table.store")?.trim();
  if (tables) buckets.push({ prefix: "table store ", setting: "table.store", url: tables, isSdkOnly: areTablesSdkOnly(config) });
  return buckets;
}

async function checkBucket(bucket: Bucket, config: BucketsConfig, world: ProbeWorld, clusterId: string): Promise<Check | undefined> {
  const place = parseObjectStore(bucket.url, "the configuration", bucket.setting);
  if (place.hasDirectPath !== true) return undefined;
  const check = `${bucket.prefix}direct requests`;
  if (bucket.isSdkOnly) return ok(check, `none: with ${SDK_ONLY}=true, every request goes through the AWS SDK`);
  const tryPath = (sdkOnly: boolean): Promise<Outcome> =>
    probePath(place, sdkOnly, bucket.setting === "table.store" ? undefined : clusterId, world);
  const isBad = ({ failure, rejection }: Outcome): boolean => (failure ?? rejection) !== undefined;
  const [sdk, first] = await Promise.all([tryPath(true), tryPath(false)]);
  if (isBad(sdk)) {
    if (isBad(first)) return undefined;
    return warning(check, `Weir's own S3 client works, and the AWS SDK has failed: ${sdk.failure}`, "run this again; brokers need both");
  }
  // A single failure may be transient, so the probe is repeated.
  const { failure, rejection, isUnused } = isBad(first) ? await tryPath(false) : first;
  const remedy = adviseSdkOnly(bucket, config);
  if (failure !== undefined)
    return failed(check, `requests through the AWS SDK work, and those of Weir's own S3 client fail: ${failure}`, remedy);
  if (rejection !== undefined)
    return warning(check, `requests of Weir's own S3 client fail, and are then repeated through the AWS SDK: ${rejection}`, remedy);
  if (isUnused === true) return ok(check, "none: a proxy or this kind of address needs the AWS SDK for every request");
  return ok(check, "creates and reads work through Weir's own S3 client and through the AWS SDK");
}

/**
 * Probes a bucket through the AWS SDK or through Weir's own S3 client. `clusterId` is undefined for a bucket that holds only Iceberg
 * tables. Conditional writes are then not tested, because tables do not need them.
 */
async function probePath(place: StorePlace, sdkOnly: boolean, clusterId: string | undefined, world: ProbeWorld): Promise<Outcome> {
  const { clock, random, crc32c, logger, metrics, s3Access = {} } = world;
  const outcome: Outcome = {};
  const onDeclined = (failure: string | undefined): void => {
    if (failure === undefined) outcome.isUnused = true;
    else outcome.rejection ??= escapeControls(failure);
  };
  let bucket: ObjectStore | undefined;
  try {
    const isForTables = clusterId === undefined;
    bucket = await openSideStore(place, { clock, random, crc32c, logger, metrics, s3Access, sdkOnly, isForTables, onDeclined });
    const store = isForTables ? bucket : new ScopedStore(bucket, clusterId);
    if (!(await keepsBytes(store, world))) outcome.failure = "an object was read with other bytes than were written";
    else if (!isForTables) await probeConditionalWrites(store, random, CALL);
  } catch (error) {
    outcome.failure = escapeControls(keepTrouble(error).message.replace(/^object\.store /, ""));
  } finally {
    await bucket?.close();
  }
  return outcome;
}

/**
 * Creates an object, reads it whole and in part, and returns whether the same bytes came back. On failure it rejects with an operational
 * error (`Trouble`).
 */
async function keepsBytes(store: ObjectStore, { random }: ProbeWorld): Promise<boolean> {
  const [key, bytes] = [makeProbeKey(random), random.fillBytes(new Uint8Array(PROBE_BYTES))];
  const range = { start: 1, end: PROBE_BYTES / 2 };
  const isSame = (found: Uint8Array | undefined, written: Uint8Array): boolean =>
    found !== undefined && Buffer.compare(found, written) === 0;
  try {
    await store.createOnce(key, bytes, CALL);
    const [whole, part] = [await store.get(key, undefined, CALL), await store.get(key, range, CALL)];
    return isSame(whole, bytes) && isSame(part, bytes.subarray(range.start, range.end));
  } finally {
    await store.delete([key], { ...CALL, waitsForKey: true }).catch(ignoreTrouble);
  }
}

/** Returns the advice to add `sdkOnly=true`. It shows the new URL only if no part of that URL may be a secret. */
function adviseSdkOnly({ setting, url }: Bucket, config: BucketsConfig): string {
  const option = `${SDK_ONLY}=true`;
  const ready = addOption(removeOption(url, SDK_ONLY), option);
  const advice = `add ${option} to the options of this bucket's URL in ${setting}, and restart the brokers one by one`;
  return config.isIndirect(setting) || showPlace(ready) !== ready ? advice : `${advice}: ${ready}`;
}
