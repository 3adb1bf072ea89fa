/**
 * Clients go on where they stopped in the cluster of `test/fixtures/release-7466fd3`. The broker runs in this process, and its clock says
 * that the kill was a moment ago. Otherwise the open transactions and the groups would have expired.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { SystemClock } from "../../../../src/base/system/system-clock.ts";
import { makeSystemWorld } from "../../../../src/broker/system-world.ts";
import { type Broker, buildBroker } from "../../../../src/broker/wire-up.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import expected from "../../../fixtures/release-7466fd3/expected.json";
import { ask, BEFORE_KILL, readOffset } from "../../../fixtures/release-7466fd3/questions.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { createTopicRaw, fetchAll, produceBatch } from "../../../support/raw-client.ts";
import { encodeBatch } from "../../../support/record-batch.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { hasAddon } from "../../../unit/protocol/block-codecs.ts";
import { RecordingLogger } from "../../../unit/support/recording-telemetry.ts";
import { RawTransactionalProducer, readCommitted } from "../../kafka/transactions-raw.ts";

const FIXTURE = join(import.meta.dir, "../../../fixtures/release-7466fd3");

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

test.skipIf(!hasAddon)(
  "data of commit 7466fd3 is read completely, and producers, groups and an open transaction go on",
  async () => {
    using folder = new TemporaryFolder("stored-data");
    expect(Bun.spawnSync(["tar", "-xzf", join(FIXTURE, "cluster.tar.gz"), "-C", folder.path]).exitCode).toBe(0);
    const [port = 0] = getFreePorts(1);
    let broker = await startBroker(folder.path, port);
    let connection = await KafkaConnection.open(port);
    expect(await ask(connection)).toEqual(BEFORE_KILL);

    const { nextSequence, ...identity } = expected.idempotent;
    const send = (baseSequence: number) =>
      produceBatch(connection, "words", 1, encodeBatch({ values: [`number ${baseSequence}`], ...identity, baseSequence }));
    // The last batch again is known, and the next one follows.
    expect(await send(nextSequence - 1)).toEqual({ errorCode: 0, baseOffset: nextSequence - 1 });
    expect(await send(nextSequence)).toEqual({ errorCode: 0, baseOffset: nextSequence });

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
