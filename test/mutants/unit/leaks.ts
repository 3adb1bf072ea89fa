/** Planted bugs that leave memory behind for each request. */
import type { Mutant } from "../mutant.ts";

export const LEAK_RULES: readonly Mutant[] = [
  {
    name: "http-read-keeps-its-request",
    harm: "each read of records over HTTP stays in memory, because Bun keeps a combined signal that has a listener",
    file: "src/console/api/records/record-routes.ts",
    find: "    ended.link(context.req.raw.signal);\n",
    replace: '    context.req.raw.signal.addEventListener("abort", () => ended.abort(), { once: true });\n',
    also: [
      {
        file: "src/console/access/admission.ts",
        find: "signal: ended.signal });",
        replace: "signal: AbortSignal.any([request.signal, ended.signal]) });",
      },
    ],
    tests: ["test/nightly/cluster/leaks.test.ts"],
  },
];
