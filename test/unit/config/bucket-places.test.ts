import { expect, test } from "bun:test";
import { parseObjectStore, parseWalSides, renderWalSides } from "../../../src/config/storage-urls.ts";
import { parseZoneBuckets } from "../../../src/config/zones/zone-buckets.ts";

test.each(["", "mirror:block:/dev/a,"])("wal=%sbucket: is the same as with s3:, and each keeps its spelling", (start) => {
  expect(parseWalSides(`${start}bucket:`, "test")).toEqual(parseWalSides(`${start}s3:`, "test"));
  for (const text of [`${start}bucket:`, `${start}s3:`]) expect(renderWalSides(parseWalSides(text, "test"), text)).toBe(text);
});

test("bucket: takes nothing after its colon, and is one remote side", () => {
  expect(() => parseWalSides("bucket://fast", "test")).toThrow("invalid setting wal");
  expect(() => parseWalSides("mirror:block:/dev/a,bucket:,peer:", "test")).toThrow("invalid setting wal");
});

test.each([
  "s3://fast?endpoint=https://host/?sig=SWORDFISH",
  "s3://fast?endpoint=https%3A%2F%2Fhost%2F%3Fsig%3DSWORDFISH",
  "s3://fast?endpoint=https://user:SWORDFISH@host&endpoint=https://host",
])("%s is not recorded, and its secret is not shown", (store) => {
  const parsers = [
    () => parseWalSides(store, "test"),
    () => parseWalSides(`mirror:block:/dev/a,${store}`, "test"),
    () => parseZoneBuckets(`a=${store}`, "test", "s3://cluster"),
  ];
  for (const parse of parsers) {
    expect(parse).toThrow("invalid setting");
    expect(parse).not.toThrow("SWORDFISH");
  }
});

test("a bucket that the metadata log records must name its account, because other brokers have their own environment", () => {
  const refusal = expect.objectContaining({ remedy: expect.stringContaining("other brokers read this URL") });
  const before = process.env.AZURE_STORAGE_ACCOUNT;
  process.env.AZURE_STORAGE_ACCOUNT = "mine";
  try {
    expect(parseObjectStore("az://fast/weir", "test").uri).toContain("@mine.");
    expect(() => parseWalSides("az://fast/weir", "test")).toThrow(refusal);
    expect(() => parseZoneBuckets("a=az://fast/weir", "test", "s3://cluster")).toThrow(refusal);
    expect(parseWalSides("az://fast/weir?endpoint=https://mine.blob.core.windows.net", "test").remote?.kind).toBe("bucket");
  } finally {
    if (before === undefined) delete process.env.AZURE_STORAGE_ACCOUNT;
    else process.env.AZURE_STORAGE_ACCOUNT = before;
  }
});
