/** Planted bugs of transactions that the simulator's clients must notice. */
import type { Mutant } from "../mutant.ts";

export const TRANSACTION_MUTANTS: readonly Mutant[] = [
  {
    name: "markers-before-decision",
    hiddenBy:
      "what is appended in one turn lies in one WAL commit, which is there as a whole or not at all; in commits of their own: each-marker-durable-before-decision",
    scenario: "crowded",
    harm: "markers are written before the decision is durable",
    file: "src/transaction/transaction-shard.ts",
    find: "    const failure = this.#append(entry, next, () => {\n      const complete",
    replace:
      '    void this.#options.markers.write(\n      { producerId: next.producerId, producerEpoch: next.producerEpoch, isCommit: next.state === "PrepareCommit", coordinatorEpoch: this.#log.log.leaderEpoch, transactionVersion: next.clientVersion },\n      [...next.partitions.values()],\n      this.#closing.signal,\n    );\n    const failure = this.#append(entry, next, () => {\n      const complete',
  },
  {
    name: "each-marker-durable-before-decision",
    // Clients see it only if the broker dies in those milliseconds, and the producer does not repeat its commit. That takes many seeds.
    tests: ["test/unit/transaction/release-order.test.ts"],
    harm: "markers are written, each durable before the next, and then the decision",
    file: "src/transaction/transaction-shard.ts",
    find: "    const failure = this.#append(entry, next, () => {\n      const complete",
    replace:
      '    const early = { producerId: next.producerId, producerEpoch: next.producerEpoch, isCommit: next.state === "PrepareCommit", coordinatorEpoch: this.#log.log.leaderEpoch, transactionVersion: next.clientVersion };\n    for (const partition of next.partitions.values()) await this.#options.markers.write(early, [partition], this.#closing.signal);\n    const failure = this.#append(entry, next, () => {\n      const complete',
  },
  {
    name: "end-answered-before-decision",
    scenario: "crowded",
    harm: "EndTxn is answered before the decision is durable",
    file: "src/transaction/transaction-shard.ts",
    find: "    if (failure !== undefined) resolve(failure);\n    return promise;\n  }\n\n  /**\n   * Writes the markers",
    replace: "    resolve(failure ?? identityOf(next));\n    return promise;\n  }\n\n  /**\n   * Writes the markers",
  },
  {
    name: "timeout-without-epoch",
    scenario: "crowded",
    harm: "a transaction whose time is up is aborted, and its producer goes on under the same epoch",
    file: "src/transaction/transaction-rules.ts",
    find: "  const clientVersion = serverVersion === 2 ? 2 : 0;",
    replace: "  const clientVersion = 0;",
    also: [
      {
        file: "src/transaction/transaction-entry.ts",
        find: "    else if (isFence) epochs = { producerEpoch: raised, lastProducerEpoch: NO_EPOCH };",
        replace: "    else if (isFence) epochs = { producerEpoch, lastProducerEpoch: NO_EPOCH };",
      },
    ],
  },
  {
    name: "open-transaction-read",
    scenario: "crowded",
    harm: "the last stable offset does not mind what is open",
    file: "src/partition/transaction-state.ts",
    find: "    if (firstOffset < this.#firstUnstable) this.#firstUnstable = firstOffset;",
    replace: "",
  },
  {
    name: "oldest-open-ignored",
    scenario: "crowded",
    harm: "the last stable offset follows the newest open transaction, not the oldest",
    file: "src/partition/transaction-state.ts",
    find: "    if (firstOffset < this.#firstUnstable) this.#firstUnstable = firstOffset;",
    replace: "    this.#firstUnstable = firstOffset;",
  },
  {
    name: "aborted-index-not-restored",
    scenario: "crowded",
    harm: "which transactions were aborted is not brought back from the checkpoint",
    file: "src/partition/partition-log.ts",
    find: "    this.#transactions.restore(open, checkpoint.aborted);",
    replace: "    this.#transactions.restore(open, checkpoint.aborted.copy(0));",
  },
  {
    name: "open-transactions-not-restored",
    scenario: "crowded",
    harm: "which transactions are open is not brought back from the checkpoint",
    file: "src/partition/partition-log.ts",
    find: "    this.#transactions.restore(open, checkpoint.aborted);",
    replace: "    this.#transactions.restore([], checkpoint.aborted);",
    also: [
      {
        find: "      if (producer.transactionFirstOffset !== NO_OFFSET) open.push([producer.transactionFirstOffset, producer.producerId]);",
        replace: "",
      },
      {
        find: "      this.#producers.restore(producer);",
        replace: "      this.#producers.restore({ ...producer, transactionFirstOffset: NO_OFFSET });",
      },
    ],
  },
  {
    name: "aborted-list-cut-short",
    scenario: "crowded",
    harm: "a reader is told of the first aborted transaction only",
    file: "src/partition/producers/aborted-transactions.ts",
    find: "< endOffset) found.push(toTransaction(row));",
    replace: "< endOffset && found.length === 0) found.push(toTransaction(row));",
  },
  {
    name: "epoch-not-checked-on-produce",
    hiddenBy: "the coordinator, asked before a transaction's first batch, knows the epoch too; without both: fenced-producer-writes",
    scenario: "crowded",
    harm: "a partition takes batches of an epoch that has ended",
    file: "src/partition/producer-state.ts",
    find: "    if (epoch < knownEpoch) return STALE_EPOCH;",
    replace: "",
  },
  {
    name: "fenced-producer-writes",
    scenario: "crowded",
    harm: "neither partition nor coordinator minds that a producer was fenced",
    file: "src/partition/producer-state.ts",
    find: "    if (epoch < knownEpoch) return STALE_EPOCH;",
    replace: "",
    also: [
      {
        file: "src/transaction/transaction-rules.ts",
        find: '  if (producerEpoch !== request.producerEpoch) return refuse("producer-fenced");\n  if (state === "PrepareCommit"',
        replace: '  if (state === "PrepareCommit"',
      },
    ],
  },
  {
    name: "fence-not-durable",
    scenario: "crowded",
    harm: "a producer is told its epoch before the log has it",
    file: "src/transaction/transaction-shard.ts",
    find: "    const failure = await this.#store(entry, decided.next);\n    this.#entries.pack(entry);\n    return failure ?? {",
    replace: "    void this.#store(entry, decided.next);\n    return {",
  },
  {
    name: "offsets-visible-before-commit",
    scenario: "crowded",
    harm: "offsets of a transaction count before it is committed",
    file: "src/group/offsets/apply-offsets.ts",
    find: "    pending.put(producerId, groupId, at, committed);\n",
    replace: "    pending.put(producerId, groupId, at, committed);\n    offsets.put(groupId, at, committed);\n",
  },
  {
    name: "offsets-lost-with-restart",
    scenario: "crowded",
    harm: "offsets of a transaction whose marker comes after a restart are forgotten",
    file: "src/group/coordinator-shard.ts",
    find: "      onOffset: (groupId, at, committed, producerId, isRestated) => this.#applyOffset(groupId, at, committed, producerId, isRestated),",
    replace:
      "      onOffset: (groupId, at, committed, producerId, isRestated) => {\n        if (producerId === undefined) this.#applyOffset(groupId, at, committed, producerId, isRestated);\n      },",
  },
  {
    name: "load-skips-last-record",
    scenario: "crowded",
    harm: "a coordinator begins without the last record of its log",
    file: "src/transaction/transaction-shard.ts",
    find: "          onTransaction: (id, fields) => this.#replay(id, fields),",
    replace:
      "          onTransaction: (id, fields) => {\n const self = this as unknown as { held?: () => void };\n const { held } = self;\n self.held = () => this.#replay(id, fields);\n held?.();\n },",
  },
  {
    name: "partitions-added-before-durable",
    scenario: "crowded",
    harm: "a partition is said to be in the transaction before the log has it",
    file: "src/transaction/transaction-shard.ts",
    find: '    const failure = await this.#store(entry, decided.next);\n    if (failure !== "record-too-large"',
    replace: '    void this.#store(entry, decided.next);\n    const failure = undefined;\n    if (failure !== "record-too-large"',
  },
  {
    name: "expected-partitions-not-stored",
    scenario: "crowded",
    harm: "a transaction takes partitions of the one before, although its record does not list them",
    file: "src/transaction/transaction-records.ts",
    find: "new Map([...fields.partitions, ...expected])",
    replace: "fields.partitions",
  },
  {
    name: "completed-before-markers",
    scenario: "crowded",
    harm: "the completion and the next transaction are written while the markers are still on their way",
    file: "src/transaction/transaction-shard.ts",
    find: "      const results = await markers.write(marker, left, this.#closing.signal);",
    replace:
      '      void this.#options.clock.sleep(20).then(() => markers.write(marker, [...all], this.#closing.signal));\n      const results: string[] = left.map(() => "written");',
    also: [{ find: "    while (left.length > 0) {", replace: "    const all = left;\n    while (left.length > 0) {" }],
  },
  {
    name: "markers-not-sent-again",
    scenario: "crowded",
    harm: "what was decided and not completed when the coordinator died gets no markers",
    file: "src/transaction/transaction-shard.ts",
    find: "      unfinished += 1;\n      void this.#finish(",
    replace: "      unfinished += 1;\n      if (unfinished < 0) void this.#finish(",
  },
  {
    name: "failed-marker-forgotten",
    scenario: "crowded",
    harm: "a marker that could not be written now is taken for written",
    file: "src/transaction/transaction-shard.ts",
    find: "      if (left.length === 0) break;\n      await markerRetries.pause(MARKER_RETRY_MS);",
    replace: "      break;\n      await markerRetries.pause(MARKER_RETRY_MS);",
  },
];
