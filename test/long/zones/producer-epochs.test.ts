/** A short run of `bun test/chaos/producer-epochs.ts`, which also has kills, and runs without relays. */
import { expect } from "bun:test";
import { runProducerEpochs, whyNoProducerEpochs } from "../../chaos/producer-epochs.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const whyNot = hasWeir ? whyNoProducerEpochs() : weirMissing;

testIf(whyNot === undefined, whyNot ?? "")(
  "moves and a rolling restart under relayed producers cause no gap in a sequence, no new epoch and no aborted transaction",
  async () => {
    const steps = { moves: 12, restarts: 1, kills: 0, seed: 1 };
    const { findings, records } = await runProducerEpochs({ executable: weirExecutable, relay: "all", ...steps, say: console.log });
    expect(findings).toEqual([]);
    expect(records).toBeGreaterThan(0);
  },
  300_000,
);
