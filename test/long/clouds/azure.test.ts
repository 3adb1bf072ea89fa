/** The body for Azure Blob Storage on Azurite, also behind the fault proxy. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import { parseObjectStore } from "../../../src/config/storage-urls.ts";
import { AzureDialect } from "../../../src/objectstore/azure/azure-dialect.ts";
import { toKeyLogin, toSasLogin } from "../../../src/objectstore/azure/azure-login.ts";
import { HttpStore } from "../../../src/objectstore/http/http-store.ts";
import { locateFolder } from "../../../src/objectstore/kinds/uri-kinds.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { DEFAULT_RETRY_POLICY, RetryingStore } from "../../../src/objectstore/retrying-store.ts";
import { type AzureServer, startAzure, whyNoAzure } from "../../support/clouds/azure.ts";
import { type FaultProxy, startFaultProxy } from "../../support/s3-servers.ts";
import { describeStore } from "../../support/store-suite.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";

const clock = new SystemClock();
const HOUR_MS = 3_600_000;

describe.skipIf(whyNoAzure() !== undefined)("Azurite", () => {
  let server: AzureServer;
  let proxy: FaultProxy;

  function makeDialect(prefix: string, { endpoint = server.endpoint, container = server.container, key = server.key, sas = "" } = {}) {
    const named = { account: server.account, container, prefix, endpoint: `${endpoint}/${server.account}` };
    return new AzureDialect(named, sas === "" ? toKeyLogin(key, "AZURE_STORAGE_KEY") : toSasLogin(sas, "AZURE_STORAGE_SAS_TOKEN"));
  }
  const open = (...given: Parameters<typeof makeDialect>): ObjectStore => new HttpStore(makeDialect(...given), { clock, prefix: given[0] });

  beforeAll(async () => {
    server = await startAzure();
    proxy = await startFaultProxy(server.endpoint, 1);
  }, 300_000);

  afterAll(async () => {
    await proxy?.[Symbol.asyncDispose]();
    await server?.[Symbol.asyncDispose]();
  });

  describe("with a key", () => describeStore(() => open("odd.prefix/a=b+c@d"), 120_000));

  describe("with a SAS, behind a proxy that fails reads", () => {
    beforeAll(() => proxy.configure({ methods: ["GET"], slowDownRate: 0.1, internalErrorRate: 0.1, resetRequestRate: 0.1 }));
    const policy = { ...DEFAULT_RETRY_POLICY, maxAttempts: 30, firstPauseMs: 1, maxPauseMs: 5 };
    describeStore(() => {
      const store = open("proxied", { endpoint: proxy.endpoint, sas: server.makeSas("rcwdl", new Date(Date.now() + HOUR_MS)) });
      return new RetryingStore(store, clock, new SystemRandom(), policy);
    }, 300_000);
  });

  test("sixteen concurrent creates have one winner in each of 60 rounds, also with empty bodies", async () => {
    const store = open("races");
    for (let round = 0; round < 60; round++) {
      // All bodies are empty, every second one, or none.
      const bodies = Array.from({ length: 16 }, (_, writer) => Buffer.alloc([0, writer % 2, 1][round % 3]! * 4_096, writer));
      const results = await Promise.all(bodies.map((bytes) => store.createOnce(`${round}`, bytes)));
      const winners = bodies.filter((_, writer) => results[writer]!.outcome === "created");
      expect(winners).toEqual([Buffer.from((await store.get(`${round}`))!)]);
    }
  }, 300_000);

  test.each(["dropResponseRate", "apply5xxRate"])("a create that was applied has an unknown outcome after %s", async (fault) => {
    await proxy.configure({ [fault]: 1 });
    const store = new RetryingStore(open("unknown", { endpoint: proxy.endpoint }), clock, new SystemRandom());
    await expect(store.createOnce(fault, Buffer.from("mine"))).rejects.toMatchObject({ code: "store-outcome-unknown" });
    expect(Buffer.from((await open("unknown").get(fault))!).toString()).toBe("mine");
  });

  test("a missing container is not taken for a missing object", async () => {
    const store = open("", { container: "no-such-container" });
    for (const call of [() => store.get("a"), () => store.head("a"), () => store.getTail("a", 1), () => store.delete(["a"])]) {
      await expect(call()).rejects.toMatchObject({
        code: "store-no-bucket",
        remedy: expect.stringContaining("az storage container create"),
      });
    }
  });

  test("the server verifies the CRC-64 of a write, also of one that is sent in pieces", async () => {
    const bytes = new SystemRandom().fillBytes(new Uint8Array(2 * 1024 ** 2 + 5));
    const dialect = makeDialect("sums");
    const store = new HttpStore(dialect, { clock, prefix: "sums", isForTables: true });
    await store.put("whole", bytes);
    expect(Buffer.compare((await store.get("whole"))!, bytes)).toBe(0);
    const toWrite = dialect.toWrite.bind(dialect);
    dialect.toWrite = (key, _, isCreate) => toWrite(key, "AAAAAAAAAAE=", isCreate);
    await expect(store.put("damaged", bytes.subarray(0, 9))).rejects.toMatchObject({ code: "store-checksum-mismatch" });
    expect(await store.head("damaged")).toBeUndefined();
  });

  test("a catalog's location with odd characters is reached with the catalog's SAS", async () => {
    const host = `${server.account}.dfs.core.windows.net`;
    const access = { [`adls.sas-token.${host}`]: server.makeSas("rcwdl", new Date(Date.now() + HOUR_MS)) };
    const { place } = locateFolder(`abfss://weir@${host}/ä b/50%&#?`, access, parseObjectStore(server.setting, "a test"));
    expect(place.server).toBe(new URL(server.endpoint).host);
    const store = await place.open({ clock, random: new SystemRandom(), crc32c: tableCrc32c, isForTables: true });
    for (const key of ["data/1", "data/2"]) await store.put(key, Buffer.from(key));
    expect((await store.list("data/", "data/1")).objects).toMatchObject([{ key: "data/2" }]);
    expect(await (await server.send("GET", `weir/${encodeURIComponent("ä b")}/50%25%26%23%3F/data/1`)).text()).toBe("data/1");
  });

  test("a leased blob exists and is kept, and an archived one is unreadable but not absent", async () => {
    const store = open("held");
    for (const key of ["leased", "archived", "free"]) await store.put(key, Buffer.from(key));
    await server.send("PUT", "weir/held/leased?comp=lease", { "x-ms-lease-action": "acquire", "x-ms-lease-duration": "-1" });
    await server.send("PUT", "weir/held/archived?comp=tier", { "x-ms-access-tier": "Archive" });
    expect(await store.createOnce("leased", Buffer.from("other"))).toEqual({ outcome: "exists" });
    expect(await store.delete(["leased", "free"])).toMatchObject([
      { key: "leased", trouble: { remedy: expect.stringContaining("lease") } },
    ]);
    await expect(store.get("archived")).rejects.toMatchObject({ code: "store-refused", remedy: expect.stringContaining("Rehydrate") });
  });

  test("a wrong key, a SAS that only reads and one that has ended are told apart", async () => {
    const write = (login: { key: string } | { sas: string }) => open("refused", login).createOnce("a", Buffer.from("a"));
    await expect(write({ key: "d3Jvbmc=" })).rejects.toMatchObject({ code: "store-access-denied" });
    const readOnly = server.makeSas("rl", new Date(Date.now() + HOUR_MS));
    await expect(write({ sas: readOnly })).rejects.toMatchObject({ code: "store-access-denied", remedy: expect.stringContaining("rcwdl") });
    await expect(write({ sas: server.makeSas("rcwdl", new Date("2020-01-02T03:04:05Z")) })).rejects.toMatchObject({
      code: "store-credentials-expired",
      message: expect.stringContaining("the SAS ended at 2020-01-02T03:04:05"),
    });
  });
});
