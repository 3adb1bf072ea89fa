import { expect, test } from "bun:test";
import { checkClock, checkPermissions } from "../../../../src/cli/doctor/doctor-checks.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../../support/manual-clock.ts";

test("the clock is unknown if a server sends no time", () => {
  expect(checkClock({ clockSkewMs: undefined, serverUrl: "https://store" }).verdict).toBe("unknown");
  expect(checkClock({ clockSkewMs: undefined }).verdict).toBe("ok");
});

test("reading is ok only if the written object comes back", async () => {
  const { permissions } = parseObjectStore("s3://data/weir", "the test");
  const judgeGet = async (change: Partial<MemoryStore>) =>
    (await checkPermissions(Object.assign(new MemoryStore(new ManualClock()), change), "1", permissions))[1]?.verdict;
  expect(await judgeGet({})).toBe("ok");
  expect(await judgeGet({ get: async () => undefined })).toBe("failed");
  expect(await judgeGet({ put: () => Promise.reject(new Error("denied")) })).toBe("unknown");
});
