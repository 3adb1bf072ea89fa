/** The body for Google Cloud Storage on fake-gcs-server, also behind the fault proxy. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import { GcsStore } from "../../../src/objectstore/gcs/gcs-store.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { DEFAULT_RETRY_POLICY, RetryingStore } from "../../../src/objectstore/retrying-store.ts";
import { type GcsServer, hasGcs, NO_GCS, startGcs } from "../../support/clouds/gcs.ts";
import { type FaultProxy, startFaultProxy } from "../../support/s3-servers.ts";
import { describeStore } from "../../support/store-suite.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";

const clock = new SystemClock();

describe.skipIf(!hasGcs)(`fake-gcs-server${hasGcs ? "" : ` [skipped: ${NO_GCS}]`}`, () => {
  let server: GcsServer;
  let proxy: FaultProxy;
  const open = (prefix: string, { endpoint }: { endpoint: string } = server, bucket = server.bucket): ObjectStore =>
    new GcsStore({ bucket, prefix, endpoint, userProject: undefined }, { clock, crc32c: tableCrc32c, environment: server.environment });

  beforeAll(async () => {
    server = await startGcs();
    proxy = await startFaultProxy(server.endpoint, 1);
  }, 300_000);

  afterAll(async () => {
    await proxy?.[Symbol.asyncDispose]();
    await server?.[Symbol.asyncDispose]();
  });

  describe("directly", () => describeStore(() => open("odd.prefix/a=b+c@d"), 120_000));

  describe("behind a proxy that fails reads", () => {
    beforeAll(() => proxy.configure({ methods: ["GET"], slowDownRate: 0.1, internalErrorRate: 0.1, resetRequestRate: 0.1 }));
    const policy = { ...DEFAULT_RETRY_POLICY, maxAttempts: 30, firstPauseMs: 1, maxPauseMs: 5 };
    describeStore(() => new RetryingStore(open("proxied", proxy), clock, new SystemRandom(), policy), 120_000);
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
    const store = new RetryingStore(open("unknown", proxy), clock, new SystemRandom());
    await expect(store.createOnce(fault, Buffer.from("mine"))).rejects.toMatchObject({ code: "store-outcome-unknown" });
    expect(Buffer.from((await open("unknown").get(fault))!).toString()).toBe("mine");
  });

  test("a missing bucket is not taken for a missing object", async () => {
    const store = open("", server, "no-such-bucket");
    for (const call of [() => store.get("a"), () => store.head("a"), () => store.getTail("a", 1), () => store.delete(["a"])]) {
      await expect(call()).rejects.toMatchObject({ code: "store-no-bucket" });
    }
  });
});
