import { expect, test } from "bun:test";
import { readCpuSeconds } from "../../bench/process-usage.ts";

test("the CPU clock of a process counts what the process counts itself", () => {
  const own = () => (process.cpuUsage().user + process.cpuUsage().system) / 1e6;
  const [before, read, after] = [own(), readCpuSeconds(process.pid), own()];
  const roundingSeconds = 0.02;
  expect(read).toBeWithin(before - roundingSeconds, after + roundingSeconds);
  expect(() => readCpuSeconds(2 ** 22 + 1)).toThrow("no CPU time for process 4194305");
});
