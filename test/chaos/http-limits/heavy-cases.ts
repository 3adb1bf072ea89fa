/** Requests that no schema suggests: small ones with large responses, the largest bodies in crowds, and the limits of open requests. */
import { basicLogin } from "../../support/secured-broker.ts";
import type { Call } from "./crowd.ts";
import { MEBIBYTE, makeLargeSchema } from "./limited-broker.ts";
import { type Case, OPEN_REQUESTS, padTo, toBytes } from "./route-cases.ts";

const TOPICS = "/api/v1/topics";
const V3 = "/v3/clusters/c/topics";
const STREAM = { accept: "text/event-stream" };
const LINES = { "content-type": "application/x-ndjson" };
const RAW = { "content-type": "application/octet-stream" };

const get = (path: string, headers?: Call["headers"]) => (): Call => ({ method: "GET", path, headers });
const post = (path: string, make: () => Uint8Array, headers?: Call["headers"]) => (): Call => ({
  method: "POST",
  path,
  body: make(),
  headers,
});
const makeBase64 = (): string => Buffer.alloc(24 * MEBIBYTE - 1000, 0xff).toBase64();
const makeLines = (): Uint8Array => Buffer.from('{"value":""}\n'.repeat(10_000));
const makeRecords = (): Uint8Array => toBytes({ records: Array(100_000).fill({ value: "" }) });
const makeSchema = (): Uint8Array => padTo(toBytes({ schema: makeLargeSchema("S0") }), 2 * MEBIBYTE);
const LARGEST_READ = "limit=10000&scanBytes=268435456&scanMs=10000";

/** By name: the request, the open requests that one user may have, and the status of a lone request if that is not 200. */
export const HEAVY: Readonly<Record<string, readonly [make: () => Call, limit?: number, status?: number]>> = {
  "a page of control characters": [get(`${TOPICS}/bulk/records?${LARGEST_READ}`)],
  "the last 10,000 records": [get(`${TOPICS}/tiny/records?last=10000&${LARGEST_READ}`)],
  "a search": [get(`${TOPICS}/bulk/records?filter=absent&${LARGEST_READ}`)],
  "a page with a record of 63 MiB": [get(`${TOPICS}/huge/records`), OPEN_REQUESTS, 413],
  "a download of 63 MiB": [get(`${TOPICS}/huge/records/0/0/value`)],
  "a packed record of 31 MiB": [get(`${TOPICS}/packed-text/records/0/0`)],
  "a packed record of 63 MiB that is cut": [get(`${TOPICS}/packed-controls/records?cut=true`)],
  "records that decode to 40 MB": [get(`${TOPICS}/coded/records?decode=true`)],
  "a stream of large pages": [get(`${TOPICS}/bulk/records`, STREAM), 32],
  "an export of large pages": [get(`${TOPICS}/bulk/export`), 4],
  "an export of a packed record": [get(`${TOPICS}/packed-text/export`), 4],
  "long polls": [get(`${TOPICS}/quiet/records?waitMs=2000`)],
  "a raw body of 32 MiB": [post(`${TOPICS}/huge-sink/records`, () => Buffer.alloc(32 * MEBIBYTE, 0xff), RAW)],
  "a line of 32 MiB": [post(`${TOPICS}/huge-sink/records`, () => toBytes({ valueBase64: makeBase64() }), LINES)],
  "a proxy's record of 32 MiB": [post("/topics/huge-sink", () => toBytes({ records: [{ value: makeBase64() }] }))],
  "a proxy's record of 32 MiB in v3": [post(`${V3}/huge-sink/records`, () => toBytes({ value: { type: "BINARY", data: makeBase64() } }))],
  "raw bodies of 1 MB": [post(`${TOPICS}/scratch/records`, () => Buffer.alloc(1_000_000, 0xff), RAW)],
  "10,000 records": [post(`${TOPICS}/scratch/records`, makeLines, LINES)],
  "10,000 records that share a header of 8 kB": [post(`${TOPICS}/scratch/records?header=h:${"x".repeat(7900)}`, makeLines, LINES), 16],
  "100,000 records at the proxy": [post("/topics/scratch", makeRecords)],
  "reports that repeat a long cluster id": [
    post(`/v3/clusters/${"c".repeat(15_000)}/topics/scratch/records`, () => Buffer.from("{}".repeat(2000))),
  ],
  "the open requests of the proxy": [post("/topics/scratch", () => padTo(toBytes({ records: [{}] }), 30_000)), 2048],
  "the open requests of the catalog": [
    post("/iceberg/v1/namespaces/kafka/tables/lake/metrics", () => padTo(toBytes({}), MEBIBYTE)),
    2048,
    204,
  ],
  "the open requests of the registry": [get("/registry/subjects"), 8192],
  "lookups of 2 MiB in the registry": [post("/registry/subjects/s0", makeSchema)],
  "wrong passwords with bodies": [
    post(TOPICS, () => padTo(toBytes({}), MEBIBYTE), { authorization: basicLogin("ann", "wrong") }),
    OPEN_REQUESTS,
    401,
  ],
  "the console's page": [get("/", { accept: "text/html" })],
};

/** Each connection takes a local port, and a machine has about 28,000. */
const MAX_CONNECTIONS = 18_000;

export function listHeavyCases(name: string): Case[] {
  const [make, limit = OPEN_REQUESTS] = HEAVY[name]!;
  const call = make();
  const counts = { alone: 1, "crowd x1": limit, "crowd x10": Math.min(10 * limit, MAX_CONNECTIONS) };
  return Object.entries(counts).map(([name, count]) => ({ ...call, name, count }));
}
