/** Tests run in parallel, and a server binds its port some time after the test has chosen it. */
import { expect, test } from "bun:test";
import { getFreePortRun, getFreePorts } from "../support/ports.ts";
import { mustRunTool } from "../support/tools.ts";

const FIRST_EPHEMERAL_PORT = 32_768;

test("a process gets no port that another has got, and none that the kernel gives to connections", async () => {
  const own = getFreePorts(400);
  Bun.gc(true);
  // The block is claimed by its first port.
  expect(() => Bun.listen({ hostname: "127.0.0.1", port: own[0]! - (own[0]! % 500), socket: { data() {} } })).toThrow();
  const program = `console.log(JSON.stringify(require("${import.meta.dir}/../support/ports.ts").getFreePorts(400)))`;
  const others: number[] = JSON.parse(await mustRunTool([process.execPath, "--eval", program]));
  expect(new Set([...own, ...others]).size).toBe(800);
  expect(Math.max(...own, ...others)).toBeLessThan(FIRST_EPHEMERAL_PORT);
});

test("a run of ports leaves out a port that is in use", () => {
  using taken = Bun.listen({ hostname: "127.0.0.1", port: getFreePortRun(1), socket: { data() {} } });
  const runs = Array.from({ length: 300 }, () => getFreePortRun(4));
  expect(runs.filter((first) => first <= taken.port && taken.port < first + 4)).toEqual([]);
});
