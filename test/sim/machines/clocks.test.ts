// Slow: `npm test` leaves this file to CI.
/** One of two clocks, a broker's or the bucket's, is eight days off: when something is written, or when it is looked at later. */

import { expect, test } from "bun:test";
import { buildPlainBatch } from "../../../src/coordinator/plain-batch.ts";
import { RETRY_MINUTES } from "../../../src/partition/producers/idle-producers.ts";
import {
  addPartitionsToTxnApi,
  newAddPartitionsToTxnRequest,
  newAddPartitionsToTxnTopic,
} from "../../../src/protocol/messages/add-partitions-to-txn.ts";
import { describeTransactionsApi, newDescribeTransactionsRequest } from "../../../src/protocol/messages/describe-transactions.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { newOffsetFetchRequest, offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { commitRaw } from "../../support/group-scenes.ts";
import { fetchRequest, initProducerId, listOffset, type ProducerIdentity, produceBatch } from "../../support/raw-client.ts";
import { decodeKeyedBatches, encodeBatch } from "../../support/record-batch.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";
import { EXPIRY_SETTINGS, OFFSET_EXPIRY_SETTING } from "../faults/wrong-clocks.ts";
import { WALL_BASE_MS } from "../world/process.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";

const DAYS = 86_400_000;
const TRANSACTION_TIMEOUT_MS = 120_000;
const SETTINGS = [
  ...EXPIRY_SETTINGS,
  OFFSET_EXPIRY_SETTING,
  "transaction.state.log.num.partitions=1",
  "log.cleaner.backoff.ms=1000",
  "replaced.object.retention.ms=3600000",
];
const COMPACTED = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "1000" };

interface Clocks {
  readonly broker?: number;
  readonly bucket?: number;
}

/** One broker with one of everything that expires. */
class Scene extends ScriptedHosts {
  readonly #producer: ProducerIdentity;
  readonly #firstCleanedSlot: number | undefined;
  readonly #replacedKeys: readonly string[];

  constructor(clocks: Clocks) {
    super({ hosts: [{ kind: "device" }], settings: SETTINGS, sizes: { uploadIntervalMs: 1_000 } });
    this.setClocks(clocks);
    this.createTopic(1, "created", 1);
    this.createTopic(1, "appended", 1, { "message.timestamp.type": "LogAppendTime" });
    this.createTopic(1, "table", 1, COMPACTED);
    this.#producer = this.ask(1, initProducerId);
    this.#sendFirstBatch();
    this.produce("appended", "a");
    for (const [key, value] of [
      ["gone", "old"],
      ["gone", undefined],
      ["last", "new"],
    ]) {
      const record = { key: Buffer.from(key!), value: value === undefined ? null : Buffer.from(value) };
      const { bytes } = buildPlainBatch([record], WALL_BASE_MS, tableCrc32c);
      expect(this.ask(1, (connection) => produceBatch(connection, "table", 0, bytes)).errorCode).toBe(0);
    }
    for (const keyType of [0, 1]) {
      this.ask(1, (connection) => connection.request(findCoordinatorApi, 2, newFindCoordinatorRequest({ key: "any", keyType })));
    }
    this.run(3_000);
    this.ask(1, (connection) => commitRaw(connection, "readers", "created", [1n]));
    this.#beginTransaction("idle", []);
    this.#beginTransaction("open", [0]);
    this.run(20_000);
    this.#firstCleanedSlot = this.#getFirstCleanedSlot();
    this.#replacedKeys = [...this.image.garbage.values()].map(({ object }) => object.key);
  }

  setClocks({ broker = 0, bucket = 0 }: Clocks): void {
    this.faults.clockOffsetsMs.set(this.hosts[0]!.address, broker);
    this.faults.bucketClockOffsetMs = bucket;
  }

  readTransaction(transactionalId: string): string {
    const request = newDescribeTransactionsRequest({ transactionalIds: [transactionalId] });
    return this.ask(1, (connection) => connection.request(describeTransactionsApi, 0, request)).transactionStates[0]!.transactionState;
  }

  listKept(): Record<string, boolean> {
    const hasRecords = (topic: string): boolean => this.ask(1, (connection) => listOffset(connection, topic, 0, -2n)).offset === 0n;
    const fetched = this.ask(1, (connection) => connection.request(fetchApi, 12, fetchRequest("table", 0, 0, { maxWaitMs: 1_000 })));
    const table = decodeKeyedBatches(fetched.responses[0]!.partitions[0]!.records as Uint8Array);
    const offsets = newOffsetFetchRequest({ groupId: "readers", topics: null });
    return {
      records: hasRecords("created"),
      recordsWithBrokerTime: hasRecords("appended"),
      tombstone: table.some(({ value }) => value === null),
      uncleanedRanges: this.#getFirstCleanedSlot() === this.#firstCleanedSlot,
      replacedObjects: this.#replacedKeys.some((key) => this.image.garbage.get(key) !== undefined),
      committedOffset: this.ask(1, (connection) => connection.request(offsetFetchApi, 7, offsets)).topics.length === 1,
      transactionalId: this.readTransaction("idle") === "Empty",
      transaction: this.readTransaction("open") === "Ongoing",
      producerState: this.#sendFirstBatch() === 0,
    };
  }

  #getFirstCleanedSlot(): number | undefined {
    return this.image.getPartitionState(this.image.getTopic("table")!.topicId, 0)!.uncleaned?.[0]?.slot;
  }

  #sendFirstBatch(): number {
    const batch = encodeBatch({ values: ["a"], ...this.#producer, baseSequence: 0 });
    const { errorCode, baseOffset } = this.ask(1, (connection) => produceBatch(connection, "created", 0, batch));
    expect(errorCode).toBe(0);
    return baseOffset;
  }

  #beginTransaction(transactionalId: string, partitions: number[]): void {
    const init = { transactionalId, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS, producerId: -1n, producerEpoch: -1 };
    const producer = this.ask(1, (connection) => connection.request(initProducerIdApi, 4, newInitProducerIdRequest(init)));
    if (partitions.length === 0) return;
    const request = newAddPartitionsToTxnRequest({
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producer.producerId,
      v3AndBelowProducerEpoch: producer.producerEpoch,
      v3AndBelowTopics: [newAddPartitionsToTxnTopic({ name: "table", partitions })],
    });
    this.ask(1, (connection) => connection.request(addPartitionsToTxnApi, 3, request));
  }
}

/** An idle broker hears the bucket's time once a minute. */
const HEARD_MS = 75_000;
/** Producer state is kept for retries this long, whatever the clocks say. */
const RETRIES_OVER_MS = HEARD_MS + RETRY_MINUTES * 60_000;

/** What is gone `waitMs` after the clocks have changed. */
function listGone(before: Clocks, after: Clocks, waitMs = HEARD_MS): readonly string[] {
  const scene = new Scene(before);
  scene.setClocks(after);
  scene.run(waitMs);
  expect(scene.history.findings).toEqual([]);
  return Object.entries(scene.listKept()).flatMap(([name, isKept]) => (isKept ? [] : [name]));
}

test.each<[string, Clocks, Clocks]>([
  ["the broker's clock jumps ahead", {}, { broker: 8 * DAYS }],
  ["the broker's clock was behind", { broker: -8 * DAYS }, {}],
  ["the bucket's clock jumps ahead", {}, { bucket: 8 * DAYS }],
  ["the bucket's clock was behind", { bucket: -8 * DAYS }, {}],
])("nothing expires when %s", (_, before, after) => {
  expect(listGone(before, after)).toEqual([]);
  expect(listGone(before, after, RETRIES_OVER_MS)).not.toContain("producerState");
});

test("all of it expires when both clocks say so", () => {
  const later = { broker: 8 * DAYS, bucket: 8 * DAYS };
  const gone = listGone({}, later, RETRIES_OVER_MS);
  expect(gone).toHaveLength(9);
  expect(listGone({}, later)).toEqual(gone.filter((name) => name !== "producerState"));
});

test("a transaction that began while the clock was ahead times out all the same", () => {
  const scene = new Scene({ broker: 8 * DAYS });
  scene.setClocks({});
  scene.run(TRANSACTION_TIMEOUT_MS);
  expect(scene.readTransaction("open")).toBe("CompleteAbort");
});
