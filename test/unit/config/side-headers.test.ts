import { expect, test } from "bun:test";
import { buildConfig } from "../../../src/cli/read-config.ts";
import { addSideHeaders } from "../../../src/config/side-headers.ts";
import { parseWalSides, renderWalSides } from "../../../src/config/storage-urls.ts";

const configure = (...overrides: string[]) => buildConfig(new Map(), overrides);
const OWNER = "expectedBucketOwner=111122223333";

test("the metadata log gets a URL without the options, and the process adds them again", () => {
  const written = `s3://wals/w?sse=aws%3Akms&region=r&${OWNER}&acl=private&sseKmsKeyId=alias/a`;
  for (const config of [configure(`wal=${written}`), configure(`zone.buckets=a=${written}`)]) {
    expect(config.zoneBuckets[0] ?? config.walRemote).toMatchObject({ store: "s3://wals/w?region=r" });
    expect(addSideHeaders(config, "s3://wals/w?region=r")).toBe(
      `s3://wals/w?region=r&acl=private&${OWNER}&sse=aws:kms&sseKmsKeyId=alias/a`,
    );
  }
});

test("each of several brokers keeps the options", () => {
  const wal = "mirror:file:wal,s3://wals/w?region=r&sse=AES256&sdkOnly=true";
  expect(renderWalSides(parseWalSides(wal, "the test"))).toBe(wal);
});

test("they are an error where they would have no effect", () => {
  for (const place of ["object.store=gs://bucket?", "object.store=oss://bucket?region=cn-hangzhou&", "wal=s3:?", "wal=express:?"])
    expect(() => configure(`${place}sse=AES256`)).toThrow(expect.objectContaining({ code: "config-bad-value" }));
});

test("tables get the options of object.store, unless table.store is set", () => {
  const read = (...more: string[]) => configure("object.store=s3://data/w?sse=AES256", ...more).table.store.headerOptions;
  expect([read(), read("table.store=s3://lake")]).toEqual([{ sse: "AES256" }, undefined]);
});

test.each([
  ["", ""],
  ["s3://aa--x-s3/w?region=r", "&sse=AES256"],
  ["s3://aa--x-s3/former?region=r", "&sse=AES256"],
  ["s3://bb--x-s3/w?region=r", ""],
  ["s3://foreign--x-s3/w?region=r", ""],
  ["s3://data/wals?region=r", `&${OWNER}&sse=aws:kms`],
  ["s3://foreign/w?region=r", "&sse=aws:kms"],
  ["s3://foreign/w?region=other", ""],
  ["s3://foreign/w?region=r&endpoint=http://other", ""],
  ["gs://data/w", ""],
])("a takeover opens %p with %p", (store, added) => {
  const config = configure(
    `object.store=s3://data/w?region=r&sse=aws:kms&${OWNER}`,
    "zone.buckets=a=s3://aa--x-s3/w?region=r&sse=AES256,b=s3://bb--x-s3/w?region=r",
  );
  expect(addSideHeaders(config, store)).toBe(store + added);
});
