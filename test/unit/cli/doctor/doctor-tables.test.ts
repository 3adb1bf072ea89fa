import { expect, test } from "bun:test";
import { sendHttp } from "../../../../src/base/system/system-web.ts";
import { Trouble } from "../../../../src/base/trouble.ts";
import { checkTables } from "../../../../src/cli/doctor/doctor-tables.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { makeTestJobs } from "../../support/test-jobs.ts";
import { fail, StandInCatalog } from "../../table/catalog/outside-stand-in.ts";

const clock = new ManualClock();

function check(overrides: readonly string[], store = new MemoryStore(clock)) {
  const { config } = loadConfig({ environment: {}, overrides, inMemory: false, memoryLimitBytes: 1024 ** 3, hostName: "host" });
  const openTableStore = async () => Object.assign(store, { close: async () => {} });
  return checkTables(config, {
    clock,
    random: new SeededRandom(1),
    sendHttp,
    openTableStore,
    jobs: makeTestJobs({ clock, crc32c: tableCrc32c }),
  });
}

test("a store of its own is tried, and nothing stays in it", async () => {
  expect(await check([])).toEqual([]);
  const store = new MemoryStore(clock);
  expect(await check(["table.store=file:/lake"], store)).toMatchObject([{ check: "table store", verdict: "ok" }]);
  expect((await store.list("")).objects).toEqual([]);
  store.put = () => Promise.reject(new Trouble({ code: "denied", message: "denied", remedy: "check object.store", retryable: false }));
  expect(await check(["table.store=file:/lake"], store)).toMatchObject([{ verdict: "failed", remedy: "check table.store" }]);
});

test("an outside catalog is only read, and a refused login shows no secret", async () => {
  await using catalog = new StandInCatalog();
  const settings = [`table.catalog.uri=${catalog.uri}`, "table.catalog.auth=bearer", "table.catalog.credential=s3cret-token"];
  expect(await check(settings)).toMatchObject([{ check: "table catalog", verdict: "ok" }]);
  expect(new Set(catalog.calls.map(({ method }) => method))).toEqual(new Set(["GET"]));
  catalog.intercept = () => fail(401, "NotAuthorizedException", "s3cret-token is wrong");
  const rows = await check(settings);
  expect(rows).toMatchObject([{ verdict: "failed", remedy: expect.stringContaining("table.catalog.credential") }]);
  expect(JSON.stringify(rows)).not.toContain("s3cret");
});
