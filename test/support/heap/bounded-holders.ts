/** What may grow with use, because the product limits it. Each holder is named as `census.ts` names it. */

interface TestedLimit {
  readonly limit: string;
  /** The file below test/, and the title of the test that fails without the limit. */
  readonly test: readonly [file: string, title: string];
}

/** A new holder belongs here. `unit/bounded-holders.test.ts` looks its test up. */
export const TESTED_HOLDERS: Readonly<Record<string, TestedLimit>> = {
  "RecentLog.#routine": {
    limit: "RECENT_LINES",
    test: ["unit/telemetry/recent-log.test.ts", "routine lines are bounded, and do not push out a warning"],
  },
  "RepeatedRequests.#byHash": {
    limit: "MAX_KEPT_BYTES",
    test: ["unit/api/fetch/repeated-fetches.test.ts", "the kept requests have a limit, and unused ones are forgotten"],
  },
  "TransactionState.#notUploaded": {
    limit: "the markers that were only in the WAL when the last one became durable",
    test: [
      "unit/partition/transaction-state.test.ts",
      "an ended transaction is forgotten when a marker becomes durable after its own was uploaded",
    ],
  },
  "BatchIndex.#pages": {
    limit: "the batches that are still in the WAL",
    test: [
      "unit/storage/stream/batch-index.test.ts",
      "an index whose oldest rows go as new ones come takes little more memory than its rows",
    ],
  },
  "GroupHistory.#rebalances": {
    limit: "MAX_ENTRIES",
    test: [
      "unit/group/history/group-history.test.ts",
      "a flood of other groups pushes out a group's rebalances, but not the expiry of its offsets",
    ],
  },
  "RetainedTails.#runs": {
    limit: "the batches that are still in the WAL",
    test: ["unit/storage/stream/retained-tails.test.ts", "references go when the WAL has reused their place, or when they are too many"],
  },
  "a timer of StructuredLogger": {
    limit: "maxKinds for each event",
    test: [
      "unit/telemetry/logger.test.ts",
      "ever new client ids: what is written and remembered is bounded, and nothing is lost from the count",
    ],
  },
  "StructuredLogger.#repetitions": {
    limit: "maxKinds for each event",
    test: [
      "unit/telemetry/logger.test.ts",
      "ever new client ids: what is written and remembered is bounded, and nothing is lost from the count",
    ],
  },
};

/** These limits are known only from reading the code. Move entries to the list above, and add none. */
export const UNTESTED_HOLDERS: Readonly<Record<string, string>> = {
  "RecentLog.#severe": "RECENT_LINES",
  "TopicWatch.#changed": "twice MOST_CHANGES",
  "OwnershipLog.#entries": "OWNERSHIP_ENTRIES_MAX",
  "LagHistory.#deletionSteps": "DELETIONS_MAX",
  "HandOver.#notes": "NOTES_MAX",
  "Arrivals.#guardEndsMs": "the partitions that have arrived within AFTER_MOVE_MS, or AFTER_TAKEOVER_MS",
  "ShareMetrics.#counts": "MAX_COUNTED",
  "ClientMetrics.#instances": "MAX_INSTANCES",
  "Ring.#cells": "a day of the console's charts",
  "Module.listEvents": "the events in the metadata log",
  "Module.uuids": "CELLS of known-names.ts",
  "Module.names": "CELLS of known-names.ts",
  "ClientSeriesTable.#clients": "MAX_INSTANCES",
  "ObjectMap.#map": "the objects in the bucket",
  "Columns.objects": "the objects in the bucket",
};

export const BOUNDED_HOLDERS: readonly string[] = Object.keys({ ...TESTED_HOLDERS, ...UNTESTED_HOLDERS });
