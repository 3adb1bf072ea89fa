/** docs/tables.md from top to bottom, with a folder as the bucket: every command works, and each query gives the rows that the page shows. */
import { expect } from "bun:test";
import type { TableList, TopicTable } from "../../../src/console/api/tables/table-schemas.ts";
import { hasReader, NO_READERS, type Row, runPasted } from "../../support/lake/readers.ts";
import { readPageBlocks, readPageLines } from "../../support/lake/tables-page.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const test = testIf(hasWeir && hasReader("duckdb", "pyiceberg"), hasWeir ? NO_READERS : weirMissing);

test("the page's commands and queries work as it shows them, and its lines are those of the console", async () => {
  using folder = new TemporaryFolder("tables-page");
  await using weir = await WeirProcess.start({ folder: folder.path, settings: { "upload.interval.ms": "1000" } });
  const origin = `http://${weir.host}:${weir.httpPort}`;
  const read = async <Answer>(path: string) => (await fetch(`${origin}/api/v1${path}`)).json() as Promise<Answer>;
  const shell = `set -o pipefail; weir() { "$0" "$@" --bootstrap-server ${weir.bootstrap}; }`;
  const attach = readPageLines("duckdb", origin).split("\n")[0]!;

  for (const { kind, lines, promised } of readPageBlocks(origin)) {
    if (kind === "sh") {
      await mustRunTool(["bash", "-ec", `${shell}\n${lines}`, weirExecutable], { cwd: folder.path });
      await askUntil(
        () => read<TableList>("/tables"),
        ({ items }) => items.every(({ rows }) => Number(rows) > 0),
        90_000,
      );
    } else if (kind === "duckdb") {
      const rows: Row[] = JSON.parse(await runPasted(kind, lines.startsWith(attach) ? lines : `${attach}\n${lines}`));
      expect(rows.map((row) => Object.values(row).join("  "))).toEqual([...promised]);
    } else if (kind === "pyiceberg") {
      expect(await runPasted(kind, lines)).toContain('customer: [["ada","bob"]]');
    }
  }

  const { readers } = await read<TopicTable>("/topics/orders/table");
  expect(readers).toEqual({
    duckdb: expect.stringContaining(attach),
    pyiceberg: readPageLines("pyiceberg", origin),
    spark: readPageLines("spark", origin),
  });
}, 300_000);
