// Watches: src/maintenance/compaction test/conformance/kafka/applications
/**
 * A Kafka Connect worker keeps connectors, their state and their offsets in compacted topics, and reads all three when it starts. Here they are compacted while it writes them.
 * Its connector is MirrorMaker's, which copies a topic within the same broker.
 */
import { expect } from "bun:test";
import { ConnectWorker } from "../../conformance/kafka/applications/connect-worker.ts";
import { hasMirrorMaker } from "../../conformance/kafka/applications/mirror-maker.ts";
import { noKafkaTools } from "../../conformance/support/clients.ts";
import { readWeirCompactedEnd } from "../../support/compacted-ends.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, listOffset, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const PARTITIONS = 8;
const SLICES = 20;
const SLICE_RECORDS = 50;
const POLL_MS = 100;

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

    const worker = new ConnectWorker(folder.path, weir.bootstrap);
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
