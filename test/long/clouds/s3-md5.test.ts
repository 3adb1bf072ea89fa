/** `checksum=md5` on a real server, which verifies signatures and checksums. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { checkChecksum } from "../../../src/cli/doctor/doctor-checks.ts";
import { S3Store, type S3StoreOptions } from "../../../src/objectstore/s3/s3-store.ts";
import { type FaultProxy, type S3Server, startFaultProxy, startS3Server, whyNoS3Server } from "../../support/s3-servers.ts";
import { describeStore } from "../../support/store-suite.ts";
import { tableCrc32c } from "../../unit/support/table-crc32c.ts";

describe.skipIf(whyNoS3Server("versitygw") !== undefined)("checksum=md5 on versitygw", () => {
  let server: S3Server;
  let proxy: FaultProxy;
  let store: S3Store;
  const stores: S3Store[] = [];
  const open = (options: Partial<S3StoreOptions> = {}): S3Store => {
    const { bucket, region, endpoint, credentials } = server;
    const place = { bucket, region, endpoint, credentials, prefix: "md5", pathStyle: true, checksum: "md5" } as const;
    stores.push(new S3Store({ ...place, clock: new SystemClock(), crc32c: tableCrc32c, ...options }));
    return stores.at(-1)!;
  };

  beforeAll(async () => {
    server = await startS3Server("versitygw");
    proxy = await startFaultProxy(server.endpoint, 1);
    store = open();
  }, 900_000);

  afterAll(async () => {
    for (const each of stores) await each.close();
    await proxy?.[Symbol.asyncDispose]();
    await server?.[Symbol.asyncDispose]();
  }, 300_000);

  describeStore(() => store);

  test("a side's requests are accepted without the SDK", async () => {
    const side = open({ endpoint: proxy.endpoint, isDirect: true, isForSides: true });
    expect(await side.createOnce("side", Buffer.from("one"))).toEqual({ outcome: "created" });
    expect(Buffer.from((await side.get("side"))!).toString()).toBe("one");
    expect((await proxy.requests()).map(({ url }) => url.includes("x-id"))).toEqual([false, false]);
  });

  test("a table's large file is accepted in pieces", async () => {
    const [ofTables, bytes] = [open({ isForTables: true }), Buffer.alloc(3_000_000, "abcdefg")];
    await ofTables.put("table", bytes);
    expect(Buffer.compare((await ofTables.get("table"))!, bytes)).toBe(0);
  });

  test.each(["md5", "crc32c"] as const)("doctor sees that a wrong %s is refused", async (checksum) => {
    expect(await checkChecksum({ server: "s", checksum }, open({ checksum }), "nonce")).toMatchObject([{ verdict: "ok" }]);
  });
});
