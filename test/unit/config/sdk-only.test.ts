import { expect, test } from "bun:test";
import { buildConfig } from "../../../src/cli/read-config.ts";
import { areTablesSdkOnly, isSideSdkOnly } from "../../../src/config/sdk-only.ts";
import { showPlace } from "../../../src/config/sources/harmless-values.ts";
import { parseObjectStore, parseWalSides, renderWalSides } from "../../../src/config/storage-urls.ts";

const configure = (...overrides: string[]) => buildConfig(new Map(), overrides);

test.each(["sdkOnly=yes", "sdkOnly=", "sdkOnly", "sdkOnly=TRUE"])("%s is an error in each setting", (option) => {
  for (const setting of ["object.store=", "wal=", "zone.buckets=a=", "table.store="])
    expect(() => configure(`${setting}s3://bucket/weir?${option}`)).toThrow(
      expect.objectContaining({ remedy: expect.stringContaining("with sdkOnly true or false") }),
    );
});

test("the option is an error where it would have no effect", () => {
  for (const setting of ["object.store=gs://bucket?sdkOnly=true", "wal=s3:?sdkOnly=true", "wal=express:?sdkOnly=true"])
    expect(() => configure(setting)).toThrow(expect.objectContaining({ code: "config-bad-value" }));
});

test.each([
  ["s3://wals/w?sdkOnly=true", "s3://wals/w"],
  ["s3://wals/w?sdkOnly=false&region=r", "s3://wals/w?region=r"],
  ["s3://wals/w/?endpoint=http%3A%2F%2Fs3:9&sdkOnly=true&pathStyle=true", "s3://wals/w/?endpoint=http%3A%2F%2Fs3:9&pathStyle=true"],
  ["s3://wals/w?sdkOnly=false&region=r&sdk%4Fnly=true", "s3://wals/w?region=r"],
])("the metadata log gets %s as it was without the option", (written, stored) => {
  const { walRemote, zoneBuckets } = configure(`wal=${written}`, `zone.buckets=a=${written}`);
  expect({ walRemote, zoneBuckets }).toMatchObject({ walRemote: { store: stored }, zoneBuckets: [{ store: stored }] });
});

test("a bucket has the same identity with the option", () => {
  const identify = (url: string) => JSON.stringify({ ...parseObjectStore(url, "the test"), sdkOnly: undefined });
  expect(identify("s3://data/w?endpoint=http://s3:9&sdkOnly=true")).toBe(identify("s3://data/w?endpoint=http://s3:9"));
});

test("each of several brokers keeps the option, and a bug report shows it", () => {
  const wal = "mirror:file:wal,s3://wals/w?region=r&sdkOnly=true";
  expect(renderWalSides(parseWalSides(wal, "the test"))).toBe(wal);
  expect(showPlace(wal)).toBe(wal);
});

test("object.store gives the default of all other buckets", () => {
  const config = configure("object.store=s3://data?sdkOnly=true", "wal=express:", "zone.buckets=a=s3://aa,b=s3://bb?sdkOnly=false");
  const sdkOnly = ["", "s3://aa", "s3://bb", "s3://foreign"].filter((store) => isSideSdkOnly(config, store));
  expect(sdkOnly).toEqual(["", "s3://aa", "s3://foreign"]);
  const ofTables = (store: string) => areTablesSdkOnly(configure("object.store=s3://data?sdkOnly=true", `table.store=${store}`));
  expect(["", "s3://lake", "s3://lake?sdkOnly=false"].filter(ofTables)).toEqual(["", "s3://lake"]);
});

test("the bucket of another broker gets the SDK if any bucket of this one does", () => {
  const choose = (wal: string) => {
    const config = configure("object.store=s3://data", `wal=${wal}`, "zone.buckets=a=s3://aa");
    return ["", "s3://wals", "s3://aa", "s3://foreign"].filter((store) => isSideSdkOnly(config, store));
  };
  expect(choose("s3://wals?sdkOnly=true")).toEqual(["s3://wals", "s3://foreign"]);
  expect(choose("s3://wals")).toEqual([]);
});
