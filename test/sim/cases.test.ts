/** test/sim/cases.md follows the tests: it is current, and no case is without a test, a scenario or a named feature to wait for. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { CASES_DOCUMENT, renderCases } from "../../scripts/generate-cases.ts";
import { MUTANTS, UNIT_MUTANTS } from "../mutants/all.ts";
import { readNoticed } from "../mutants/noticed.ts";
import { CASES } from "./cases.ts";
import { CLUSTER_FAILURES } from "./cluster-failures.ts";
import { LAST_HARMFUL_WAY, MACHINE_FAILURES } from "./machines/failures.ts";
import { QUEUE_FAILURES } from "./queues/failures.ts";
import { STORAGE_FAILURES } from "./storage-failures.ts";
import { ZONE_FAILURES } from "./zones/failures.ts";

test("test/sim/cases.md is what the tests say", () => {
  expect(readFileSync(CASES_DOCUMENT, "utf8")).toBe(renderCases());
});

test("the last recorded run has missed no planted bug", () => {
  expect(Object.entries(readNoticed()).filter(([, { missedSeeds }]) => missedSeeds !== undefined)).toEqual([]);
});

test("every way in which several brokers could fail has a planted bug that something notices", () => {
  const bugs = CLUSTER_FAILURES.flatMap((each) => each.bugs);
  const noticed = new Set([...Object.keys(readNoticed()), ...UNIT_MUTANTS.map(({ name }) => name)]);
  expect(bugs.filter((name) => !noticed.has(name))).toEqual([]);
  expect(new Set(bugs).size).toBe(bugs.length);
});

test("clients of the simulator notice a planted bug for each of the twenty ways in which several brokers could fail", () => {
  const noticed = readNoticed();
  expect(CLUSTER_FAILURES.length).toBe(20);
  expect(CLUSTER_FAILURES.filter(({ bugs }) => bugs.every((name) => noticed[name] === undefined))).toEqual([]);
});

test("clients of the simulator notice planted bugs for at least ten ways in which merging, log compaction and forks could fail", () => {
  const noticed = readNoticed();
  for (const { failure, bugs, unseen } of STORAGE_FAILURES) expect([failure, bugs.length > 0]).toEqual([failure, unseen === undefined]);
  expect(STORAGE_FAILURES.filter(({ bugs }) => bugs.some((name) => noticed[name] !== undefined)).length).toBeGreaterThanOrEqual(10);
});

test("clients of the simulator notice a planted bug for each way in which many machines could lose records or mislead a client", () => {
  const noticed = readNoticed();
  const harmful = MACHINE_FAILURES.slice(0, LAST_HARMFUL_WAY);
  expect(harmful.filter(({ bugs }) => bugs.every((name) => noticed[name] === undefined))).toEqual([]);
});

test("each of the 36 ways in which many machines could fail names a test and planted bugs that exist", () => {
  const names = new Set(MUTANTS.map(({ name }) => name));
  expect(MACHINE_FAILURES.length).toBe(36);
  expect(MACHINE_FAILURES.filter(({ test: [path, name] }) => !readFileSync(path, "utf8").includes(name))).toEqual([]);
  expect(MACHINE_FAILURES.flatMap(({ bugs }) => bugs).filter((name) => !names.has(name))).toEqual([]);
});

test.each([
  [18, "relays", ZONE_FAILURES],
  [34, "share groups and streams groups", QUEUE_FAILURES],
])("each of the %d ways in which %s could fail names tests that exist, and something notices its planted bugs", (count, _, ways) => {
  const noticed = new Set([...Object.keys(readNoticed()), ...UNIT_MUTANTS.map(({ name }) => name)]);
  expect(ways.filter(({ tests }) => tests.length > 0).length).toBe(count);
  expect(ways.flatMap(({ tests }) => tests).filter(([path, name]) => !readFileSync(path, "utf8").includes(name))).toEqual([]);
  expect(ways.flatMap(({ bugs }) => bugs).filter((name) => !noticed.has(name))).toEqual([]);
});

test("every case has a test, a scenario, or waits for a feature that is named", () => {
  expect(renderCases()).not.toContain("no test yet");
  expect(new Set(CASES.map((each) => each.id)).size).toBe(CASES.length);
  for (const { shownBy } of CASES) if (shownBy !== undefined) expect(existsSync(shownBy)).toBe(true);
});
