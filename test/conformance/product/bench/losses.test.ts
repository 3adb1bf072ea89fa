/** The quick cases of `chaos/bench-losses.ts`. `nightly/bench/losses.test.ts` has all, also on Apache Kafka. */
import { expect } from "bun:test";
import { checkLossCase, LOSS_CASES } from "../../../chaos/bench-losses.ts";
import { benchTest } from "../../../support/bench-broker.ts";

for (const name of ["a lost WAL", "deleted records", "a retention.ms that is lowered and raised again"]) {
  const each = LOSS_CASES.find((other) => other.name === name)!;
  benchTest(`the bench ${each.fails ? "fails" : "passes"} after ${name}`, async () => {
    expect(await checkLossCase("weir", each, () => {})).toBeUndefined();
  });
}
