/** The state of partitions that has no budget: it is reported exactly, and harms no client. */
import { expect, test } from "bun:test";
import { observePartitionState } from "../../../src/broker/wire-client-state.ts";
import { judgeClientState } from "../../../src/client/admin/state-attention.ts";
import { PartitionLog } from "../../../src/partition/partition-log.ts";
import { PRODUCER_ENTRY_BYTES } from "../../../src/partition/producers/producer-table.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { toBytes } from "../support/checkpoints.ts";
import { settle } from "../support/manual-clock.ts";
import { endTransaction, produce, ScriptedGate } from "../support/transactions.ts";

const MINUTE_MS = 60_000;
const ABORTED_LIMIT = 100;

async function start(former?: ApiHarness) {
  const gate = new ScriptedGate();
  const api = new ApiHarness({}, former?.storage, former?.metadata, gate, { stateLimits: { total: 4 * PRODUCER_ENTRY_BYTES } });
  const { topicId } = api.metadata.image.getTopic("t") ?? api.metadata.addTopic("t", 2);
  const { clientState } = api.services;
  observePartitionState({ clientState, config: { memoryBytes: 256 * ABORTED_LIMIT }, metadata: api.metadata }, api.partitions);
  const log = await api.partitions.open(topicId, 0);
  if (!(log instanceof PartitionLog)) throw new Error(log);
  const read = (wanted: string) => clientState.report().find(({ kind }) => kind === wanted)!;
  const abort = async (fromEpoch: number, endEpoch: number): Promise<void> => {
    for (let epoch = fromEpoch; epoch < endEpoch; epoch++) {
      expect((await produce(api, { producerId: 7, epoch, sequence: 0 })).errorCode).toBe(0);
      endTransaction(api, log, { producerId: 7, producerEpoch: epoch + 1, isCommit: false });
    }
  };
  return { api, gate, log, topicId, read, abort, judge: () => judgeClientState(1, clientState.report()) };
}

test("aborted transactions are reported from their marker until retention or the log's end, also by the next leader", async () => {
  const first = await start();
  expect(first.read("aborted_transactions")).toMatchObject({ items: 0, bytes: 0 });
  await first.abort(0, 300);
  expect(first.read("aborted_transactions")).toMatchObject({ items: 300, bytes: first.log.aborted.memoryBytes });
  first.api.storage.checkpoints.set(`${first.topicId}-0`, toBytes(first.log.takeCheckpoint(true)!));
  first.api.partitions.close();
  for (const kind of ["aborted_transactions", "leader_epochs"]) expect(first.read(kind)).toMatchObject({ kind, items: 0, bytes: 0 });

  const { api, log, topicId, read } = await start(first.api);
  expect(read("aborted_transactions").items).toBe(300);
  api.metadata.setPartition(topicId, 0, { logStartOffset: 2 * 290 });
  await settle();
  expect(read("aborted_transactions")).toMatchObject({ items: 10, bytes: log.aborted.memoryBytes });
});

test("far above their limit, aborted transactions are a note that names the topic, and no client is rejected or forgotten", async () => {
  const { api, log, read, abort, judge } = await start();
  await abort(0, 79);
  expect(judge()).toEqual([]);
  await abort(79, 10 * ABORTED_LIMIT);
  const message = "Broker 1 has 1000 aborted transactions, and its limit is 100. The topic t has 1000 of them.";
  expect(judge()).toEqual([{ severity: "info", message, remedy: expect.stringContaining("Nothing is rejected") }]);
  expect(read("aborted_transactions").bytes).toBeGreaterThan(read("total").limitBytes!);
  expect(read("total").bytes).toBe(PRODUCER_ENTRY_BYTES);
  expect((await produce(api, { producerId: 8, sequence: 0, isTransactional: false })).errorCode).toBe(0);
  await api.clock.advance(60 * MINUTE_MS);
  expect(log.producerCount).toBe(2);
});

test("leader epochs are reported until retention passes them", async () => {
  let broker = await start();
  for (let leaderEpoch = 1; leaderEpoch <= 6; leaderEpoch++) {
    // An epoch without batches is replaced by the next one.
    if (leaderEpoch !== 3) await produce(broker.api, { producerId: -1, sequence: -1, isTransactional: false });
    broker.api.partitions.close();
    broker.api.metadata.setPartition(broker.topicId, 0, { leaderEpoch });
    broker = await start(broker.api);
  }
  expect(broker.read("leader_epochs").items).toBe(6);
  broker.api.metadata.setPartition(broker.topicId, 0, { logStartOffset: 4 });
  await settle();
  expect(broker.read("leader_epochs").items).toBe(2);
});

test("the verification of a rejected transaction ends when its producer has given up, and keeps the order until then", async () => {
  const { api, gate, read } = await start();
  const reject = async (producerId: number): Promise<void> => {
    gate.answers.push(ErrorCodes.COORDINATOR_NOT_AVAILABLE);
    expect((await produce(api, { producerId, sequence: 0, apiVersion: 11 })).errorCode).toBe(ErrorCodes.NOT_ENOUGH_REPLICAS);
  };
  for (let producerId = 1; producerId <= 50; producerId++) await reject(producerId);
  await api.clock.advance(20 * MINUTE_MS);
  expect(read("transaction_verifications").items).toBe(50);
  await reject(1);
  await api.clock.advance(15 * MINUTE_MS);
  expect(read("transaction_verifications").items).toBe(1);
  expect((await produce(api, { producerId: 1, sequence: 1, apiVersion: 11 })).errorCode).not.toBe(0);
  expect((await produce(api, { producerId: 1, sequence: 0, apiVersion: 11 })).errorCode).toBe(0);
  expect(read("transaction_verifications")).toMatchObject({ items: 0, bytes: 0 });
});
