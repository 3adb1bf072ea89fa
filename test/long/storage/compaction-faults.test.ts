/**
 * A compacted partition goes back and forth between two processes, by kill -9 and by SIGTERM, while runs and merges follow each other without a pause. Each time a
 * transaction is open, and readers of both isolation levels are in the middle of the log.
 */
import { expect } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { buildBatch, iterateRecords } from "../../../src/protocol/records.ts";
import { until } from "../../chaos/broker-pair.ts";
import { fetchBatches, RawTransactionalProducer, waitSettled } from "../../conformance/kafka/transactions-raw.ts";
import { EAGER_TOPIC } from "../../conformance/support/keyed-transactions.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, readMetadata } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";

const TOPIC = "table";
const ROUNDS = 10;
const TRANSACTIONS_PER_ROUND = 10;
const KEYS = 200;
const FETCH_BYTES = 400;
const SETTINGS = {
  "cluster.brokers": "many",
  "auto.leader.rebalance.enable": "false",
  "transaction.state.log.num.partitions": "1",
  "upload.interval.ms": "20",
  "log.cleaner.backoff.ms": "10",
  "merge.interval.ms": "300",
};

type Entry = readonly [key: string, value: string | null];

const tableOf = (entries: readonly Entry[]) => Object.fromEntries([...new Map(entries)].filter(([, value]) => value !== null));

/** Records of transactions that are aborted have a header, by which a read_uncommitted reader leaves them out. */
class Reader {
  readonly entries: Entry[] = [];
  readonly #topic: string;
  readonly #isCommittedOnly: boolean;
  #offset = 0;

  constructor(topic: string, isCommittedOnly: boolean) {
    this.#topic = topic;
    this.#isCommittedOnly = isCommittedOnly;
  }

  /** False at the end of the log. */
  async poll(connection: KafkaConnection): Promise<boolean> {
    const from = { topic: this.#topic, offset: this.#offset, isCommittedOnly: this.#isCommittedOnly, maxBytes: FETCH_BYTES };
    const { next, end } = await fetchBatches(connection, from, (batch) => {
      for (const { key, value, headers } of iterateRecords(batch, 0)) {
        if (this.#isCommittedOnly || headers.length === 0)
          this.entries.push([Buffer.from(key!).toString(), value && Buffer.from(value).toString()]);
      }
    });
    this.#offset = next;
    return next < end;
  }

  async readOn(connection: KafkaConnection): Promise<readonly Entry[]> {
    while (await this.poll(connection));
    return this.entries;
  }
}

/** Opens a transaction, and answers whether it is to be committed. Its records are added to `committed` then. */
async function begin(producer: RawTransactionalProducer, random: SeededRandom, committed: Entry[]): Promise<boolean> {
  const isCommit = random.chance(70);
  const entries = Array.from(
    { length: 20 },
    (): Entry => [`k${random.nextInt(KEYS)}`, random.chance(20) ? null : `${random.nextInt(1e9)}`],
  );
  const headers = isCommit ? [] : [{ key: "aborted", value: null }];
  const records = entries.map(([key, value]) => ({
    timestamp: BigInt(Date.now()),
    key: Buffer.from(key),
    value: value === null ? null : Buffer.from(value),
    headers,
  }));
  const errorCode = await producer.produceBatch(TOPIC, records.length, (sender) =>
    buildBatch({ records, ...sender, producerId: BigInt(sender.producerId), transactional: true }, tableCrc32c),
  );
  expect(errorCode).toBe(0);
  if (isCommit) committed.push(...entries);
  return isCommit;
}

testIf(hasWeir, weirMissing)(
  "readers end with the last value of each key, and a restore has every committed record",
  async () => {
    using folder = new TemporaryFolder("compaction-faults");
    await using started = new AsyncDisposableStack();
    const start = async (nodeId: number) => {
      const home = join(folder.path, `${nodeId}`);
      mkdirSync(home, { recursive: true });
      const settings = { ...SETTINGS, "node.id": `${nodeId}`, "object.store": `file:${folder.path}/store` };
      const weir = started.use(await WeirProcess.start({ folder: home, settings }));
      return { nodeId, weir, connection: started.use(await KafkaConnection.open(weir.kafkaPort)) };
    };
    const random = new SeededRandom(1);
    const committed: Entry[] = [];
    let owner = await start(1);
    await createTopicRaw(owner.connection, TOPIC, { configs: EAGER_TOPIC });
    let producer = new RawTransactionalProducer(owner.connection, TOPIC, 2);
    await producer.init();
    for (let round = 0; round < ROUNDS; round++) {
      const next = await start(3 - owner.nodeId);
      for (let count = 0; count < TRANSACTIONS_PER_ROUND; count++)
        expect(await producer.end(await begin(producer, random, committed))).toBe(0);
      const isCommit = await begin(producer, random, committed);
      const readers = [new Reader(TOPIC, true), new Reader(TOPIC, false)];
      for (const reader of readers) expect(await reader.poll(owner.connection)).toBe(true);
      await (round % 3 === 2 ? owner.weir.stop() : owner.weir.kill());
      owner = next;
      await until("the other broker has left", async () => (await readMetadata(next.connection, [])).brokers.length === 1 || undefined);
      producer = producer.over(owner.connection);
      expect(await producer.end(isCommit)).toBe(0);
      await waitSettled(owner.connection, TOPIC);
      for (const reader of readers) expect(tableOf(await reader.readOn(owner.connection))).toEqual(tableOf(committed));
    }
    const { weir, connection } = owner;
    await until("each key has one record", async () => (await new Reader(TOPIC, true).readOn(connection)).length <= KEYS || undefined);
    await mustRunTool([weirExecutable, "topic", "restore-uncleaned", TOPIC, "whole", "--bootstrap-server", weir.bootstrap]);
    expect(await new Reader("whole", true).readOn(connection)).toEqual(committed);
  },
  300_000,
);
