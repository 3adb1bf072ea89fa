import { expect, test } from "bun:test";
import { sumIdleMs } from "../../../src/machine/processor.ts";

const STAT = [
  "cpu  9 9 9 1111 4 0",
  "cpu0 9 9 9 1 1 0",
  "cpu1 9 9 9 10 1 0",
  "cpu2 9 9 9 100 1 0",
  "cpu10 9 9 9 1000 1 0",
  "intr 5 5 5 5 5",
].join("\n");

test("only the cores that the process may run on count as idle", () => {
  expect(sumIdleMs(STAT, "Name:\tweir\nCpus_allowed_list:\t0-15\n")).toBe(11_150);
  expect(sumIdleMs(STAT, "Cpus_allowed_list:\t0-1,10\n")).toBe(10_140);
});

test("a kernel that shows no idle time is not taken for a busy one", () => {
  expect(sumIdleMs("cpu0 0 0 0 0 0 0", "Cpus_allowed_list:\t0\n")).toBeNaN();
  expect(sumIdleMs(STAT, "")).toBeNaN();
});
