/** The arguments of `npm test`. scripts/test.ts describes them. */
import { relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { repositoryRoot } from "./process.ts";

const SUITES_FROM_SOURCE = ["native", "fast", "slow", "unit", "sim", "mutants"];

export function parseTestArguments(args: readonly string[]) {
  return parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      "no-skips": { type: "boolean" },
      since: { type: "string" },
      except: { type: "string", multiple: true, default: [] },
      shard: { type: "string" },
      "record-timings": { type: "boolean" },
      "test-name-pattern": { type: "string", short: "t" },
    },
  });
}

function runsFromSource(choice: string): boolean {
  const path = relative(repositoryRoot, resolve(repositoryRoot, choice));
  return SUITES_FROM_SOURCE.includes(choice) || /^test\/(?:unit|sim|mutants)(?:\/|$)/.test(path);
}

/** Whether a chosen test may start dist/weir. Unit tests and simulations import the source instead. */
export function needsExecutable(args: readonly string[]): boolean {
  const { positionals } = parseTestArguments(args);
  return positionals.length === 0 || !positionals.every(runsFromSource);
}

/** Whether a chosen test may put dist/weir into an image, a package or a virtual machine. Those of a plain `npm test` do not. */
export function needsPortableExecutable(args: readonly string[]): boolean {
  return !parseTestArguments(args).positionals.every((choice) => choice === "smoke" || runsFromSource(choice));
}
