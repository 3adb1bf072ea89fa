// Watches: src/maintenance/compaction test/conformance/kafka/applications
/**
 * A Kafka Connect worker keeps connectors, their state and their offsets in compacted topics, and reads all three when it starts. Here they are compacted while it writes them.
 * Its connector is MirrorMaker's, which copies a topic within the same broker.
 */
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { hasMirrorMaker, startConnect } from "../../conformance/kafka/applications/mirror-maker.ts";
import { noKafkaTools } from "../../conformance/support/clients.ts";
import { readWeirCompactedEnd } from "../../support/compacted-ends.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { getFreePorts } from "../../support/ports.ts";
import { createTopicRaw, fetchAll, listOffset, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const PARTITIONS = 8;
const SLICES = 20;
const SLICE_RECORDS = 50;
const STORES = ["config", "offset", "status"] as const;
const STEP_WITHIN_MS = 120_000;
const POLL_MS = 100;

class Worker {
  readonly #url: string;
  readonly #settingsFile: string;
  readonly #bootstrap: string;
  #program: ReturnType<typeof startConnect> | undefined;
  #lastLines: string[] = [];

  constructor(folder: string, bootstrap: string) {
    const [port = 0] = getFreePorts(1);
    this.#url = `http://127.0.0.1:${port}/connectors`;
    this.#bootstrap = bootstrap;
    this.#settingsFile = join(folder, "worker.properties");
    const settings = [
      `bootstrap.servers=${bootstrap}`,
      `listeners=http://127.0.0.1:${port}`,
      "group.id=connect",
      "offset.flush.interval.ms=50",
      ...["key", "value"].map((name) => `${name}.converter=org.apache.kafka.connect.converters.ByteArrayConverter`),
      ...STORES.flatMap((name) => [
        `${name}.storage.topic=connect-${name}`,
        `${name}.storage.segment.ms=500`,
        `${name}.storage.min.cleanable.dirty.ratio=0.01`,
        `${name}.storage.delete.retention.ms=0`,
      ]),
    ];
    writeFileSync(this.#settingsFile, settings.join("\n"));
  }

  async start(): Promise<void> {
    this.#program = startConnect("cli.ConnectDistributed", this.#settingsFile, (line) => {
      this.#lastLines = [...this.#lastLines.slice(-50), line];
    });
    await this.until("it lists connectors", async () => (await this.listConnectors()) !== undefined);
  }

  async stop(): Promise<void> {
    await this.#program?.stop(STEP_WITHIN_MS);
  }

  async until(what: string, isSo: () => Promise<boolean>): Promise<void> {
    for (const deadline = performance.now() + STEP_WITHIN_MS; !(await isSo()); await Bun.sleep(POLL_MS)) {
      if (performance.now() < deadline && this.#program?.hasExited !== true) continue;
      throw new Error(`waited in vain until ${what}\n${this.#lastLines.join("\n")}`);
    }
  }

  /** Undefined while it starts. */
  async listConnectors(): Promise<string[] | undefined> {
    const answer = await fetch(this.#url).catch(() => undefined);
    return answer?.ok === true ? ((await answer.json()) as string[]).sort() : undefined;
  }

  /** A connector that copies `topic` to NAME.TOPIC. */
  async addConnector(name: string, topic: string): Promise<void> {
    const settings = {
      "connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector",
      "source.cluster.alias": name,
      "source.cluster.bootstrap.servers": this.#bootstrap,
      "target.cluster.bootstrap.servers": this.#bootstrap,
      topics: topic,
      "tasks.max": "2",
    };
    const body = JSON.stringify(settings);
    const put = () => fetch(`${this.#url}/${name}/config`, { method: "PUT", headers: { "content-type": "application/json" }, body });
    // Refused while the worker joins its group.
    await this.until(`it takes connector ${name}`, async () => (await put()).ok);
  }

  async deleteConnector(name: string): Promise<void> {
    await this.until(`it deletes connector ${name}`, async () => (await fetch(`${this.#url}/${name}`, { method: "DELETE" })).ok);
  }
}

testIf(hasWeir && hasMirrorMaker, hasWeir ? noKafkaTools : weirMissing)(
  "a Kafka Connect worker continues where it was from compacted topics, without the connector that was deleted",
  async () => {
    using folder = new TemporaryFolder("connect");
    const settings = { "log.cleaner.backoff.ms": "200", "upload.interval.ms": "200" };
    await using weir = await WeirProcess.start({ folder: folder.path, settings });
    using connection = await KafkaConnection.open(weir.kafkaPort);
    // The records of `produceValues` are years old.
    await createTopicRaw(connection, "orders", { partitions: PARTITIONS, configs: { "retention.ms": "-1" } });
    const partitions = Array.from({ length: PARTITIONS }, (_, partition) => partition);
    let written = 0;
    const write = async (): Promise<void> => {
      const values = Array.from({ length: SLICE_RECORDS }, (_, index) => String(written + index));
      for (const partition of partitions) await produceValues(connection, "orders", partition, values);
      written += SLICE_RECORDS;
    };
    const isCopied = async (): Promise<boolean> => {
      const ends = await Promise.all(partitions.map((partition) => listOffset(connection, "kept.orders", partition, -1n)));
      return ends.every(({ offset }) => Number(offset) >= written);
    };

    const worker = new Worker(folder.path, weir.bootstrap);
    try {
      await worker.start();
      await worker.addConnector("deleted", "orders");
      await worker.addConnector("kept", "orders");
      for (let slice = 0; slice < SLICES; slice++) {
        await write();
        await worker.until("the records are copied", isCopied);
      }
      await worker.deleteConnector("deleted");
      await worker.stop();
      const { offset } = await listOffset(connection, "connect-config", 0, -1n);
      while (readWeirCompactedEnd(weir, "connect-config") < Number(offset)) await Bun.sleep(POLL_MS);
      await write();
      await worker.start();
      await worker.until("the new records are copied", isCopied);
      expect(await worker.listConnectors()).toEqual(["kept"]);
    } finally {
      await worker.stop();
    }
    const expected = Array.from({ length: written }, (_, index) => String(index));
    for (const partition of partitions) {
      const copied = (await fetchAll(connection, "kept.orders", partition)).map(({ value }) => Buffer.from(value ?? []).toString());
      expect(copied).toEqual(expected);
    }
    expect(weir.log()).toContain("compaction.done a partition was compacted topic=connect-offset ");
  },
  400_000,
);
