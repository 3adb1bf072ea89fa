/**
 * The CPU time of one PUT of a WAL object, for `dual-write.ts`. Prints one line of JSON, in µs.
 *
 *   bun test/bench/put-cpu.ts sdk|direct ENDPOINT SECONDS
 *
 * It creates 200 objects of 12 KiB a second through the side's writer, with its hedges, retries and metrics. All threads of this
 * process count. The timer that sets the pace is measured alone and subtracted. A hedge counts as a PUT.
 */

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
import { onBug } from "../unit/support/on-bug.ts";
import { RecordingLogger } from "../unit/support/recording-telemetry.ts";

const INTERVAL_MS = 5;
/** As many as a broker sends in 25 s. The runtime has compiled the code by then. */
const WARM_UP = { rounds: 100, atOnce: 50 };

const [way, endpoint, seconds] = process.argv.slice(2);
if (way !== "sdk" && way !== "direct") throw new Error("the way is sdk or direct");

const storeUsage = new StoreUsage();
const world = { clock: new SystemClock(), random: new SystemRandom(), logger: new RecordingLogger(), metrics: new PrometheusMetrics() };
const options = `region=us-east-1&endpoint=${endpoint}&pathStyle=true&sdkOnly=${way === "sdk"}`;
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

async function measureMicros(step: () => unknown): Promise<number> {
  const [before, steps] = [process.cpuUsage(), [] as unknown[]];
  while (steps.length < (Number(seconds) * 1000) / INTERVAL_MS) {
    steps.push(step());
    await Bun.sleep(INTERVAL_MS);
  }
  await Promise.all(steps);
  const { user, system } = process.cpuUsage(before);
  return user + system;
}

for (let round = 0; round < WARM_UP.rounds; round++) await Promise.all(Array.from({ length: WARM_UP.atOnce }, put));
const paceMicros = await measureMicros(() => undefined);
const putsBefore = storeUsage.walWrites;
const allMicros = await measureMicros(put);
console.log(JSON.stringify({ micros: (allMicros - paceMicros) / (storeUsage.walWrites - putsBefore) }));
await store.close();
