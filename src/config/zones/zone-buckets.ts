/** The setting `zone.buckets`: a low-latency bucket in each availability zone, for WAL replicas and records relayed between zones. */
import type { Config, ZoneBucket } from "../config.ts";
import { toSideBucket } from "../sdk-only.ts";
import { parseBucket } from "../storage-urls.ts";
import { badValue, splitList } from "../values.ts";
import { usesZoneBuckets } from "../wal-kinds.ts";

/**
 * The default limits on the PUT rate to a zone bucket. Under load, an object is written every `intervalMs`, or sooner when `sendBytes` are
 * waiting.
 */
export const ZONE_BUCKET_TIMING = { intervalMs: 5, sendBytes: 512 * 1024 } as const;

const FORM = "a list of ZONE=URL, such as a=s3://BUCKET-A/weir,b=s3://BUCKET-B/weir";

/**
 * Parses the setting `zone.buckets`, and returns the buckets sorted by zone name. `clusterBucket` is the name of the bucket in
 * `object.store`. Throws the error "config-bad-value".
 */
export function parseZoneBuckets(text: string, source: string, clusterBucket: string): readonly ZoneBucket[] {
  const fail = (why: string) => badValue("zone.buckets", text, `${FORM}; ${why}`, source);
  const buckets: ZoneBucket[] = [];
  const zonesByName = new Map<string, string>();
  for (const entry of splitList(text).filter((each) => each !== "")) {
    const [, zone, store] = /^(?!\w+:\/\/)([^=]+?)\s*=\s*(.*)$/s.exec(entry) ?? [];
    if (zone === undefined || store === undefined) throw fail(`"${entry}" names no zone`);
    if (buckets.some((other) => other.zone === zone)) throw fail(`zone ${zone} is listed twice`);
    if (/\s/.test(store)) throw fail(`the URL of zone ${zone} has a space, and entries are separated by commas`);
    const place = parseBucket(store, (expected) => fail(`zone ${zone} needs ${expected}`));
    const { name } = place;
    if (name === clusterBucket) throw fail(`zone ${zone} has the same location as object.store`);
    const sharer = zonesByName.get(name);
    if (sharer !== undefined) throw fail(`zones ${sharer} and ${zone} name the same bucket, and a bucket is in one zone`);
    zonesByName.set(name, zone);
    buckets.push({ zone, ...toSideBucket(store, place) });
  }
  return buckets.sort((a, b) => (a.zone < b.zone ? -1 : 1));
}

/** The bucket of this broker's zone. */
export function findOwnBucket({ zoneBuckets, rack }: Pick<Config, "zoneBuckets" | "rack">): ZoneBucket | undefined {
  return zoneBuckets.find(({ zone }) => zone === rack);
}

/**
 * Returns the interval between two WAL objects in a zone bucket. If the WAL uses no zone bucket, it returns the default, because
 * `wal.s3.interval.ms` is then meant for another bucket.
 */
export function getExpressIntervalMs(config: Pick<Config, "walRemote" | "zoneBuckets" | "isSet" | "getNumber">): number {
  const isSet = usesZoneBuckets(config) && config.isSet("wal.s3.interval.ms");
  return isSet ? config.getNumber("wal.s3.interval.ms") : ZONE_BUCKET_TIMING.intervalMs;
}

/**
 * Lists the zone buckets that may hold the WAL replica of a broker in `rack`, the preferred one first. With zones a, b and c, brokers in a
 * prefer b, those in b prefer c, and those in c prefer a. So the loss of a bucket affects the brokers of one zone only. Without a rack the
 * list is empty, because any bucket may be in the broker's own zone.
 */
export function listSideBuckets(buckets: readonly ZoneBucket[], rack: string | undefined): readonly ZoneBucket[] {
  if (rack === undefined || rack === "") return [];
  return [...buckets.filter(({ zone }) => zone > rack), ...buckets.filter(({ zone }) => zone < rack)];
}
