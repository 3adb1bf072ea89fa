/**
 * How long a write of the metadata log takes over TLS, alone and beside large uploads. The runtime has one thread for all calls of `fetch`.
 *
 *   bun test/bench/beside-uploads.ts [--seconds 5]
 *
 * Each kind of write has a stand-in of its own, without latency, so that they meet only in this process. The uploads are of 32 MB, two a
 * second. "direct" is how a broker writes to S3. "fetch" is how it writes through a proxy, and to the other clouds.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { SystemClock } from "../../src/base/system/system-clock.ts";
import { loadAddon } from "../../src/native/load-addon.ts";
import { S3Store } from "../../src/objectstore/s3/s3-store.ts";
import { TestAuthority } from "../support/certificates.ts";
import { startJobThread } from "../support/job-thread.ts";
import { type SlowBucket, startSlowBucket } from "../support/slow-bucket.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { ON_IDLE_CORES } from "./steady/stage.ts";

const { values } = parseArgs({ options: { seconds: { type: "string", default: "5" } } });
const [SLOT, OBJECT] = [new Uint8Array(1_000), new Uint8Array(32e6).fill(1)];

using folder = new TemporaryFolder("beside-uploads");
const authority = new TestAuthority();
process.env.AWS_CA_BUNDLE = join(folder.path, "ca.pem");
writeFileSync(process.env.AWS_CA_BUNDLE, authority.cert);
await using slots = await startSlowBucket("instant", { tls: authority.issue("bucket") });
await using objects = await startSlowBucket("instant", { tls: authority.issue("bucket"), wrapper: ON_IDLE_CORES });

/** Returns the time of each write, sorted. */
async function repeat({ endpoint }: SlowBucket, isDirect: boolean, bytes: Uint8Array, everyMs: number): Promise<number[]> {
  const place = { bucket: "bucket", prefix: "", region: "us-east-1", endpoint, pathStyle: true };
  const parts = { clock: new SystemClock(), crc32c: loadAddon().crc32c, transferJobs: startJobThread() };
  const store = new S3Store({ ...place, ...parts, credentials: { accessKeyId: "a", secretAccessKey: "b" }, isDirect });
  const times: number[] = [];
  for (const endMs = performance.now() + 1_000 * Number(values.seconds); performance.now() < endMs; ) {
    const [startMs, pause] = [performance.now(), Bun.sleep(everyMs)];
    await store.createOnce(crypto.randomUUID(), bytes);
    times.push(performance.now() - startMs);
    await pause;
  }
  await store.close();
  return times.sort((left, right) => left - right);
}

console.log("| Way | Beside uploads | p50, ms | p99, ms |\n|---|---|---|---|");
for (const isDirect of [true, false]) {
  await repeat(slots, isDirect, SLOT, 0);
  for (const hasUploads of [false, true]) {
    const [times] = await Promise.all([repeat(slots, isDirect, SLOT, 5), hasUploads && repeat(objects, isDirect, OBJECT, 500)]);
    const figures = [0.5, 0.99].map((rank) => times[Math.floor(rank * times.length)]!.toFixed(1));
    console.log(`| ${isDirect ? "direct" : "fetch"} | ${hasUploads ? "yes" : "no"} | ${figures.join(" | ")} |`);
  }
}
