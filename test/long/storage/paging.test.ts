/** Pages on the executable: old ranges leave the metadata, a real client reads them after kill -9, and retention frees their objects. */
import { expect } from "bun:test";
import { readdirSync } from "node:fs";
import { setConfigs } from "../../conformance/kafka/admin/config-requests.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, listOffset, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const TOPIC = 2;
const EARLIEST = -2n;
/** Each record fills an upload. */
const VALUE_BYTES = 70_000;
const RANGES = 134;
const KEPT = 50;

testIf(hasWeir && hasTool("kcat"), hasWeir ? "needs kcat" : weirMissing)(
  "old ranges are paged out, read after a kill, and deleted by a shorter retention",
  async () => {
    using folder = new TemporaryFolder("paging");
    const settings = {
      wal: `file:${folder.path}/wal?size=64MiB`,
      "object.store": `file:${folder.path}/store`,
      "upload.size.bytes": "64KiB",
      "log.retention.check.interval.ms": "100",
      "merge.interval.ms": "-1",
      "deleted.topic.retention.ms": "0",
    };
    const countSegments = (): number =>
      readdirSync(`${folder.path}/store`, { recursive: true, encoding: "utf8" }).filter((name) =>
        /\/data\/.*-[0-9a-f]{16}(?!.*-page)/.test(name),
      ).length;
    const consume = async ({ bootstrap }: WeirProcess): Promise<string[]> =>
      (await mustRunTool(["kcat", "-C", "-q", "-e", "-b", bootstrap, "-t", "log"])).trim().split(/\s+/);
    const values = Array.from({ length: RANGES }, (_, at) => `record-${at}`);

    await using first = await WeirProcess.start({ folder: folder.path, settings });
    using producer = await KafkaConnection.open(first.kafkaPort);
    await createTopicRaw(producer, "log", { configs: { "retention.ms": "-1" } });
    for (const value of values) expect((await produceValues(producer, "log", 0, [value.padEnd(VALUE_BYTES)])).errorCode).toBe(0);
    const readRanges = async (): Promise<number> => (await first.readMetric("weir_metadata_ranges"))!;
    // Objects are paged out when they are settled, which takes a quiet broker half a minute.
    while (countSegments() < RANGES || (await readRanges()) > RANGES - 2 * 31) await Bun.sleep(200);
    await first.kill();

    await using second = await WeirProcess.start({ folder: folder.path, settings });
    expect(await consume(second)).toEqual(values);
    using admin = await KafkaConnection.open(second.kafkaPort);
    await setConfigs(admin, TOPIC, "log", { "retention.bytes": String(KEPT * VALUE_BYTES) });
    await second.waitForLog("pages.paged-in");
    expect(Number((await listOffset(admin, "log", 0, EARLIEST)).offset)).toBe(RANGES - KEPT);
    // The collector waits a minute for the first 32 ranges, and another one for the members of a dropped page.
    while (countSegments() > RANGES - 32) await Bun.sleep(200);
    expect(await consume(second)).toEqual(values.slice(-KEPT));
  },
  300_000,
);
