// Watches: src/base/waits/progress.ts src/cluster/fitness src/cluster/takeover src/flow test/chaos/ordinary-days test/chaos/ordinary-days.ts
/** The hiccups of `bun test/chaos/ordinary-days.ts`, one right after the other. That program also compares rates and latencies. */
import { expect } from "bun:test";
import { whyNoApplications } from "../../chaos/ordinary-days/application.ts";
import { HICCUP_KINDS, tryDrawHiccup } from "../../chaos/ordinary-days/hiccups.ts";
import { Stage } from "../../chaos/ordinary-days/stage.ts";
import { finishLoad } from "../../chaos/ordinary-days.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";

const whyNot = hasWeir ? whyNoApplications() : weirMissing;

testIf(whyNot === undefined, whyNot ?? "")(
  "after each hiccup Java and librdkafka go on, no broker is taken over or stays marked, and every acknowledged record is read",
  async () => {
    await using stage = new Stage("mirror-express");
    await stage.start(weirExecutable);
    const random = new SeededRandom(1);
    for (const kind of HICCUP_KINDS) {
      await tryDrawHiccup(kind, stage, random, 3_000)?.run();
      await stage.waitWorking();
    }
    await stage.waitForNone(() => stage.listVerdicts());
    expect({ errors: await finishLoad(stage), takeovers: stage.listTakeovers() }).toEqual({ errors: [], takeovers: [] });
  },
  300_000,
);
