import { expect, test } from "bun:test";
import { describeReading } from "../../../../src/api/own/table-request.ts";
import { writeReaderLines } from "../../../../src/client/admin/table-lines.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { parseSparkCommand } from "../../../support/lake/readers.ts";

const LOGIN = "console.access=login";
const OPEN_WITH_ACLS = `console.access=open authorizer.class.name=${STANDARD_AUTHORIZER}`;
const OUTSIDE = "table.catalog.uri=https://lake.example/api table.catalog.warehouse=main";
const GLUE = "table.catalog.uri=https://glue.eu-west-1.amazonaws.com/iceberg table.catalog.auth=sigv4 table.catalog.signing.name=glue";
const ODD_USER = `o'neil "$(exit 1)" \\`;

/** All users but "sso" have a password. */
function write(settings: string, user = "vera", name = "orders") {
  const overrides = settings.split(" ").filter(Boolean);
  const { config } = loadConfig({ environment: {}, overrides, inMemory: true, memoryLimitBytes: 2 ** 32, hostName: "h" });
  const image = { getConfigs: (_: number, resource: string) => new Map(resource === "sso" ? [] : [["SCRAM-SHA-512", ""]]) };
  return writeReaderLines({ namespace: "kafka", name }, describeReading(config, image, `User:${user}`), "https://tools.example/weir/");
}

test.each([
  ["", "vera", "ENDPOINT 'https://tools.example/weir/iceberg', AUTHORIZATION_TYPE 'none')", 'uri="https://tools.example/weir/iceberg")'],
  [LOGIN, "vera", "CLIENT_ID 'vera', CLIENT_SECRET 'PASSWORD'", '"credential": "vera:PASSWORD"'],
  [LOGIN, "sso", "CLIENT_ID 'USER'", '"credential": "USER:PASSWORD"'],
  [`${LOGIN} http.passwords.enable=false`, "vera", "TOKEN 'TOKEN'", 'token="TOKEN"'],
  [OPEN_WITH_ACLS, "vera", "CLIENT_ID 'vera'", "vera:PASSWORD"],
  [OPEN_WITH_ACLS, "ANONYMOUS", "AUTHORIZATION_TYPE 'none'", 'iceberg")'],
  ["table.store=s3://lake/t?region=eu-west-1", "vera", "(TYPE s3, PROVIDER credential_chain, REGION 'eu-west-1')", 'iceberg")'],
  ["table.store=s3://lake/t?endpoint=https://s3.example/", "vera", "ENDPOINT 's3.example', REGION 'us-east-1');", 'iceberg")'],
  [OUTSIDE, "vera", "ATTACH 'main' AS weir (TYPE iceberg, ENDPOINT 'https://lake.example/api',", 'warehouse="main"'],
  [GLUE, "vera", "(TYPE iceberg, ENDPOINT_TYPE 'glue')", '"rest.signing-region": "eu-west-1"'],
])("the lines with [%s] for %s", (settings, user, inDuckDb, inPython) => {
  expect(write(settings, user)).toMatchObject({ duckdb: expect.stringContaining(inDuckDb), pyiceberg: expect.stringContaining(inPython) });
});

test.each([
  ["gs://lake/t", "TYPE gcs", "gcp-bundle"],
  ["az://lake/t?account=weir", "TYPE azure", "azure-bundle"],
])("the lines for tables in %s name that vendor's parts, and none of S3", (store, inDuckDb, inSpark) => {
  const { duckdb, spark } = write(`table.store=${store}`);
  expect([duckdb, spark]).toEqual([expect.stringContaining(inDuckDb), expect.stringContaining(inSpark)]);
  expect(duckdb + spark).not.toMatch(/s3|aws/);
});

test("with an outside catalog, the table's location chooses Spark's bundle", () => {
  const reading = { outside: { uri: "https://lake.example", warehouse: undefined }, login: { kind: "none" }, files: "vended" } as const;
  const writeSpark = (location: string) => writeReaderLines({ namespace: "kafka", name: "t", detail: { location } }, reading, "").spark;
  expect(["gs://lake/t", "s3a://lake/t"].map((location) => /\w+-bundle/.exec(writeSpark(location))?.[0])).toEqual([
    "gcp-bundle",
    "aws-bundle",
  ]);
});

test("with a role, readers ask the catalog for credentials", () => {
  const { duckdb, spark } = write("table.store=s3://lake/t table.credentials.role=arn:aws:iam::1:role/r");
  expect(duckdb).not.toMatch(/SECRET|DELEGATION/);
  expect(spark).toMatch(/iceberg-aws-bundle.*vended-credentials/s);
});

test.each(["bearer", "oauth2"])("the lines never have the brokers' credential for %s", (auth) => {
  const lines = JSON.stringify(write(`${OUTSIDE} table.catalog.auth=${auth} table.catalog.credential=broker-id:hush`));
  expect([/TOKEN|CLIENT_ID:SECRET/.test(lines), /broker-id|hush/.test(lines)]).toEqual([true, false]);
});

test("a user's name and a table's name are quoted in each language", async () => {
  const { duckdb, pyiceberg, spark } = write(LOGIN, ODD_USER, "1st");
  expect(duckdb).toContain(`CLIENT_ID 'o''neil "$(exit 1)" \\',`);
  expect(duckdb).toContain('weir.kafka."1st" ');
  expect(pyiceberg).toContain(`"o'neil \\"$(exit 1)\\" \\\\:PASSWORD"`);
  const { sql, settings } = await parseSparkCommand(spark);
  expect([sql, settings["spark.sql.catalog.weir.credential"]]).toEqual(["SELECT * FROM weir.kafka.`1st` LIMIT 10", `${ODD_USER}:PASSWORD`]);
});

test("in OSS, Spark reads through the S3 API, and DuckDB gets no lines that would fail", () => {
  const { duckdb, spark } = write("table.store=oss://lake/t?region=cn-hangzhou");
  expect(duckdb).toMatch(/^-- [^\n]+$/);
  expect(spark).toContain("weir.io-impl=org.apache.iceberg.aws.s3.S3FileIO");
  expect(() => write("table.store=oss://lake/t?region=cn-hangzhou table.credentials.role=acs:ram::1:role/r")).toThrow(
    expect.objectContaining({ remedy: expect.stringContaining("vends no credentials") }),
  );
});
