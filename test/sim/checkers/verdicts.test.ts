// Slow: `npm test` leaves this file to CI.
/** The count of excused strikes can fail. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot, runTool } from "../../support/tools.ts";
import { expectService } from "../faults/hosts/half-working.ts";
import { describeVerdicts, LEAST_STRIKES, listMostlyExcused, OVERLAPS, sumVerdicts, Verdict } from "./verdicts.ts";

/** The tallies of a run with so many strikes of each outcome. */
function strike(name: string, outcomes: Readonly<Record<string, number>>): Map<string, number> {
  const tallies = new Map([["something else", 7]]);
  for (const [outcome, count] of Object.entries(outcomes)) {
    for (let index = 0; index < count; index++) {
      const verdict = new Verdict({ tallies }, name);
      if (outcome !== "open") verdict.end(outcome === "judged" ? undefined : outcome);
    }
  }
  return tallies;
}

const judge = (...runs: Map<string, number>[]): string[] => listMostlyExcused(sumVerdicts(runs.flatMap((run) => [...run])));

test("the strikes of several runs are shown by reason, also those whose run has ended first", () => {
  const runs = [...strike("cut", { judged: 3, restarted: 1, open: 1 }), ...strike("cut", { judged: 1, restarted: 2, [OVERLAPS]: 9 })];
  expect(describeVerdicts(sumVerdicts(runs))).toEqual([
    "cut: 4 judged, 3 excused",
    `       9  ${OVERLAPS} (not counted)`,
    "       3  restarted",
    "       1  the run has ended first (not counted)",
  ]);
});

test("a judge fails if all its excuses together are more than half", () => {
  expect(judge(strike("cut", { judged: 25, restarted: 15, moved: 10 }))).toEqual([]);
  expect(judge(strike("cut", { judged: 25, restarted: 15 }), strike("cut", { moved: 11 }))).toEqual(["cut (26 of 51)"]);
});

test("a frequent strike does not hide one that is mostly excused", () => {
  expect(judge(strike("cut", { restarted: LEAST_STRIKES }), strike("kill", { judged: 1_000 }))).toEqual(["cut (50 of 50)"]);
});

test("a few strikes prove nothing, and overlapping or unfinished ones count for neither side", () => {
  expect(judge(strike("cut", { restarted: LEAST_STRIKES - 1, [OVERLAPS]: 100, open: 100 }))).toEqual([]);
});

test("a strike that was excused is not judged afterwards", () => {
  const tallies = new Map<string, number>();
  const verdict = new Verdict({ tallies }, "cut");
  verdict.end("restarted");
  verdict.end();
  expect(sumVerdicts(tallies)).toMatchObject([{ judged: 0, excused: 1 }]);
});

test("a strike that is served in time counts as excused if it could not have failed", async () => {
  const history = { tallies: new Map<string, number>(), logs: new Map(), tally: () => {} };
  const stage = { clients: { history, scenario: { hosts: { takesTurns: true } } }, nowMs: 0, until: async () => true };
  for (const excuse of [undefined, "restarted", "restarted"]) {
    const verdict = new Verdict(history, "cut");
    await expectService(stage as never, { withinMs: 1, verdict, findExcuse: () => excuse } as never);
  }
  expect(listMostlyExcused(sumVerdicts(history.tallies), 1)).toEqual(["cut (2 of 3)"]);
});

test("a soak without a finding fails if it has excused most strikes", async () => {
  using folder = new TemporaryFolder("soak");
  const report = async (outcomes: Record<string, number>) => {
    const counts = { virtualMs: 1, windowMs: 1, clients: 1, leastOperations: 1, operations: 1, faults: 1, cpuMs: 1 };
    const tallies = Object.fromEntries(strike("cut", outcomes));
    const line = { seed: 1, scenario: "machines-half-working", ...counts, strikes: {}, crashPoints: {}, tallies, findings: [] };
    const state = join(folder.path, "state.jsonl");
    writeFileSync(state, `${JSON.stringify(line)}\n`);
    const options = ["--short", "--from", "1", "--seeds", "1", "--report", "--state", state];
    return await runTool([process.execPath, join(repositoryRoot, "scripts/soak.ts"), "machines", ...options]);
  };
  expect(await report({ judged: 31, restarted: 30 })).toMatchObject({ exitCode: 0, stdout: expect.stringContaining("30  restarted") });
  const failure = "FAILED: most strikes are excused: cut (31 of 61)";
  expect(await report({ judged: 30, restarted: 31 })).toMatchObject({ exitCode: 1, stdout: expect.stringContaining(failure) });
}, 120_000);
