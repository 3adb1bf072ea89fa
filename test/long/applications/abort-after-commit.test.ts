/** librdkafka fails for good if it aborts a transaction that the coordinator has not begun. TEST_ABORTS=1000 makes the run longer. */
import { expect } from "bun:test";
import { join } from "node:path";
import { openStage } from "../../bench/transactions/stage.ts";
import { python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const whyNot = hasWeir ? whyNoPythonClient("confluent-kafka") : weirMissing;
const PROGRAM = join(repositoryRoot, "test/bench/transactions/producers.py");
const COUNT = Number(process.env.TEST_ABORTS ?? 200);

testIf(whyNot === undefined, whyNot ?? "")(
  "an abort right after a commit succeeds, also while the coordinator moves",
  async () => {
    await using parts = new AsyncDisposableStack();
    const stage = await openStage(parts, weirExecutable, "express", 2);
    // The first transaction creates the coordinator's topic.
    await mustRunTool([python, PROGRAM, stage.bootstrap, "loop", "0"]);
    let isRunning = true;
    const running = mustRunTool([python, PROGRAM, stage.bootstrap, "aborts", String(COUNT)]).finally(() => (isRunning = false));
    running.catch(() => {});
    let moveCount = 0;
    while (isRunning) await stage.move("__transaction_state", 1 + (moveCount++ % 2));
    expect(JSON.parse(await running)).toEqual({ errors: {}, values: { record: 6, committed: COUNT } });
    expect(moveCount).toBeGreaterThan(2);
    console.log(`${COUNT} aborts beside ${moveCount} moves`);
  },
  600_000,
);
