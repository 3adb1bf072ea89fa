import { expect, test } from "bun:test";
import { statSync } from "node:fs";
import { join } from "node:path";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { readStatuses, serveStatus } from "../../../src/machine/status-socket.ts";
import { TemporaryFolder } from "../../support/temporary.ts";

const clock = new SystemClock();

test("a long status arrives whole, only its user may ask, and a second process does not take the socket", async () => {
  using folder = new TemporaryFolder("status");
  const [path, status] = [join(folder.path, "socket"), { problems: ["x".repeat(2_000_000)] }];
  await serveStatus(path, () => status);
  await expect(serveStatus(path, () => ({ problems: [] }))).rejects.toThrow("another `weir start`");
  expect(await readStatuses(path, clock)).toEqual([status]);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

test("a process that hangs has a problem", async () => {
  using folder = new TemporaryFolder("status");
  const path = join(folder.path, "socket");
  using _ = Bun.listen({ unix: path, socket: { data() {} } });
  const hurried = Object.assign(new SystemClock(), { schedule: (_ms: number, run: () => void) => clock.schedule(1, run) });
  expect(await readStatuses(path, hurried)).toEqual([{ problems: [expect.stringContaining("has not responded")] }]);
});
