/** HTTP reads logs with gaps from the object store: compacted, forked, and with the offsets of an abandoned WAL. */
import { expect } from "bun:test";
import { HttpRecords, readAllPages } from "../../../support/http-records.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";
import { GAP_LOGS, startOverGaps, unpackEarlierGapLogs } from "../../support/gap-logs.ts";

testIf(hasWeir, weirMissing)(
  "both directions find every committed record and reach the end",
  async () => {
    using folder = new TemporaryFolder("http-gaps");
    await unpackEarlierGapLogs(folder.path);
    await using weir = await startOverGaps(folder.path, { "log.cleaner.enable": "false" });
    const http = new HttpRecords(weir);
    for (const { topic, committed, inGap } of GAP_LOGS) {
      const read = async (query: string) =>
        (await readAllPages([http], topic, query)).flatMap(({ records }) => records.map(({ offset }) => Number(offset)));
      expect({ topic, offsets: await read("limit=2") }).toEqual({ topic, offsets: [...committed] });
      expect({ topic, offsets: await read("limit=2&order=newest") }).toEqual({ topic, offsets: committed.toReversed() });
      if (!committed.includes(inGap)) expect((await http.fetch(`/topics/${topic}/records/0/${inGap}`)).status).toBe(404);
    }
  },
  300_000,
);
