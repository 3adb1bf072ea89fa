/** What the bucket costs for the steady load of the ordinary cluster. The cluster runs fast, and its figures are scaled by its uploads. */
import { priceOfRequests, S3_PRICES } from "../../../src/objectstore/store-usage.ts";
import { isMergedKey } from "../../../src/storage/upload/object-keys.ts";
import { HOUR_UPLOADS, runUntilUploads, scaleTimers } from "./aging.ts";
import { type ClusterOptions, OrdinaryCluster } from "./cluster.ts";

const MONTH_HOURS = 730;
const DOLLARS_FOR_A_GIGABYTE = 0.023;
/** An upload is replaced by a merge, and deleted a day later. Everything that a merge writes counts as kept for the whole retention. */
const KEPT_HOURS = { uploaded: 24, merged: 168 };
/** The last hourly merge must have ended. */
const LATE_UPLOADS = 60;

/** The polls of the metadata log follow the real clock, and are left out. */
export async function measurePrice(options: ClusterOptions, speed: number, hours: number): Promise<void> {
  await using cluster = await OrdinaryCluster.create(options);
  const { bucket } = cluster.hosts;
  cluster.timers = scaleTimers(speed);
  await cluster.start();
  await runUntilUploads(cluster, speed, 1.1 * hours * HOUR_UPLOADS + LATE_UPLOADS);
  const [counts, sizes, { all }] = [await bucket.readCounts(), await bucket.readSizes(), await cluster.countUploads()];
  const hourly = (amount: number): number => (amount * HOUR_UPLOADS) / all;
  const [puts, gets] = [hourly(counts["PUT data"]! + counts["PUT meta"]!), hourly(counts["GET data"] ?? 0)];
  const sumBytes = (isMerged: boolean): number =>
    hourly(
      Object.entries(sizes).reduce((sum, [key, bytes]) => (key.includes("/data/") && isMergedKey(key) === isMerged ? sum + bytes : sum), 0),
    );
  const [uploaded, merged] = [sumBytes(false), sumBytes(true)];
  const requests = MONTH_HOURS * (priceOfRequests("put", puts, S3_PRICES) + priceOfRequests("get", gets, S3_PRICES));
  const storage = ((uploaded * KEPT_HOURS.uploaded + merged * KEPT_HOURS.merged) / 1e9) * DOLLARS_FOR_A_GIGABYTE;
  const bytes = `uploads ${Math.round(uploaded / 1e6)} MB and merges ${Math.round(merged / 1e6)} MB`;
  options.say(`in an hour, a broker makes ${Math.round(puts)} PUTs and ${Math.round(gets)} GETs, and ${bytes}`);
  options.say(`in a month, that costs $${requests.toFixed(2)} for requests and $${storage.toFixed(2)} for storage`);
}
