/** The syntax of `oss://`, the requests that follow from it, and the locations of catalogs. Nothing here is sent. */
import { expect, test } from "bun:test";
import { buildConfig } from "../../../../src/cli/read-config.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import { findAccessEndMs, locateFolder, pickAccess } from "../../../../src/objectstore/kinds/uri-kinds.ts";
import { getBucketUrl, parseOssBucket } from "../../../../src/objectstore/oss/oss-bucket.ts";
import { OssSigner } from "../../../../src/objectstore/oss/oss-signer.ts";

const parse = (rest: string) => parseOssBucket(rest, Error, "");
const INTERNAL = "https://bucket.oss-cn-hangzhou-internal.aliyuncs.com";

test.each([
  ["bucket/a/b/?region=cn-hangzhou", "https://bucket.oss-cn-hangzhou.aliyuncs.com"],
  ["bucket/a/b?region=oss-cn-hangzhou&internal=true", INTERNAL],
  ["bucket/a/b?endpoint=oss-cn-hangzhou-internal.aliyuncs.com", INTERNAL],
  [`bucket/a/b?endpoint=${INTERNAL}/`, INTERNAL],
  ["bucket.oss-cn-hangzhou-internal.aliyuncs.com/a/b", INTERNAL],
  ["bucket/a/b?endpoint=cn-hangzhou.oss.aliyuncs.com", "https://bucket.cn-hangzhou.oss.aliyuncs.com"],
  ["bucket/a/b?region=cn-hangzhou&endpoint=oss-accelerate.aliyuncs.com", "https://bucket.oss-accelerate.aliyuncs.com"],
  ["bucket/a/b?region=cn-hangzhou&endpoint=http://127.0.0.1:9", "http://127.0.0.1:9/bucket"],
])("%s is at %s", (rest, url) => {
  const place = parse(rest);
  expect([place.prefix, place.region, getBucketUrl(place)]).toEqual(["a/b", "cn-hangzhou", url]);
});

test.each([
  ["bucket", "region=cn-hangzhou"],
  ["bucket?region=cn-hangzhou-internal", "region=cn-hangzhou"],
  ["bucket?region=example.com/", "region=cn-hangzhou"],
  ["Bucket?region=cn-hangzhou", "lower-case"],
  ["my.bucket?region=cn-hangzhou", "lower-case"],
  ["bucket//a?region=cn-hangzhou", "no empty part"],
  ["bucket?region=cn-hangzhou&pathStyle=true", "pathStyle is not an option"],
  ["bucket?region=cn-hangzhou&internal=yes", "true or false"],
  ["bucket?internal=true&endpoint=oss-cn-hangzhou.aliyuncs.com", "either"],
  ["bucket?region=cn-beijing&endpoint=oss-cn-hangzhou.aliyuncs.com", "which is cn-hangzhou"],
  ["bucket.cn-hangzhou.oss-dls.aliyuncs.com/a", "OSS-HDFS"],
])("%s is refused", (rest, words) => {
  expect(() => parse(rest)).toThrow(words);
});

test.each([
  "id:hunter2@bucket/a?region=cn-hangzhou",
  "id:hun/hunter2@bucket/a?region=cn-hangzhou",
  "bucket?region=cn-hangzhou&accessKeySecret=hunter2",
  "bucket?region=cn-hangzhou&security-token=hunter2",
  "bucket?region=cn-hangzhou&endpoint=https://id:hunter2@oss.example",
  "bucket?region=cn-hangzhou&endpoint=https://oss.example?Signature=hunter2",
])("the secret in %s is refused, and not repeated", (rest) => {
  const read = () => parseObjectStore(`oss://${rest}`, "a test");
  expect(() => parse(rest)).toThrow(/without (credentials|a password)/);
  expect(read).toThrow("object.store");
  expect(read).not.toThrow("hunter2");
});

test("signatures are those that Alibaba's SDK ali-oss 6.23.0 computes", () => {
  const signer = new OssSigner(parse("bucket?region=cn-hangzhou"));
  const sign = (method: string, url: string, headers = {}, securityToken?: string) =>
    signer.sign(
      { method, url, headers },
      { accessKeyId: "id", accessKeySecret: "secret", securityToken },
      Date.UTC(2026, 2, 4, 5, 6, 7, 890),
    ).headers.authorization;
  const headers = {
    "content-type": "application/octet-stream",
    "content-md5": "1B2M2Y8AsgTpgAmY7PhCfg==",
    "x-oss-forbid-overwrite": "true",
  };
  expect([
    sign("PUT", signer.toUrl("weir/a=b+c@d/é (1)"), headers, "token"),
    sign("GET", signer.toUrl("", { "start-after": "weir/a+b=c", prefix: "weir/a+", "list-type": "2", "max-keys": "1000" })),
    sign("GET", signer.toUrl("", { bucketInfo: "" })),
  ]).toEqual(
    [
      "ea83ac9b3a972a831609ef91779529f7b6ca4ed1fc3e7a92c31832f46c5bda5e",
      "7a2267e73da74916601f70a5cb3b8a9f982d34fe6ec9a996976d9e921bdc2e77",
      "791a488c3a7c24cdfda64edb971c266387a0af025d6d5483fa13b33a032e0dc8",
    ].map((signature) => `OSS4-HMAC-SHA256 Credential=id/20260304/cn-hangzhou/oss/aliyun_v4_request,Signature=${signature}`),
  );
});

test("a catalog's location gets the broker's credentials only at Alibaba's hosts and at that of table.store", () => {
  const own = parseObjectStore("oss://own/tables?region=cn-hangzhou&endpoint=https://own.example", "a test");
  const locate = (properties: Record<string, string>, store = own) => locateFolder("oss://lake/db/t", pickAccess(properties), store);
  expect(locate({})).toMatchObject({ folder: "db/t", place: { uri: "oss://lake", server: "own.example" } });
  expect(locate({ "oss.endpoint": "oss-cn-beijing.aliyuncs.com" }).place.access["s3.region"]).toBe("cn-beijing");
  for (const endpoint of ["https://other.example", "http://oss-cn-beijing.aliyuncs.com", "oss-cn-beijing.aliyuncs.com.example"]) {
    expect(() => locate({ "oss.endpoint": endpoint })).toThrow("credentials from the catalog");
  }
  const keys = { "client.access-key-id": "id", "client.access-key-secret": "secret" };
  expect(locate({ "oss.endpoint": "other.example", ...keys }).place.server).toBe("other.example");
  expect(findAccessEndMs(pickAccess(keys))).toBe(Number.POSITIVE_INFINITY);
  expect(() => locate({ "oss.access-key-id": "id" })).toThrow("or neither");
  expect(() => locate({}, parseObjectStore("s3://own/t?region=eu-west-1", "a test"))).toThrow("region");
});

test("table.store cannot hold the cluster under another spelling of its bucket", () => {
  const configure = (tables: string) => () =>
    buildConfig(new Map(), ["object.store=oss://bucket/weir?region=cn-hangzhou", `table.store=${tables}`]);
  expect(configure(`oss://bucket?endpoint=${INTERNAL}`)).toThrow("table.store");
  expect(configure("oss://bucket.oss-cn-hangzhou.aliyuncs.com/weir")).toThrow("table.store");
  expect(configure("oss://bucket.oss-cn-hangzhou.aliyuncs.com/lake")).not.toThrow();
});
