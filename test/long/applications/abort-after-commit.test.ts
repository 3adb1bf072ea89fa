/** librdkafka fails for good if it aborts a transaction that the coordinator has not begun. `bench/transactions.ts` also moves the coordinator. */
import { expect } from "bun:test";
import { join } from "node:path";
import { openStage } from "../../bench/transactions/stage.ts";
import { python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const whyNot = hasWeir ? whyNoPythonClient("confluent-kafka") : weirMissing;
const PROGRAM = join(repositoryRoot, "test/bench/transactions/producers.py");

testIf(whyNot === undefined, whyNot ?? "")(
  "an abort right after a commit succeeds, and hides only its own records",
  async () => {
    await using parts = new AsyncDisposableStack();
    const { bootstrap } = await openStage(parts, weirExecutable, "s3", 1);
    expect(JSON.parse(await mustRunTool([python, PROGRAM, bootstrap, "aborts", "50"]))).toEqual({ errors: {}, values: { committed: 50 } });
  },
  300_000,
);
