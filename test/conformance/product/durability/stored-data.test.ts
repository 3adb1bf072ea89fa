/**
 * Buckets and WALs that earlier releases left after kill -9 (`test/fixtures/release-*`): this release opens them completely and goes on
 * where the clients stopped. For commit 7466fd3 the broker's clock says that the kill was a moment ago, or the open transactions and the
 * groups would have expired.
 */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { makeSystemWorld } from "../../../../src/broker/system-world.ts";
import { type Broker, buildBroker } from "../../../../src/broker/wire-up.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { newOffsetFetchRequest, newOffsetFetchRequestGroup, offsetFetchApi } from "../../../../src/protocol/messages/offset-fetch.ts";
import { type Answers, FixtureBrokers } from "../../../fixtures/release-df883b9/brokers.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { createTopicRaw, fetchAll, type ProducerIdentity, produceBatch, readMetadata } from "../../../support/raw-client.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, testIf } from "../../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../../support/weir-process.ts";
import { hasAddon } from "../../../unit/protocol/block-codecs.ts";
import { RecordingLogger } from "../../../unit/support/recording-telemetry.ts";
import { insist, RawTransactionalProducer, readCommitted } from "../../kafka/transactions-raw.ts";

const FIXTURE = join(import.meta.dir, "../../../fixtures/release-7466fd3");

interface Expected {
  readonly killedAtMs: number;
  readonly records: Readonly<Record<string, readonly { readonly offset: number; readonly value: string }[]>>;
  /** Topics of one partition with the records "0", "1", ...; those of "long" are in an open transaction. */
  readonly counts: Readonly<Record<string, number>>;
  readonly idempotent: ProducerIdentity & { readonly nextSequence: number };
  readonly transaction: ProducerIdentity & { readonly nextSequence: number };
}

const expected: Expected = JSON.parse(readFileSync(join(FIXTURE, "expected.json"), "utf8"));

class ClockAtTheKill extends SystemClock {
  readonly #offsetMs = expected.killedAtMs + 1_000 - super.wallMs();

  override wallMs(): number {
    return super.wallMs() + this.#offsetMs;
  }
}

async function startBroker(folder: string, port: number): Promise<Broker> {
  const settings = {
    "node.id": 1,
    listeners: `PLAINTEXT://127.0.0.1:${port}`,
    "http.listener": "",
    wal: `file:${join(folder, "wal")}`,
    "object.store": `file:${join(folder, "store")}`,
    "producer.id.expiration.ms": 1_000_000_000,
  };
  const overrides = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
  const { config } = loadConfig({ environment: {}, overrides, inMemory: false, memoryLimitBytes: 2 ** 31, hostName: "localhost" });
  const onBug = (error: unknown): never => {
    throw error;
  };
  return buildBroker(config, { ...makeSystemWorld(config, new RecordingLogger(), onBug), clock: new ClockAtTheKill() });
}

async function readAll(connection: KafkaConnection): Promise<Expected["records"]> {
  const found: Record<string, { offset: number; value: string }[]> = {};
  for (const [name, records] of Object.entries(expected.records)) {
    const [topic = "", partition] = name.split("-");
    const all = await fetchAll(connection, topic, Number(partition), records[0]?.offset ?? 0);
    found[name] = all.map(({ offset, value }) => ({ offset, value: value.toString("latin1") }));
  }
  return found;
}

async function readOffset(connection: KafkaConnection, groupId: string): Promise<readonly (number | string | null)[]> {
  const request = newOffsetFetchRequest({ groups: [newOffsetFetchRequestGroup({ groupId, topics: null })] });
  const answer = await insist(
    () => connection.request(offsetFetchApi, 8, request),
    ({ groups }) => groups[0]?.errorCode ?? -1,
  );
  const partition = answer.groups[0]?.topics[0]?.partitions[0];
  return [Number(partition?.committedOffset), partition?.metadata ?? null];
}

test.skipIf(!hasAddon)(
  "data of commit 7466fd3 is read completely, and producers, groups and an open transaction go on",
  async () => {
    using folder = new TemporaryFolder("stored-data");
    expect(Bun.spawnSync(["tar", "-xzf", join(FIXTURE, "cluster.tar.gz"), "-C", folder.path]).exitCode).toBe(0);
    const [port = 0] = getFreePorts(1);
    let broker = await startBroker(folder.path, port);
    let connection = await KafkaConnection.open(port);
    const topics = (await readMetadata(connection, null)).topics.map(({ name }) => name ?? "");
    expect(topics.filter((name) => !name.startsWith("__")).toSorted()).toEqual(["brief", "cut", "long", "many", "paid", "words"]);
    expect(await readAll(connection)).toEqual(expected.records);
    for (const [topic, count] of Object.entries(expected.counts)) {
      const values = (await fetchAll(connection, topic, 0)).map(({ value }) => value.toString("latin1"));
      expect(values).toEqual(Array.from({ length: count }, (_, index) => String(index)));
    }
    expect(await readOffset(connection, "classic")).toEqual([2, "noted"]);
    expect(await readOffset(connection, "modern")).toEqual([3, ""]);
    expect(await readOffset(connection, "paying")).toEqual([1, ""]);

    const { nextSequence, ...identity } = expected.idempotent;
    const send = (baseSequence: number) =>
      produceBatch(connection, "words", 1, encodeBatch({ values: [`number ${baseSequence}`], ...identity, baseSequence }));
    // The last batch again is known, and the next one follows.
    expect(await send(nextSequence - 1)).toEqual({ errorCode: 0, baseOffset: nextSequence - 1 });
    expect(await send(nextSequence)).toEqual({ errorCode: 0, baseOffset: nextSequence });

    expect((await readCommitted(connection, "paid")).values).toEqual(["kept"]);
    // By the broker's clock.
    const timestampMs = expected.killedAtMs;
    const producer = new RawTransactionalProducer(connection, "open", 2);
    producer.resume(expected.transaction, expected.transaction.nextSequence);
    expect(await producer.produce("paid", ["pending 4"], { timestampMs })).toBe(0);
    expect(await producer.end(true)).toBe(0);
    const committed = ["kept", "pending 1", "pending 2", "pending 3", "pending 4"];
    while ((await readCommitted(connection, "paid")).values.length < committed.length) await Bun.sleep(5);
    // A producer that starts over aborts what it left open.
    const next = new RawTransactionalProducer(connection, "long", 2);
    expect(await next.init()).toBe(0);
    expect(await next.produce("long", ["anew"], { timestampMs })).toBe(0);
    expect(await next.end(true)).toBe(0);
    while ((await readCommitted(connection, "long")).values.length === 0) await Bun.sleep(5);
    expect((await readCommitted(connection, "long")).values).toEqual(["anew"]);
    expect((await createTopicRaw(connection, "later")).errorCode).toBe(0);
    connection.close();
    expect(await broker.drain("test", 20_000)).toBe(true);

    broker = await startBroker(folder.path, port);
    connection = await KafkaConnection.open(port);
    expect((await readCommitted(connection, "paid")).values).toEqual(committed);
    expect(await readOffset(connection, "paying")).toEqual([2, ""]);
    expect((await fetchAll(connection, "words", 1)).length).toBe(nextSequence + 1);
    connection.close();
    expect(await broker.drain("test", 20_000)).toBe(true);
  },
  300_000,
);

testIf(hasWeir, weirMissing)("three brokers open the data of commit df883b9 completely, with its users and their permissions", async () => {
  using folder = new TemporaryFolder("stored-data");
  const fixture = join(import.meta.dir, "../../../fixtures/release-df883b9");
  await mustRunTool(["tar", "-xzf", join(fixture, "cluster.tar.gz"), "-C", folder.path]);
  const before: Answers = JSON.parse(readFileSync(join(fixture, "expected.json"), "utf8"));
  await using cluster = await FixtureBrokers.start(folder.path, weirExecutable);
  expect(await cluster.ask()).toMatchObject(before);

  const [allowed, byPrefix, denied, wrongPassword] = await Promise.all([
    cluster.runAs("alice", "consume orders --partition 2 --from 3 --until-end"),
    cluster.runAs("bob", "consume table --from 13 --until-end"),
    cluster.runAs("bob", "consume table-fork --from 13 --until-end"),
    cluster.runAs("alice", "topic list", "wrong"),
  ]);
  expect([allowed.stdout, byPrefix.stdout, denied.stdout]).toEqual(["in the WAL 2.2\n", "table\n", ""]);
  expect(denied.stderr).toContain("topic-authorization-failed");
  expect(wrongPassword.stderr).toMatch(/authentication/i);

  await cluster.run("produce table-fork --key-separator =", "e=later\n");
  expect((await cluster.readTopic("table-fork")).at(-1)).toMatchObject({ offset: 14, value: "later" });
  for (const broker of cluster.brokers) expect(await broker.stop()).toBe(0);
  await mustRunTool([weirExecutable, "audit", "--scrub", "--override", `object.store=file:${join(folder.path, "store")}`]);
});
