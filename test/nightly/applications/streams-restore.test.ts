// Watches: src/maintenance/compaction test/conformance/kafka/applications
/** Kafka Streams applications restore a table from a changelog that Weir compacts. */
import { expect } from "bun:test";
import { join } from "node:path";
import { buildStreams, hasStreams, noStreams } from "../../conformance/kafka/applications/streams-program.ts";
import {
  fillTable,
  fillTableDespiteKill,
  getChangelog,
  INPUT_TOPIC,
  produceInputs,
  restoreTable,
} from "../../conformance/kafka/applications/streams-restore.ts";
import { readWeirCompactedEnd } from "../../support/compacted-ends.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const UPDATES = { keys: 20_000, rounds: 3 };
const PARTITIONS = 2;
const BROKER_SETTINGS = { "log.cleaner.backoff.ms": "200", "upload.interval.ms": "200", "group.initial.rebalance.delay.ms": "0" };
/** Compacted again and again while it is written. A tombstone goes in the second run that meets it. */
const CHANGELOG_CONFIGS = { "segment.ms": "500", "delete.retention.ms": "0" };
const POLL_MS = 50;

testIf(hasWeir && hasStreams, hasWeir ? noStreams : weirMissing)(
  "Kafka Streams applications whose state folder was deleted have the same table again, without the deleted keys",
  async () => {
    await buildStreams("StreamsRestore");
    using folder = new TemporaryFolder("streams-restore");
    await using weir = await WeirProcess.start({ folder: folder.path, settings: BROKER_SETTINGS });
    const { bootstrap } = weir;
    {
      using connection = await KafkaConnection.open(weir.kafkaPort);
      await createTopicRaw(connection, INPUT_TOPIC, { partitions: PARTITIONS });
    }
    await produceInputs(bootstrap, UPDATES);
    const runs = (["at_least_once", "exactly_once_v2"] as const).map(async (guarantee) => {
      const options = {
        bootstrap,
        guarantee,
        stateFolder: join(folder.path, guarantee),
        topicConfigs: CHANGELOG_CONFIGS,
        updates: UPDATES,
      };
      const before = await (guarantee === "at_least_once" ? fillTable : fillTableDespiteKill)(options);
      for (let partition = 0; partition < PARTITIONS; partition++) {
        // The first round at least: what follows may be too little for another run.
        while (readWeirCompactedEnd(weir, getChangelog(guarantee), partition) < UPDATES.keys / PARTITIONS) await Bun.sleep(POLL_MS);
      }
      const { table, records } = await restoreTable(options);
      expect(before).toEqual({ right: before.right, wrong: 0, returned: 0, missing: 0 });
      expect(table).toEqual(before);
      expect(table.right).toBeGreaterThan(UPDATES.keys / 2);
      expect(records).toBeLessThan(UPDATES.keys * UPDATES.rounds);
    });
    await Promise.all(runs);
  },
  300_000,
);
