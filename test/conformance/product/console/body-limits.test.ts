/** Every route that takes a body has a limit. A new route of the API or the registry is tested here without a change of this file. */
import { afterAll, beforeAll, expect } from "bun:test";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { ALL_ROUTES } from "../../../../src/registry/routes/routes.ts";
import { type ApiDocument, listOperations, makeRequest } from "../../../support/api-operations.ts";
import { basicLogin, ROOT, SecuredBroker } from "../../../support/secured-broker.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
const V3 = "/v3/clusters/c/topics/small/records";
const V2_TYPE = "application/vnd.kafka.json.v2+json";
let broker: SecuredBroker;

beforeAll(async () => {
  if (!hasWeir) return;
  broker = await SecuredBroker.start();
  await broker.must("POST", "/topics", { name: "small", partitions: 1, settings: { "max.message.bytes": "1000" } });
  await broker.must("POST", "/topics", { name: "large", partitions: 1, settings: { "max.message.bytes": "2000000" } });
}, 300_000);
afterAll(() => broker?.[Symbol.asyncDispose]());

/** Without a length, the body is chunked. The request does not end, so only a limit can cause an early response. */
async function sendEndless(route: string, start: Buffer, length?: number): Promise<string> {
  const [method, path] = route.split(" ");
  const headers = { authorization: basicLogin(ROOT), "content-type": "application/json", ...(length && { "content-length": length }) };
  const sent = request(broker.url + path, { method, headers, agent: false }).on("error", () => {});
  sent.write(start);
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  const answer = `${response.statusCode} ${await text(response)}`;
  sent.destroy();
  return answer;
}

async function post(path: string, type: string, body: string) {
  const response = await fetch(broker.url + path, {
    method: "POST",
    body,
    headers: { authorization: basicLogin(ROOT), "content-type": type },
  });
  return { status: response.status, text: await response.text() };
}

check("every route rejects a body of 1 GiB before it has arrived", async () => {
  const document = await broker.must<ApiDocument>("GET", "/openapi.json");
  const routes = [
    ...listOperations(document).map((each) => `${each.method} /api/v1${makeRequest(document, each, {}).path}`),
    ...Object.keys(ALL_ROUTES).map((route) => route.replace(" ", " /registry").replaceAll(/:\w+/g, "1")),
    ...["/topics/small", "/topics/small/partitions/0", V3, `/kafka${V3}`, `${V3}:batch`].map((path) => `POST ${path}`),
    ...["oauth/tokens", "namespaces", "namespaces/n/tables/t/metrics"].map((path) => `POST /iceberg/v1/${path}`),
  ].filter((route) => !route.startsWith("GET"));
  expect(routes.length).toBeGreaterThan(50);
  for (const route of routes) expect(await sendEndless(route, Buffer.from("{"), 2 ** 30), route).toMatch(/^413 .*at most \d+ bytes/);
});

check("a chunked body has the same limit", async () => {
  const start = Buffer.alloc(24 * 1024 ** 2, "x").fill('{"v":"', 0, 6);
  const paths = [
    "/api/v1/session",
    "/api/v1/topics",
    "/api/v1/topics/small/records",
    "/registry/subjects/s",
    "/topics/small",
    `${V3}:batch`,
  ];
  for (const path of [...paths, "/iceberg/v1/oauth/tokens", "/iceberg/v1/namespaces"])
    expect(await sendEndless(`POST ${path}`, start), path).toMatch(/^413 .*at most \d+ bytes/);
  expect(await sendEndless(`POST ${V3}`, start)).toMatch(/^200 .*413.*at most \d+ bytes/);
});

check("a record that its topic cannot take is rejected before it is parsed", async () => {
  // The parser would reject the escape.
  const record = (bytes: number): string => `{"value":"\\q${"x".repeat(bytes)}"}`;
  const tooLarge = (status: number) => ({ status, text: expect.stringContaining("bytes of JSON, and is larger than the topic allows") });
  expect(await post("/api/v1/topics/small/records", "application/x-ndjson", record(2e6))).toEqual(tooLarge(413));
  expect(await post(V3, "application/json", record(18e6))).toEqual(tooLarge(200));
  expect(await post(`${V3}:batch`, "application/json", `{"entries":[${record(18e6)}]}`)).toEqual(tooLarge(413));
  const mixed = await post("/topics/small", V2_TYPE, `{"records":[{"value":1},${record(2e6)},{"value":2}]}`);
  expect(mixed).toEqual(tooLarge(200));
  expect(JSON.parse(mixed.text).offsets).toMatchObject([{ offset: 0 }, { error_code: 50002 }, { offset: 1 }]);
});

check("a record that fits its topic is stored, even if each of its bytes is an escape", async () => {
  const record = `{"value":"${"\\u0041".repeat(1_990_000)}"}`;
  expect((await post("/api/v1/topics/large/records", "application/x-ndjson", record)).status).toBe(200);
  expect((await post("/topics/large", V2_TYPE, `{"records":[${record}]}`)).status).toBe(200);
});

check("the registry does not check each of very many values", async () => {
  const body = JSON.stringify({ schema: '"int"', references: Array(100_000).fill(1) });
  const answer = await post("/registry/subjects/s/versions", "application/json", body);
  expect(answer).toEqual({ status: 422, text: expect.stringContaining("more than 100000 values") });
});
