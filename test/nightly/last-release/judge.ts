/** Decides whether the run of a release's test file keeps the promise. It does no IO. */
import type { AllowedSkip } from "../../allowed-skips.ts";
import { ADDITION } from "./additions.ts";
import type { Excuse } from "./excused.ts";
import type { FileRun } from "./run-file.ts";

export interface Verdict {
  readonly passed: number;
  readonly excused: number;
  readonly additions: readonly string[];
  /** Each begins with the file. */
  readonly problems: readonly string[];
}

const SHOWN_CHARACTERS = 1500;
/** How the output and the JUnit report name an error that belongs to no test, such as a failed import. */
const UNHANDLED = "# Unhandled error between tests";
const UNHANDLED_TEST = "(unhandled error)";

export function judgeFile(run: FileRun, allExcuses: readonly Excuse[], allowedSkips: readonly AllowedSkip[]): Verdict {
  const { file, exitCode, output } = run;
  const tests = run.tests.filter(({ title }) => title !== UNHANDLED_TEST);
  const excuses = allExcuses.filter((excuse) => excuse.file === file);
  const problems: string[] = [];
  let excused = 0;
  for (const { name, title, outcome, message } of tests) {
    const excuse = excuses.find((candidate) => candidate.title === title);
    if (outcome === "skipped") {
      if (!allowedSkips.some((skip) => skip.file === file && name.startsWith(skip.title)))
        problems.push(`"${title}" was skipped, and the release's CI ran it`);
    } else if (outcome === "passed") {
      if (excuse !== undefined) problems.push(`"${title}" passes, so remove its excuse`);
    } else if (excuse?.failure.test(message)) excused++;
    else problems.push(`"${title}" failed${excuse ? " for another reason than its excuse" : ""}:\n${message.slice(0, SHOWN_CHARACTERS)}`);
  }
  for (const { title } of excuses)
    if (!tests.some((test) => test.title === title)) problems.push(`the excused test "${title}" did not run`);
  const expectedCode = tests.some(({ outcome }) => outcome === "failed") ? 1 : 0;
  if (output.includes(UNHANDLED))
    problems.push(`it could not load, or failed outside its tests:\n${output.slice(output.indexOf(UNHANDLED)).slice(0, SHOWN_CHARACTERS)}`);
  else if (tests.length === 0 || exitCode !== expectedCode)
    problems.push(`it ended with exit code ${exitCode} after ${tests.length} tests:\n${output.slice(-SHOWN_CHARACTERS)}`);
  const added = output.split("\n").flatMap((line) => (line.startsWith(ADDITION) ? [line.slice(ADDITION.length)] : []));
  return {
    passed: tests.filter(({ outcome }) => outcome === "passed").length,
    excused,
    additions: [...new Set(added)],
    problems: problems.map((problem) => `${file}: ${problem}`),
  };
}

/** What no single file shows. `files` are all black-box files of the release, also those that were not chosen. */
export function judgeWhole(verdicts: readonly Verdict[], excuses: readonly Excuse[], files: readonly string[]): string[] {
  return [
    ...excuses
      .filter(({ file }) => !files.includes(file))
      .map(({ file }) => `${file}: it has an excuse, but is no black-box test of the release`),
    ...(verdicts.some(({ passed, excused }) => passed + excused > 0) ? [] : ["no test passed or was excused"]),
  ];
}
