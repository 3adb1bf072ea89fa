/** The largest batches from several clients at once, with a kill; `bun test/chaos/large-batches.ts` does it with more of them. */
import { expect } from "bun:test";
import { runLargeBatches } from "../../chaos/large-batches.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const MEBIBYTE = 1024 ** 2;
const GIBIBYTE = 1024 ** 3;

testIf(hasWeir, weirMissing)("large batches from several clients: none is lost, small ones get through, and memory suffices", async () => {
  const result = await runLargeBatches({ clients: 4, valueBytes: 40 * MEBIBYTE, rounds: 1, machineBytes: GIBIBYTE });
  console.log(result.summary);
  expect(result.findings).toEqual([]);
  expect(result.peakBytes).toBeLessThan(GIBIBYTE);
});
