// Watches: src/protocol/lag/finding-grades.ts test/chaos/unusual-applications.ts test/chaos/applications/unusual.ts
/** A short run of `chaos/unusual-applications.ts`. `unit/group/lag/habits.test.ts` has the long waits in virtual time. */
import { expect } from "bun:test";
import { runUnusualApplications, whyNoUnusualApplications } from "../../chaos/unusual-applications.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const whyNot = hasWeir ? whyNoUnusualApplications() : weirMissing;

testIf(whyNot === undefined, whyNot ?? "")(
  "batch jobs, slow sinks, retry topics and long transactions get no warning",
  async () => expect(await runUnusualApplications({ executable: weirExecutable, minutes: 7, say: console.log })).toEqual([]),
  600_000,
);
