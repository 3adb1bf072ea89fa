/** Planted bugs whose harm needs a moment that the simulator meets only once in dozens of seeds, or never. Unit tests make that moment. */
import type { Mutant } from "../mutant.ts";
import { EACH_CHANGE_IS_NEW } from "../sim/broker.ts";

export const RARE_RULES: readonly Mutant[] = [
  {
    name: "floor-not-checked",
    harm: "a slot below the floor is taken for won",
    file: "src/metadata/log/slot-writer.ts",
    find: '    return slot >= lowest ? "won" : "lost";',
    replace: '    return lowest >= 0 ? "won" : "lost";',
    tests: ["test/unit/metadata/log/metadata-log.test.ts"],
  },
  {
    name: "change-made-twice-after-404",
    harm: "a PUT of unknown outcome whose slot is not there yet counts as not written, arrives late, and the log does not remember whose change it holds",
    file: "src/metadata/log/slot-writer.ts",
    find: "        if (signal.aborted) throw signal.reason;",
    replace:
      '        if (error instanceof Trouble && error.code === "store-outcome-unknown") return false as T;\n        if (signal.aborted) throw signal.reason;',
    also: EACH_CHANGE_IS_NEW,
    tests: ["test/unit/metadata/log/metadata-log.test.ts"],
  },
  {
    name: "listed-partitions-added-before-durable",
    harm: "a partition is said to be in the transaction while the record that lists it is still being written",
    file: "src/transaction/transaction-rules.ts",
    find: '  if (entry.isPending) return refuse("concurrent-transactions");\n  entry.takeExpected(',
    replace: "  if (entry.isPending) return DONE;\n  entry.takeExpected(",
    tests: ["test/unit/transaction/transaction-rules.test.ts"],
  },
  {
    name: "heartbeat-answered-early",
    harm: "a member is told its epoch and partitions before the log has them",
    file: "src/group/consumer/shard-consumer-groups.ts",
    find: "    const failure = await this.commit(group, plan.changes, records, () => {\n      group.isMetadataStale = false;\n      this.hear(group, request);\n      const member",
    replace:
      "    const failure = undefined as GroupError | undefined;\n    void this.commit(group, plan.changes, records, () => {\n      group.isMetadataStale = false;\n      this.hear(group, request);\n      const member",
    tests: ["test/unit/group/consumer/consumer-group.test.ts"],
  },
  {
    name: "static-epoch-not-checked",
    harm: "a static member that has left for a while goes on under its old epoch",
    file: "src/group/consumer/consumer-heartbeat.ts",
    find: "    return findEpochError(known, request) ?? { before: known, replaced: undefined };",
    replace: "    return { before: known, replaced: undefined };",
    tests: ["test/unit/group/consumer/consumer-group.test.ts"],
  },
  {
    name: "log-cut-before-durable",
    harm: "a coordinator's log begins later when its state is on the way to the log, but not durable",
    file: "src/coordinator/log-rewrite.ts",
    find: "    if (!(await log.allDurable())) return;\n",
    replace: "",
    also: [
      { find: "      if (!(await this.#log.allDurable())) return progress;\n", replace: "" },
      { find: "      await clock.sleep(Math.max(MIN_PAUSE_MS, PAUSE_TIMES * tookMs));\n", replace: "" },
      {
        find: "    while (!this.#log.isClosed && log.stream.committedEndOffset < writtenEnd) await",
        replace: "    if (writtenEnd < 0) await",
      },
    ],
    tests: ["test/unit/coordinator/log-rewrite.test.ts"],
  },
  {
    name: "changing-id-rewritten",
    harm: "a transactional id whose change is on its way to the log is written anew as it was",
    file: "src/transaction/transaction-state-records.ts",
    find: " || entry.isBeingWritten",
    replace: "",
    tests: ["test/unit/transaction/log-rewrite-model.test.ts"],
  },
  {
    name: "compaction-passes-checkpoint",
    harm: "batches above the newest checkpoint go, and with them the sequences of their producers",
    file: "src/maintenance/compaction/compaction.ts",
    find: "stateEnd: ranges.getStateEnd(stream),",
    replace: "stateEnd: Number.MAX_SAFE_INTEGER,",
    tests: ["test/unit/maintenance/compaction/compaction-run.test.ts"],
  },
  {
    name: "fork-of-half-compacted-past",
    harm: "a topic is forked while a run of log compaction has replaced some of its objects",
    file: "src/storage/compaction/rewriter.ts",
    find: "{ ...compaction, endOffset: range.endOffset };",
    replace: "{ ...compaction, endOffset: range.endOffset, forkLimit: 0 };",
    tests: ["test/unit/storage/compaction/rewriter.test.ts"],
  },
  {
    name: "fork-within-compacting-transaction",
    harm: "a topic is forked within a transaction that is committed later: the fork aborts it, and has lost what it has superseded",
    file: "src/maintenance/compaction/compaction-job.ts",
    find: "this.#open.size > 0 || hasKeysBehind ? plan.decidedEnd : endOffset;",
    replace: "endOffset;",
    tests: ["test/unit/maintenance/compaction/partition-compaction.test.ts"],
  },
  {
    name: "merge-replaces-what-was-cleaned",
    harm: "copies of a range take its place although log compaction or another merge has replaced it meanwhile",
    file: "src/controller/evaluate.ts",
    find: "      if (!isUnchanged) return undefined;\n",
    replace: "      if (!isUnchanged && ranges === undefined) return undefined;\n",
    tests: ["test/unit/controller/replacement.test.ts"],
  },
  {
    name: "abandon-log-start-in-tail",
    harm: "DeleteRecords has moved the log start into the lost tail, the commands fail, and all partitions stay offline",
    file: "src/recovery/abandonment.ts",
    find: "Math.min(view.logStartOffset, committedEndOffset)",
    replace: "view.logStartOffset",
    // The harm is a failed assertion, which the search for seeds switches off.
    tests: ["test/sim/machines/recovery.test.ts"],
  },
  {
    name: "queue-taken-for-slow-bucket",
    harm: "on a full network the WAL's queue grows to three times its target, and a small producer waits for over 2 s",
    file: "src/flow/network/delivery-window.ts",
    find: "if (isNetworkFull && tookMs > (this.#usualMs ?? 0)) return;",
    replace: "if (isNetworkFull && tookMs < 0) return;",
    tests: ["test/unit/flow/network/delivery-window.test.ts"],
  },
  {
    name: "stateless-tail-not-checked-again",
    harm: "a failover ends with a crash if a partition is opened or deleted while the size of its checkpoint is read",
    file: "src/partition/opening/stateless-tail.ts",
    find: `if (view === undefined || partitions.find(id.topicId, id.partition) !== undefined || !storage.isRecovering(id)) return false;
  const { leaderEpoch, logStartOffset, committedEndOffset } = view;`,
    replace: "const { leaderEpoch, logStartOffset, committedEndOffset } = view!;",
    tests: ["test/unit/partition/opening/stateless-tail.test.ts"],
  },
];
