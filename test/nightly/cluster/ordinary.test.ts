// Watches: src/config/limits.ts src/storage/cache src/storage/merge src/storage/compaction src/partition/opening src/partition/checkpoint-schedule.ts test/chaos/ordinary test/chaos/cluster/load/ordinary
/** `bun test/chaos/ordinary.ts --age aged`, with a tenth of the fast topic and smaller WALs. */
import { expect } from "bun:test";
import { FULL_SIZE, whyNoOrdinaryCluster } from "../../chaos/ordinary/cluster.ts";
import { runOrdinary } from "../../chaos/ordinary/run.ts";
import { testIf } from "../../support/tools.ts";

const whyNot = whyNoOrdinaryCluster();

testIf(whyNot === undefined, whyNot ?? "")(
  "the aged ordinary cluster replays, recovers and compacts with few reads, and loses nothing",
  async () => {
    const options = { ...FULL_SIZE, fastBytesPerSecond: 200_000, walSize: "2GiB", age: "aged", speed: 20, say: console.log } as const;
    const { findings } = await runOrdinary(["replay", "lost", "kill", "move", "rolling", "compaction", "outage"], options);
    expect(findings).toEqual([]);
  },
  1_800_000,
);
