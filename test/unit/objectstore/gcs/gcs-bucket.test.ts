import { expect, test } from "bun:test";
import { keepTrouble } from "../../../../src/base/trouble.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import { findAccessEndMs, locateFolder, normalizeUri, pickAccess } from "../../../../src/objectstore/kinds/uri-kinds.ts";

const parse = (text: string) => parseObjectStore(text, "a test");
const EMULATOR = "http://127.0.0.1:4443";

function describeRefusal(act: () => unknown): string {
  try {
    act();
  } catch (error) {
    const { message, remedy } = keepTrouble(error);
    return `${message} ${remedy}`;
  }
  return "accepted";
}

test.each([
  ["gs://lake", { name: "gs://lake", server: undefined, access: {} }],
  ["gs://my_lake.example.com/a/b/", { uri: "gs://my_lake.example.com/a/b" }],
  ["gs://lake/a?endpoint=https://storage.googleapis.com/", { server: undefined }],
  [`gs://lake/a?endpoint=${EMULATOR}/storage/v1/`, { server: "127.0.0.1:4443", access: { "gcs.service.host": EMULATOR } }],
  ["gs://lake?userProject=payer-1", { access: { "gcs.user-project": "payer-1" } }],
])("%s is accepted", (text, place) => {
  expect(parse(text)).toMatchObject(place);
});

test.each([
  ["gs://", "bucket name"],
  ["gs://Lake", "lower-case"],
  ["gs://lake-/a", "bucket name"],
  [`gs://${"a".repeat(64)}`, "bucket name"],
  ["gs://storage.googleapis.com/lake", "without the host name"],
  ["gs://lake//a", "no empty part"],
  ["gs://lake?region=europe-west4", "the name alone finds the bucket"],
  ["gs://lake?endpont=x", "endpont is not an option"],
  ["gs://lake?endpoint=localhost:4443", "begins with https://"],
  ["gs://lake?userProject=", "number of a project"],
])("%s is refused with its cause", (text, cause) => {
  expect(describeRefusal(() => parse(text))).toContain(cause);
});

test.each([
  "gs://GOOG1E:hush@lake/a",
  "gs://lake?access_token=hush",
  "gs://lake?X-Goog-Signature=hush",
  "gs://lake?endpoint=https://user:hush@example.com",
  "gs://lake?endpoint=https://example.com?token=hush",
])("%s is refused, and its secret is not repeated", (text) => {
  expect(describeRefusal(() => parse(text))).toMatch(/^(?!.*hush).*(?:without credentials|no parameters)/s);
});

test("table.credentials.role takes only the role that reads", () => {
  const load = (role: string) => {
    const overrides = ["table.store=gs://lake/t", `table.credentials.role=${role}`];
    return loadConfig({ environment: {}, overrides, inMemory: true, memoryLimitBytes: 2 ** 32, hostName: "h" }).config.table;
  };
  expect(load("roles/storage.objectViewer").credentialsRole).toBe("roles/storage.objectViewer");
  for (const role of ["roles/storage.objectAdmin", "arn:aws:iam::1:role/r"])
    expect(describeRefusal(() => load(role))).toContain("roles/storage.objectViewer or empty");
});

test("a catalog's location and token are used, and only the token may go to its own endpoint", () => {
  const own = parse("s3://other/t");
  const access = pickAccess({
    "gcs.oauth2.token": "ya29.t",
    "gcs.oauth2.token-expires-at": "5000",
    "gcs.service.host": EMULATOR,
    owner: "x",
  });
  expect([Object.keys(access).length, findAccessEndMs(access)]).toEqual([3, 5_000]);
  const located = locateFolder(normalizeUri("GCS://lake/db/orders"), access, own);
  expect(located).toMatchObject({ folder: "db/orders", place: { uri: "gs://lake", server: "127.0.0.1:4443" } });
  expect(locateFolder("gs://lake/db/orders", { ...access, "gcs.oauth2.token": "ya29.u" }, own).login).not.toBe(located.login);
  expect(() => locateFolder("gs://lake/t", { "gcs.service.host": EMULATOR }, own)).toThrow("a token from the catalog");
  expect(() => locateFolder("gs://lake/t", { "gcs.oauth2.token": "a\nhush" }, own)).toThrow(/^(?!.*hush).*in ASCII/s);
  expect(locateFolder("gs://lake/ä b", {}, parse(`gs://own?endpoint=${EMULATOR}`))).toMatchObject({
    folder: "",
    place: { uri: "gs://lake/ä b", server: "127.0.0.1:4443" },
  });
});
