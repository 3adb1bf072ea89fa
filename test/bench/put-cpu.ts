/**
 * The event loop's time for one PUT of a WAL object, through the AWS SDK or through Weir's own client.
 *
 *   bun test/bench/put-cpu.ts sdk|direct
 *
 * It creates 200 objects of 12 KiB a second through the side's writer, with its hedges, retries and metrics. The bucket is a stand-in
 * behind TLS. The timer that sets the pace is measured alone and subtracted. A hedge counts as a PUT.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SystemClock } from "../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../src/base/system/system-random.ts";
import { Bandwidth } from "../../src/flow/network/bandwidth.ts";
import { loadAddon } from "../../src/native/load-addon.ts";
import { S3_KIND } from "../../src/objectstore/kinds/s3-kind.ts";
import { openSideStore } from "../../src/objectstore/open-store.ts";
import { ScopedStore } from "../../src/objectstore/scoped-store.ts";
import { StoreUsage } from "../../src/objectstore/store-usage.ts";
import { BucketWriter } from "../../src/storage/wal/sides/bucket-writer.ts";
import { PrometheusMetrics } from "../../src/telemetry/prometheus-metrics.ts";
import { TestAuthority } from "../support/certificates.ts";
import { startSlowBucket } from "../support/slow-bucket.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { onBug } from "../unit/support/on-bug.ts";
import { RecordingLogger } from "../unit/support/recording-telemetry.ts";

const INTERVAL_MS = 5;
const MEASURED_MS = 2_000;
/** As many as a broker sends in 25 s. The runtime has compiled the code by then. */
const WARM_UP = { rounds: 100, atOnce: 50 };

const [way] = process.argv.slice(2);
if (way !== "sdk" && way !== "direct") throw new Error("the way is sdk or direct");

using folder = new TemporaryFolder("put-cpu");
const authority = new TestAuthority();
const environment = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", AWS_CA_BUNDLE: join(folder.path, "ca.pem") };
writeFileSync(environment.AWS_CA_BUNDLE, authority.cert);
Object.assign(process.env, environment);
await using bucket = await startSlowBucket("fast", { tls: authority.issue("bucket"), forgets: true });

const storeUsage = new StoreUsage();
const world = { clock: new SystemClock(), random: new SystemRandom(), logger: new RecordingLogger(), metrics: new PrometheusMetrics() };
const options = `region=us-east-1&endpoint=${bucket.endpoint}&pathStyle=true&sdkOnly=${way === "sdk"}`;
const place = S3_KIND.parse(`bucket/bare?${options}`, Error, S3_KIND.form);
const store = await openSideStore(place, { ...world, storeUsage, crc32c: loadAddon().crc32c });
const writer = new BucketWriter("the bucket", {
  ...world,
  bandwidth: new Bandwidth(world.clock),
  onBug,
  store: new ScopedStore(store, `${process.pid}`),
});
const bytes = new Uint8Array(12 * 1024);
let keyCount = 0;
const put = () => writer.create({ key: `wal/${keyCount++}`, bytes, givesUp: true });

const readLoopMicros = (): number => Number(readFileSync("/proc/thread-self/schedstat", "utf8").split(" ")[0]) / 1000;

async function measureMicros(step: () => unknown): Promise<number> {
  const [before, steps] = [readLoopMicros(), [] as unknown[]];
  while (steps.length < MEASURED_MS / INTERVAL_MS) {
    steps.push(step());
    await Bun.sleep(INTERVAL_MS);
  }
  await Promise.all(steps);
  return readLoopMicros() - before;
}

for (let round = 0; round < WARM_UP.rounds; round++) await Promise.all(Array.from({ length: WARM_UP.atOnce }, put));
const paceMicros = await measureMicros(() => undefined);
const putsBefore = storeUsage.walWrites;
const allMicros = await measureMicros(put);
console.log(`${way}: ${Math.round((allMicros - paceMicros) / (storeUsage.walWrites - putsBefore))} µs for a PUT`);
await store.close();
