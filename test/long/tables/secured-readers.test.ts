/** Readers of a table in a real S3 server, at a broker with logins and ACLs. They paste the lines that the API gives them. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { TopicTable } from "../../../src/console/api/tables/table-schemas.ts";
import { hasReader, NO_READERS, runPasted } from "../../support/lake/readers.ts";
import { readPageBlocks, TABLES_PAGE } from "../../support/lake/tables-page.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { type S3Server, startS3Server, whyNoS3Server } from "../../support/s3-servers.ts";
import { basicLogin, passwordOf, SecuredBroker } from "../../support/secured-broker.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const PREFIX = "weir";
const TABLE = "/iceberg/v1/namespaces/kafka/tables/orders";

const missing = !hasWeir ? weirMissing : !hasReader("duckdb", "pyiceberg") ? NO_READERS : whyNoS3Server("versitygw");
const test = (name: string, body: () => Promise<void>) => testIf(missing === undefined, missing ?? "")(name, body, 300_000);

let s3: S3Server;
let broker: SecuredBroker;
let keys: Record<string, string>;

const describeTable = (user?: string) => broker.must<TopicTable>("GET", "/topics/orders/table", undefined, user && basicLogin(user));
const get = (path: string, authorization: string) => fetch(broker.url + path, { headers: { authorization } });

beforeAll(async () => {
  if (missing !== undefined) return;
  s3 = await startS3Server("versitygw");
  keys = { AWS_ACCESS_KEY_ID: s3.credentials.accessKeyId, AWS_SECRET_ACCESS_KEY: s3.credentials.secretAccessKey };
  const store = `s3://${s3.bucket}/${PREFIX}?region=${s3.region}&endpoint=${s3.endpoint}&pathStyle=true`;
  broker = await SecuredBroker.start(["ana", "viewer", "nobody"], { "object.store": store, wal: "s3:", "upload.interval.ms": "100" }, keys);
  await broker.must("POST", "/topics", { name: "orders", partitions: 1, settings: { "weir.table": "append" } });
  await broker.must("POST", "/topics/orders/records", { total: 7 });
  await broker.run(/`weir (acl add [^`]+)`/.exec(TABLES_PAGE)![1]!.split(" "));
  await broker.must("POST", "/access/roles/grant", { role: "viewer", principal: "User:viewer" });
  await askUntil(describeTable, ({ table }) => table?.rows === "1", 90_000);
}, 900_000);

afterAll(async () => {
  await broker?.[Symbol.asyncDispose]();
  await s3?.[Symbol.asyncDispose]();
});

test("DuckDB and PyIceberg log in, and read from the bucket with their own keys", async () => {
  const { duckdb, pyiceberg } = (await describeTable("ana")).readers!;
  const secrets = { PASSWORD: passwordOf("ana"), ACCESS_KEY: keys.AWS_ACCESS_KEY_ID, SECRET_KEY: keys.AWS_SECRET_ACCESS_KEY };
  const fill = (lines: string) => lines.replace(/PASSWORD|ACCESS_KEY|SECRET_KEY/g, (name) => secrets[name as keyof typeof secrets]!);
  const value = Buffer.from('{"total":7}').toHex();
  expect(JSON.parse(await runPasted("duckdb", fill(duckdb)))).toMatchObject([{ _kafka_value: value }]);
  expect(await runPasted("pyiceberg", fill(pyiceberg), keys)).toContain(`_kafka_value: [[${value.toUpperCase()}]]`);
});

test("the catalog follows the topic's ACLs, logs denials, and never shows the broker's keys", async () => {
  const answers = await Promise.all(["ana", "viewer", "nobody"].map((user) => get(TABLE, basicLogin(user))));
  expect(answers.map(({ status }) => status)).toEqual([200, 403, 404]);
  expect((await answers[0]!.text()) + (await (await get("/iceberg/v1/config", basicLogin("ana"))).text())).not.toContain("access-key");
  const isLogged = (user: string) => (log: string) =>
    log.split("\n").some((line) => line.includes(user) && line.includes("Iceberg catalog"));
  for (const user of ["User:viewer", "User:nobody"]) await askUntil(async () => broker.weir.log(), isLogged(user));
});

test("a token opens the catalog and not the API, until its user is deleted", async () => {
  const body = new URLSearchParams({ grant_type: "client_credentials", client_id: "nobody", client_secret: passwordOf("nobody") });
  const answer = await fetch(`${broker.url}/iceberg/v1/oauth/tokens`, { method: "POST", body });
  const login = `Bearer ${((await answer.json()) as { access_token: string }).access_token}`;
  expect([(await get("/iceberg/v1/config", login)).status, (await get("/api/v1/topics", login)).status]).toEqual([200, 401]);
  await broker.run(["user", "delete", "nobody"]);
  expect((await get("/iceberg/v1/config", login)).status).toBe(401);
});

test("the manual's policy for analysts covers the table's files, and no other object", async () => {
  const policy = readPageBlocks("").find(({ kind }) => kind === "json")!.lines;
  const statements: Record<string, string>[] = JSON.parse(policy.replace("BUCKET/PREFIX", `${s3.bucket}/${PREFIX}`)).Statement;
  expect(statements.map(({ Effect, Action }) => `${Effect} ${Action}`)).toEqual(["Allow s3:GetObject"]);
  const resource = new RegExp(`^${statements[0]!.Resource!.split("*").map(RegExp.escape).join(".*")}$`);

  const { endpoint, bucket, region, credentials } = s3;
  const { contents = [] } = await new Bun.S3Client({ endpoint, bucket, region, ...credentials }).list();
  const { location } = (await describeTable()).detail!;
  const isOfTable = (key: string): boolean => `s3://${bucket}/${key}`.startsWith(`${location}/`);
  const all = contents.map(({ key }) => key);
  expect(all.filter((key) => resource.test(`arn:aws:s3:::${bucket}/${key}`))).toEqual(all.filter(isOfTable));
  expect([all.some((key) => isOfTable(key) && key.endsWith(".parquet")), all.every(isOfTable)]).toEqual([true, false]);
});
