// Watches: src/backup src/storage/upload test/chaos/backups test/chaos/restored-pipelines.ts
/** Applications that continue on restored points, a short run. `bun test/chaos/restored-pipelines.ts` is the full one. */
import { expect } from "bun:test";
import { runRestoredPipelines } from "../../chaos/restored-pipelines.ts";
import { whyNoKafkaPeer } from "../../support/installed-tools.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const whyNot = hasWeir ? whyNoKafkaPeer() : weirMissing;

testIf(whyNot === undefined, whyNot ?? "")(
  "after a restore, an at-least-once copier, exactly-once Streams and a Connect source skip no input",
  async () => {
    const result = await runRestoredPipelines(2);
    expect(result).toMatchObject({ findings: [], restores: 2 });
    expect(result.inputs).toBeGreaterThan(0);
  },
  600_000,
);
