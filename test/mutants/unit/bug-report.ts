/** Planted bugs that would put a secret or a record into the file of `weir cluster report`. */
import type { Mutant } from "../mutant.ts";

export const BUG_REPORT_RULES: readonly Mutant[] = [
  {
    name: "report-keeps-log-text",
    harm: "a report has the errors that a log line quotes",
    file: "src/telemetry/recent-log.ts",
    find: 'typeof value !== "string" || isHarmless(name, value)',
    replace: "true",
    tests: ["test/unit/telemetry/recent-log.test.ts"],
  },
  {
    name: "report-shows-unlisted-setting",
    harm: "a report has the value of a new setting with free text",
    file: "src/config/sources/harmless-values.ts",
    find: "return NAMES.has(name) && PLAIN_TEXT",
    replace: "return PLAIN_TEXT",
    tests: ["test/unit/config/sources/harmless-values.test.ts"],
  },
];
