// Watches: src/storage/upload src/storage/wal src/recovery src/partition/opening test/chaos/overload test/chaos/backlog.ts
/** A short run of `bun test/chaos/backlog.ts`, with a fifth of its load and limits. That program also compares times. */
import { expect } from "bun:test";
import { outage, play, restart, takeover } from "../../chaos/overload/backlog-scenarios.ts";
import { type BacklogOptions, MIB, whyNoBacklogs } from "../../chaos/overload/backlog-stage.ts";
import { buildOverloadClients } from "../../chaos/overload/stage.ts";
import { testIf } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";

const OPTIONS: BacklogOptions = {
  setUp: "alone",
  executable: weirExecutable,
  partitions: 200,
  bytesPerSecond: 2e6,
  batchBytes: 1_000,
  ringBytes: 16 * MIB,
  backlogBytes: 64 * MIB,
  spareSeconds: 60,
  volume: { iops: 600, bytesPerSecond: 25 * MIB },
  settings: { "upload.size.bytes": "4MiB" },
};

const whyNot = whyNoBacklogs();
const test = testIf(whyNot === undefined, whyNot ?? "");

for (const [what, run] of Object.entries({
  "an outage": () => outage(OPTIONS),
  "a start after kill -9": () => play("restart", OPTIONS, restart),
  "a takeover from the bucket": () => play("takeover", { ...OPTIONS, setUp: "mirror-s3" }, takeover),
})) {
  test(`${what} reads a backlog of small batches with few requests, and every acknowledged record is there once`, async () => {
    await buildOverloadClients();
    expect((await run()).findings).toEqual([]);
  }, 600_000);
}
