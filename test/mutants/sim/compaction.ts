/**
 * Planted bugs of log compaction, merging and forks that the clients of compacted topics must notice. Most of them are failures that other
 * systems have had.
 */
import type { Mutant } from "../mutant.ts";

const BATCH_COMPACTION = "src/maintenance/compaction/batch-compaction.ts";
const COMPACTION_JOB = "src/maintenance/compaction/compaction-job.ts";
const COMPACTION = "src/maintenance/compaction/compaction.ts";
const REWRITER = "src/storage/compaction/rewriter.ts";
const REWRITE_JOB = "src/storage/compaction/rewrite-job.ts";
const EVALUATE = "src/controller/evaluate.ts";
const UNCLEANED = "src/metadata/uncleaned.ts";
const REGISTRY = "src/partition/partition-registry.ts";

const KEY_MAP = "src/maintenance/compaction/key-map.ts";
/** All keys whose hashes begin with the same four bits get the newest offset of any of them, which is what a hash of four bits does. */
const SHORTEN_HASHES = `
function shortenHashes(table: Uint8Array): void {
  const view = new DataView(table.buffer, table.byteOffset, table.length);
  const newest = new Map<number, bigint>();
  for (const isNoted of [false, true]) {
    for (let at = 0; at < table.length; at += CELL_BYTES) {
      const hash = view.getUint8(at) & 15;
      const offset = view.getBigUint64(at + 16, true);
      const known = newest.get(hash) ?? 0n;
      if (offset === 0n) continue;
      if (isNoted) view.setBigUint64(at + 16, known, true);
      else if (offset > known) newest.set(hash, offset);
    }
  }
}
`;

export const COMPACTION_MUTANTS: readonly Mutant[] = [
  {
    name: "compaction-drops-markers",
    scenario: "compaction",
    harm: "markers of aborted transactions go, and readers are still told of these transactions: they skip what the producer commits next",
    file: BATCH_COMPACTION,
    find: "  if ((batch.attributes & CONTROL_BIT) !== 0) return bytes;\n",
    replace: "  if ((batch.attributes & CONTROL_BIT) !== 0) return undefined;\n",
  },
  {
    name: "aborted-outlive-their-markers",
    scenario: "compaction",
    harm: "the owner goes on telling readers of aborted transactions whose markers log compaction has removed",
    file: "src/partition/partition-log.ts",
    find: "    this.#transactions.trimTo(purgedEndOffset);\n",
    replace: "",
    also: [{ file: "src/maintenance/compaction/compaction.ts", find: ">= log.purgedEndOffset,", replace: ">= 0," }],
  },
  {
    name: "aborted-forgotten-before-restore",
    scenario: "forks",
    harm: "aborted transactions are forgotten while their records can be restored, and are committed in the restored topic",
    file: UNCLEANED,
    find: "  return uncleaned?.[0]?.compactedEndOffset ?? compactedEndOffset;",
    replace: "  return compactedEndOffset;",
  },
  {
    name: "restore-undoes-last-run-only",
    scenario: "forks",
    harm: "a restored topic lacks what earlier runs have removed, and is said to be complete",
    file: UNCLEANED,
    find: "[...listUncleanedRanges(partition), ...partition.ranges]",
    replace: "[...listUncleanedRanges(partition).toReversed(), ...partition.ranges]",
  },
  {
    name: "compaction-trusts-aborted",
    scenario: "compaction",
    harm: "a record of an aborted transaction supersedes the committed one before it",
    file: COMPACTION_JOB,
    find: "isControl || batch.recordCount === 0 || this.#isAborted(batch);",
    replace: "isControl || batch.recordCount === 0;",
  },
  {
    name: "compaction-passes-open-transaction",
    scenario: "compaction",
    harm: "a record of a transaction that is open, and is aborted later, supersedes the committed one before it",
    file: COMPACTION,
    find: "const limit = log.uploadedStableOffset;",
    replace: "const limit = log.highWatermark;",
  },
  {
    name: "tombstone-goes-at-once",
    scenario: "compaction",
    harm: "a tombstone goes with the records that it deletes: who has read one of them keeps it",
    file: BATCH_COMPACTION,
    find: "batch.baseOffset, isPastHorizon);",
    replace: "batch.baseOffset, isPastHorizon || !hasHorizon);",
  },
  {
    name: "tombstone-horizon-without-shift",
    scenario: "compaction",
    harm: "the delete horizon takes the place of the base timestamp, and records keep their distance from it",
    file: BATCH_COMPACTION,
    find: "keyTables.shiftTimestamps(records, count, baseTimestampMs - horizonMs)",
    replace: "keyTables.shiftTimestamps(records, count, 0 * horizonMs)",
  },
  {
    name: "range-ends-with-gap",
    // Where retention divides the log into ranges.
    scenario: "forks",
    harm: "the last batch of a range goes: who has read what is before it asks for an offset that nothing has",
    file: REWRITE_JOB,
    find: "    if (this.#removed !== undefined) {",
    replace: "    if (this.#removed !== undefined && this.#pending.length === 0) {",
    also: [
      { file: COMPACTION_JOB, find: "isReplayed || batch.lastOffset + 1 >= endOffset ?", replace: "isReplayed ?" },
      // So that it is met often.
      { file: REWRITER, find: "output.hasRoom(next, rules, objectBytes)) continue;", replace: "output.ranges.length < 2) continue;" },
    ],
  },
  {
    name: "cleaned-range-without-times",
    scenario: "compaction",
    harm: "a range that log compaction has written says that its records are older than they are",
    file: REWRITE_JOB,
    find: "Math.max(this.#maxTimestampMs ?? 0, block.maxTimestampMs)",
    replace: "Math.min(this.#maxTimestampMs ?? block.maxTimestampMs, this.#pending[0]!.maxTimestampMs)",
  },
  {
    name: "wal-keeps-what-was-cleaned",
    scenario: "compaction",
    minutes: 2,
    harm: "the owner reads old records from its WAL long after log compaction has removed them, and their tombstones from objects, where they have gone too",
    file: "src/storage/stream/stream-log.ts",
    find: "    this.#notedCompactedEnd = Math.max(this.#notedCompactedEnd, endOffset);",
    replace: "    this.#notedCompactedEnd = Math.min(endOffset, 0);",
  },
  {
    name: "compaction-outlives-its-policy",
    scenario: "forks",
    harm: "a run of log compaction removes records after the topic's policy was changed to delete",
    file: EVALUATE,
    find: '    return compaction === undefined || this.draft.getTopic(stream.topicId)?.configs.get("cleanup.policy") === compaction.policy;',
    replace: "    return compaction === undefined || stream.partition >= 0;",
    also: [
      {
        file: COMPACTION,
        find: "        return now !== undefined && topicRules.get(now).isCompacted && ",
        replace: "        return now !== undefined && ",
      },
      // So that it is met often.
      {
        file: REWRITER,
        find: "        rules.onReplacing();\n",
        replace: "        await this.#options.limiter.spend(0.7 * this.#options.limiter.bytesPerSecond);\n        rules.onReplacing();\n",
      },
    ],
  },
  {
    name: "coordinators-compacted",
    scenario: "crowded",
    harm: "log compaction cleans the topics of the coordinators, which they rewrite by themselves",
    file: COMPACTION,
    find: "      if (topic === undefined || topic.isInternal) continue;",
    replace: "      if (topic === undefined) continue;",
    // So that it is met within minutes.
    also: [
      { find: "const WORTHWHILE_MS = 6 * 3_600_000;", replace: "const WORTHWHILE_MS = 100;" },
      { find: 'Math.max(this.#options.config.getNumber("log.cleaner.backoff.ms"), 10)', replace: "100" },
      {
        file: "test/sim/scenario-sizes.ts",
        find: "    checkpointBatches: random.pick([5, 50, 500]),\n",
        replace: "    checkpointBatches: 1,\n    uploadIntervalMs: 200,\n",
      },
    ],
  },
  {
    name: "keys-share-hashes",
    scenario: "compaction",
    harm: "log compaction takes two keys for one, and removes the older record",
    file: KEY_MAP,
    find: "    const sifted = this.#tables.siftRecords(",
    replace: "    shortenHashes(this.#table);\n    const sifted = this.#tables.siftRecords(",
    also: [{ find: "const MAX_LOAD = 0.8;\n", replace: `const MAX_LOAD = 0.8;\n${SHORTEN_HASHES}` }],
  },
  {
    name: "merge-leaves-checkpoint",
    scenario: "compaction",
    harm: "a merge copies a checkpoint, and the partition goes on with the old one, whose object is deleted",
    file: "src/metadata/edits/range-replacement.ts",
    find: "checkpoint: hasCheckpoint && checkpoint !== undefined ? { object, endOffset: checkpoint.endOffset } : checkpoint,",
    replace: "checkpoint,",
  },
  {
    name: "fork-holds-no-objects",
    scenario: "forks",
    harm: "objects that a fork shares with its source are deleted with the source",
    file: "src/metadata/image-draft.ts",
    find: "    this.#objects.referAll(topic.partitions, 1);\n",
    replace: "",
  },
  {
    name: "fork-keeps-producers",
    scenario: "forks",
    harm: "the first batch that a producer sends to a fork is taken for one that it has sent to the source",
    file: "src/partition/opening/log-loader.ts",
    find: "        log.leaveSource();\n",
    replace: "",
  },
  {
    name: "fork-keeps-transactions-open",
    scenario: "forks",
    harm: "a transaction that was open where a topic was forked stays open in the fork, and read_committed readers wait for ever",
    file: REGISTRY,
    find: "        if (room !== undefined) this.#abortOrphans(log, orphans, room);\n",
    replace: "        room?.release();\n",
  },
  {
    name: "fork-ends-within-batch",
    scenario: "forks",
    harm: "a topic is forked within a batch, and the offsets behind its end are given twice",
    file: "src/api/topics/topic-fork.ts",
    find: "      return offset >= end ? offset : storage.findBorder({ topicId, partition }, offset);",
    replace: "      return offset;",
  },
  {
    name: "fork-of-compacted-past",
    scenario: "forks",
    harm: "a topic is forked where log compaction has removed the values of that time",
    file: "src/controller/fork-check.ts",
    find: "    const first = Math.max(logStartOffset, forkLimit);",
    replace: "    const first = logStartOffset;",
  },
];
