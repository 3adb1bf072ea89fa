// Watches: src/client/admin/findings test/chaos/silent-mistakes.ts test/chaos/applications
/** Runs `chaos/silent-mistakes.ts` at full length, because some findings need seven minutes. */
import { expect } from "bun:test";
import { whyNoApplications } from "../../chaos/applications/application.ts";
import { runSilentMistakes } from "../../chaos/silent-mistakes.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const whyNot = hasWeir ? whyNoApplications() : weirMissing;

testIf(whyNot === undefined, whyNot ?? "")(
  "each silent mistake of a real client is named with its application, by a code that fits",
  async () => {
    const failures = await runSilentMistakes({ executable: weirExecutable, only: /(?:)/, minutes: 9, stays: false, say: console.log });
    expect(failures).toEqual([]);
  },
  780_000,
);
