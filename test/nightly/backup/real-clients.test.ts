// Watches: src/backup test/chaos/backups test/chaos/backups.ts
/** Backups under Java, librdkafka and Kafka Streams, a short run. `bun test/chaos/backups.ts` is the full one. */
import { expect } from "bun:test";
import { runBackups } from "../../chaos/backups.ts";
import { whyNoKafkaPeer, whyNoPythonClient } from "../../support/installed-tools.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const whyNot = hasWeir ? (whyNoKafkaPeer() ?? whyNoPythonClient("confluent-kafka")) : weirMissing;

testIf(whyNot === undefined, whyNot ?? "")(
  "despite kills, each restore has the uploaded records and offsets and whole transactions, and applications continue on the last",
  async () => {
    const result = await runBackups({ points: 3, kills: 2, seed: 1 });
    expect(result).toMatchObject({ findings: [], restores: 3, kills: { brokers: 1, commands: 1 } });
    expect(result.wholeTransactions).toBeGreaterThan(0);
  },
  600_000,
);
