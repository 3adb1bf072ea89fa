/** Planted bugs in the handling of backlogs, which the simulator's clients must notice. */
import type { Mutant } from "../mutant.ts";

export const BACKLOG_MUTANTS: readonly Mutant[] = [
  {
    name: "backlog-frees-wal-with-first-object",
    scenario: "backlogs",
    harm: "the WAL counts as uploaded after the first object of a backlog, and a crash loses the rest",
    file: "src/storage/upload/part-queue.ts",
    find: "...(planner.isDone ? last : inner), plan,",
    replace: "...(planner.isDone ? last : { ...inner, advances: last.advances }), plan,",
  },
  {
    name: "backlog-batches-read-to-one-place",
    scenario: "backlogs",
    harm: "the batches that an upload reads from the device overwrite each other in the object",
    file: "src/storage/upload/gathered-block.ts",
    find: "      this.#readBytes += location.length;",
    replace: "      this.#readBytes += 0 * location.length;",
  },
  {
    name: "recovered-heads-not-replayed",
    scenario: "backlogs",
    harm: "after a crash, producers and transactions of the recovered batches are unknown",
    file: "src/partition/opening/log-loader.ts",
    find: "        log.replayBatch(batch, heads, nowMs);\n",
    replace: "",
  },
  {
    name: "head-of-marker-lacks-its-record",
    scenario: "backlogs",
    harm: "after a crash, a recovered marker ends no transaction",
    file: "src/partition/opening/log-loader.ts",
    find: "log.replayBatch(batch, heads, nowMs);",
    replace: "log.replayBatch({ ...batch, recordCount: (batch.attributes & 0x20) === 0 ? batch.recordCount : 0 }, heads, nowMs);",
  },
  {
    name: "unread-side-objects-skipped",
    scenario: "backlogs-hosts",
    harm: "a takeover misses the objects of a WAL that did not fit into its cache",
    file: "src/storage/wal/sides/bucket-seal.ts",
    find: "        objects.push(found);\n        lsn = found.endLsn;",
    replace: "        if (found.isUnread) return { objects, endLsn: lsn };\n        objects.push(found);\n        lsn = found.endLsn;",
  },
];
