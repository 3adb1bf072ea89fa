/** The URL options that add headers, and what a denial says of them. Not run on the real service. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import type { Trouble } from "../../../../src/base/trouble.ts";
import { toS3Place } from "../../../../src/objectstore/kinds/s3-kind.ts";
import { locateFolder } from "../../../../src/objectstore/kinds/uri-kinds.ts";
import type { ObjectStore } from "../../../../src/objectstore/object-store.ts";
import { parseS3Bucket } from "../../../../src/objectstore/s3/s3-bucket.ts";
import { S3RuleReader } from "../../../../src/objectstore/s3/s3-lifecycle.ts";
import { DIRECTORY_BUCKET, FakeDirectoryBucket } from "../../../support/fake-directory-bucket.ts";
import { FakeS3, isDirect, refusal, type SeenRequest, xml } from "../../../support/fake-s3.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const KEY = "arn:aws:kms:eu-central-1:111122223333:key/one";
const KMS = `sse=aws:kms&sseKmsKeyId=${KEY}`;
const OWNER = "expectedBucketOwner=111122223333";
const KMS_HEADERS = { "x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": KEY };
const OWNER_HEADER = { "x-amz-expected-bucket-owner": "111122223333" };
const CREDENTIALS = { accessKeyId: "a", secretAccessKey: "b" };
const BYTES = Uint8Array.of(1, 2, 3);

let s3: FakeS3;
let stores: ObjectStore[];

beforeEach(() => {
  [s3, stores] = [new FakeS3(), []];
});
afterEach(async () => {
  for (const store of stores) await store.close();
  await s3[Symbol.asyncDispose]();
});

const parse = (bucket: string, options: string) => parseS3Bucket(`${bucket}?endpoint=${s3.endpoint}&pathStyle=true&${options}`, Error, "");

async function open(bucket: string, options: string): Promise<ObjectStore> {
  const parts = { clock: new ManualClock(), random: new SeededRandom(1), crc32c: tableCrc32c, isForSides: true, isForCopies: true };
  stores.push(await toS3Place(parse(bucket, options), CREDENTIALS).open(parts));
  return stores.at(-1)!;
}

/** S3 rejects an `x-amz-` header that the signature does not cover, so only signed ones count. */
function pickHeaders({ headers }: SeenRequest): Record<string, string> {
  const signed = /SignedHeaders=([^,]*)/.exec(headers.get("authorization") ?? "")?.[1]?.split(";") ?? [];
  return Object.fromEntries([...headers].filter(([name]) => /acl|owner|encryption/.test(name) && signed.includes(name)));
}

describe.each([false, true])("with sdkOnly=%p", (sdkOnly) => {
  test("writes have all headers, and other requests only the owner", async () => {
    const store = await open("bucket", `${KMS}&${OWNER}&acl=bucket-owner-full-control&sdkOnly=${sdkOnly}`);
    await store.createOnce("a", BYTES);
    await store.put("b", BYTES);
    await store.get("a");
    expect(s3.requests.map(isDirect)).toEqual(Array(3).fill(!sdkOnly));
    await store.list("");
    await store.delete(["a", "b"]);
    await store.delete(["a"]);
    const ofWrite = { ...KMS_HEADERS, ...OWNER_HEADER, "x-amz-acl": "bucket-owner-full-control" };
    expect(s3.requests.map(pickHeaders)).toEqual([ofWrite, ofWrite, ...Array(4).fill(OWNER_HEADER)]);
  });

  test("a directory bucket gets the encryption with its session too, and every request is signed for s3express", async () => {
    new FakeDirectoryBucket(s3);
    const store = await open(DIRECTORY_BUCKET, `${KMS}&${OWNER}&sdkOnly=${sdkOnly}`);
    await store.createOnce("a", BYTES);
    await store.get("a");
    await store.delete(["a"]);
    expect(s3.requests.map(pickHeaders)).toEqual([KMS_HEADERS, { ...KMS_HEADERS, ...OWNER_HEADER }, OWNER_HEADER, OWNER_HEADER]);
    expect(s3.requests.map(isDirect)).toEqual([false, !sdkOnly, !sdkOnly, false]);
    for (const { headers } of s3.requests) expect(headers.get("authorization")).toContain("/s3express/aws4_request");
  });
});

test("the doctor reads the rules of a directory bucket without the owner", async () => {
  for (const bucket of ["bucket", DIRECTORY_BUCKET])
    await new S3RuleReader(parse(bucket, OWNER), new ManualClock(), CREDENTIALS).readLifecycleRules();
  expect(s3.requests.map(pickHeaders)).toEqual([OWNER_HEADER, {}]);
});

test.each([
  ["bucket", "sse=aes256", "with sse AES256"],
  ["bucket", "sse=", "with sse AES256"],
  ["bucket", `sseKmsKeyId=${KEY}`, "with sse=aws:kms"],
  ["bucket", `sse=AES256&sseKmsKeyId=${KEY}`, "with sse=aws:kms"],
  ["bucket", "sse=aws:kms&sseKmsKeyId=a%0D%0Ab", "ARN"],
  ["bucket", "acl=public-read", "bucket-owner-full-control"],
  ["bucket", "expectedBucketOwner=1", "12 digits"],
  [DIRECTORY_BUCKET, "acl=private", "without acl"],
  [DIRECTORY_BUCKET, "sse=aws:kms:dsse", "without sse=aws:kms:dsse"],
  [DIRECTORY_BUCKET, "sse=aws:kms", "with sseKmsKeyId"],
])("%s with %s is an error", (bucket, options, expected) => {
  expect(() => parse(bucket, options)).toThrow(expected);
});

test("the table of an outside catalog gets the options only in the same bucket", () => {
  const own = toS3Place(parse("lake/weir", "sse=AES256"));
  const locate = (uri: string) => locateFolder(uri, {}, own).place.headerOptions;
  expect(["s3://lake/db/t", "s3://lak/db/t"].map(locate)).toEqual([{ sse: "AES256" }, undefined]);
});

describe("a denial", () => {
  const deny = (message: string) => () => xml(403, `<Error><Code>AccessDenied</Code><Message>${message}</Message></Error>`);
  const readRemedy = (call: Promise<unknown>) => call.then(String, (error: Trouble) => error.remedy ?? "");

  test.each(["Access Denied", "with an explicit deny in a service control policy"])(
    "of a write with %p names the options",
    async (said) => {
      s3.intercept = deny(said);
      const remedy = await readRemedy((await open("bucket", "")).createOnce("a", BYTES));
      for (const part of ["sse=AES256", "acl=bucket-owner-full-control", "aws:SourceVpce", "https://"]) expect(remedy).toContain(part);
    },
  );

  test("names what was sent, and a read gets no advice on encryption", async () => {
    s3.intercept = deny("Access Denied");
    const store = await open("bucket", `${KMS}&${OWNER}`);
    const [ofWrite, ofRead] = [await readRemedy(store.put("a", BYTES)), await readRemedy(store.get("a"))];
    expect(ofWrite).toContain(`allow ${KMS}.`);
    expect(ofRead).toContain(OWNER);
    expect(ofRead).not.toContain("sse");
  });

  test.each([false, true])("of a session names the option once, with sdkOnly=%p", async (sdkOnly) => {
    s3.intercept = deny("Access Denied");
    const remedy = await readRemedy((await open(DIRECTORY_BUCKET, `sdkOnly=${sdkOnly}`)).createOnce("a", BYTES));
    expect(remedy.match(/sse=AES256|acl=/g)).toEqual(["sse=AES256"]);
  });

  test("with another cause keeps its own remedy", async () => {
    const store = await open("bucket", "acl=private");
    s3.intercept = deny("not authorized to perform: kms:GenerateDataKey");
    expect(await readRemedy(store.put("a", BYTES))).toEndWith("KMS key.");
    s3.intercept = () => refusal(400, "AccessControlListNotSupported");
    expect(await readRemedy(store.put("a", BYTES))).toStartWith("Remove the option acl");
  });
});
