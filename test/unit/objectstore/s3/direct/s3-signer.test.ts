/** The signer against the SDK's, and the address against the SDK's rules for endpoints. */
import { expect, test } from "bun:test";
import { findAddress } from "../../../../../src/objectstore/s3/direct/s3-address.ts";
import { S3Signer, type UnsignedRequest } from "../../../../../src/objectstore/s3/direct/s3-signer.ts";
import { makeS3Client } from "../../../../../src/objectstore/s3/s3-client.ts";
import type { Credentials } from "../../../../../src/objectstore/s3/s3-credentials.ts";
import { listOptionHeaders } from "../../../../../src/objectstore/s3/s3-header-options.ts";
import { S3Sessions } from "../../../../../src/objectstore/s3/s3-sessions.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

const AWS = { region: "eu-central-1", endpoint: undefined, pathStyle: false };
const KEYS = { accessKeyId: "a", secretAccessKey: "b" };
const PLACE = { host: "store.test:9000", path: "/bucket/a%3Db/wal/0001.x" };
const MORE = listOptionHeaders({ sse: "aws:kms", sseKmsKeyId: "key/1", acl: "private", expectedBucketOwner: "111122223333" }, "put");

const REQUESTS: readonly [UnsignedRequest, Record<string, string>][] = [
  [
    { ...PLACE, method: "PUT", isCreate: true, checksum: "4waSgw==" },
    { "if-none-match": "*", "x-amz-checksum-crc32c": "4waSgw==" },
  ],
  [{ ...PLACE, method: "GET", range: "bytes=3-9" }, { range: "bytes=3-9" }],
  [{ ...PLACE, method: "GET", wantsChecksum: true }, { "x-amz-checksum-mode": "ENABLED" }],
  [
    { ...PLACE, method: "PUT", checksum: "4waSgw==", more: MORE },
    { "x-amz-checksum-crc32c": "4waSgw==", ...Object.fromEntries(MORE) },
  ],
];

test.each(["s3", "s3express"])("signs for %s as the SDK does, across midnight and with other credentials", async (service) => {
  const signer = new S3Signer({ region: AWS.region, service });
  const isSession = service === "s3express";
  const all: Credentials[] = [KEYS, { accessKeyId: "c", secretAccessKey: "d/+", sessionToken: "to/ken+==" }];
  for (const { sessionToken, ...keys } of all) {
    const credentials = sessionToken === undefined ? keys : { ...keys, sessionToken };
    const sdk = await makeS3Client(AWS, async () => ({ ...(isSession ? keys : credentials) })).config.signer();
    const token = isSession && sessionToken !== undefined ? { "x-amz-s3session-token": sessionToken } : {};
    for (const time of ["2030-02-28T23:59:58.100Z", "2030-02-28T23:59:59.999Z", "2030-03-01T00:00:00Z", "2030-02-28T23:59:58Z"]) {
      for (const [request, own] of REQUESTS) {
        const headers = { host: request.host, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", ...own, ...token };
        const unsigned = { method: request.method, protocol: "https:", hostname: "store.test", path: request.path, headers };
        const expected = await sdk.sign(unsigned, { signingDate: new Date(time), signingService: service });
        const lines = signer.sign(request, credentials, isSession, Date.parse(time)).trimEnd().split("\r\n");
        expect(Object.fromEntries(lines.map((line) => line.split(": ")))).toEqual(expected.headers);
      }
    }
  }
});

test("the address is that of the SDK, for a directory bucket its zone's endpoint", async () => {
  const find = async (bucket: string, sessions?: S3Sessions) => {
    const client = makeS3Client(AWS, async () => KEYS, { sessions });
    client.config.requestHandler.handle = () => Promise.reject(new Error("a request was sent"));
    const { url, ...rest } = (await findAddress(client, bucket, "a=b/"))!;
    return { origin: url.origin, ...rest };
  };
  const expected = (host: string, service: string) => ({ origin: `https://${host}`, host, path: "/a%3Db/", region: AWS.region, service });
  expect(await find("bucket")).toEqual(expected("bucket.s3.eu-central-1.amazonaws.com", "s3"));
  const sessions = new S3Sessions(async () => ({ credentials: { ...KEYS, sessionToken: "s" }, lifetimeMs: 300_000 }), new ManualClock());
  expect((await find("b--euc1-az1--x-s3")).service).toBe("s3express");
  expect(await find("b--euc1-az1--x-s3", sessions)).toEqual(
    expected("b--euc1-az1--x-s3.s3express-euc1-az1.eu-central-1.amazonaws.com", "s3express"),
  );
});
