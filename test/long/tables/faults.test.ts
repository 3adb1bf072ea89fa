/** A short run of `chaos/tables.ts`. */
import { expect } from "bun:test";
import { runTableFaults } from "../../chaos/tables.ts";
import { whyNoPythonClient } from "../../support/installed-tools.ts";
import { hasReader, NO_READERS } from "../../support/lake/readers.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir } from "../../support/weir-process.ts";

const missing = whyNoPythonClient("confluent-kafka") ?? (hasWeir && hasReader("duckdb") ? undefined : NO_READERS);
/** Only ends a hang. The tables' worker gets little time on a busy machine, where the run takes 100 s or more. */
const TIMEOUT_MS = 900_000;

testIf(missing === undefined, missing ?? "")(
  "after kills and moves, tables have what a read_committed consumer gets",
  async () => {
    const options = { records: 40_000, kills: 3, moves: 6, readers: ["duckdb"], seed: 1, overdueMs: TIMEOUT_MS - 20_000 } as const;
    const { findings, counts } = await runTableFaults(options, console.log);
    expect(findings).toEqual([]);
    expect(counts["orders: rows in duckdb"]).toBeGreaterThanOrEqual(40_000);
    expect(counts.aborted).toBeGreaterThan(0);
  },
  TIMEOUT_MS,
);
