/** The broker's `table.*` settings, and those of a topic. */
import { describe, expect, test } from "bun:test";
import { keepTrouble } from "../../../../src/base/trouble.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { shareAmongBrokers } from "../../../../src/config/several-brokers.ts";
import { readTopicTable } from "../../../../src/config/tables/topic-table.ts";
import { findTopicConfigError } from "../../../../src/config/topic-settings.ts";

const GIBIBYTE = 1024 ** 3;
const BUCKET = "object.store=s3://lake/weir?region=eu-west-1";
const CATALOG = "table.catalog.uri=https://catalog.example.com/api/";
const CLUSTER_ID = "qR8nUu0zT_Op3kCmdHmSuA";

const load = (overrides: readonly string[], cores = 2, memoryLimitBytes = 64 * GIBIBYTE) =>
  loadConfig({ environment: {}, overrides, inMemory: false, memoryLimitBytes, cores, hostName: "host" }).config;

function refuse(overrides: readonly string[]): string {
  try {
    load(overrides);
  } catch (error) {
    const { message, remedy, exitCode } = keepTrouble(error);
    expect(exitCode).toBe(2);
    return `${message}; ${remedy}`;
  }
  return "accepted";
}

describe("the broker's settings", () => {
  test.each([
    [[], "file:./weir-data/objects/tables"],
    [["object.store=memory:"], "memory:"],
    [["object.store=s3://lake/"], "s3://lake/tables"],
    [[BUCKET, "table.store="], "s3://lake/weir/tables?region=eu-west-1"],
    [[BUCKET, "table.store=s3://lake/weir-tables"], "s3://lake/weir-tables"],
    [[BUCKET, "table.store=s3://lake/weir?endpoint=http://127.0.0.1:1"], "s3://lake/weir?endpoint=http://127.0.0.1:1"],
  ])("with %p the tables are in %s", (overrides, store) => {
    const config = load(overrides);
    expect([config.get("table.store"), config.table.store.name]).toEqual([store, store.split("?")[0]!]);
  });

  test("workers take half of the cores and a quarter of the memory, also of each of several brokers", () => {
    const count = (cores: number, gibibytes: number) => load([], cores, gibibytes * GIBIBYTE).table.workers;
    expect([count(16, 64), count(16, 4), count(0.5, 64), count(16, 0.5), count(5, 64)]).toEqual([8, 2, 1, 1, 2]);
    const share = (...more: string[]) => {
      const { overrides } = shareAmongBrokers(load(["brokers=2", ...more]), { cores: 16, memoryLimitBytes: 64 * GIBIBYTE })[1]!;
      return load([...more, ...overrides], 16, 64 * GIBIBYTE).table.workers;
    };
    expect([share(), share("table.workers=7")]).toEqual([4, 7]);
  });

  test("an outside catalog", () => {
    const { catalog, namespace } = load([
      CATALOG,
      "table.catalog.auth= OAuth2 ",
      "table.catalog.credential=id:s:t",
      "table.namespace=Raw",
    ]).table;
    expect(catalog).toMatchObject({ uri: "https://catalog.example.com/api", auth: "oauth2", credential: "id:s:t", warehouse: undefined });
    expect(namespace).toBe("raw");
  });

  test.each([
    [[BUCKET, "table.store=s3://lake/weir/"], "without object.store in it"],
    [[BUCKET, "table.store=s3://lake"], "such as s3://lake/weir/tables"],
    [[BUCKET, `table.store=s3://lake/weir/${CLUSTER_ID}/data`], "outside the cluster's folder in object.store"],
    [["wal=s3://wals", `table.store=s3://wals/${CLUSTER_ID}`], "outside the cluster's folder in wal"],
    [["table.store=file:weir-data/x/../objects"], "without object.store in it"],
    [["wal=file:/disk/wal", "table.store=file:/disk"], "without wal in it"],
    [["zone.buckets=a=s3://fast", "table.store=s3://fast"], "without zone.buckets in it"],
    [["table.store=s3://fast--use1-az4--x-s3"], "a general purpose bucket"],
    [["table.store=memory:"], "would outlive its tables"],
    [["table.store=/var/tables"], "table.store must be s3://"],
    [["table.namespace=a.b"], "one name of letters"],
    [["table.workers=0"], "table.workers must be"],
    [[BUCKET, "table.credentials.role=readers"], "the ARN of a role"],
    [["table.credentials.role=arn:aws:iam::123456789012:role/r"], "which is not a bucket"],
    [[BUCKET, CATALOG, "table.credentials.role=arn:aws:iam::123456789012:role/r"], "that catalog serves the readers"],
    [["table.catalog.warehouse=w"], "table.catalog.uri is not"],
    [["table.catalog.maintains=true"], "table.catalog.uri is not"],
    [["table.catalog.uri=catalog:8181"], "an https: or http: URL"],
    [["table.catalog.uri=http://catalog/v1/"], "the part before /v1"],
    [[CATALOG, "table.catalog.auth=bearer"], "set table.catalog.credential to the token"],
    [[CATALOG, "table.catalog.signing.name=glue"], "set table.catalog.auth to sigv4"],
  ])("%p is refused: %s", (overrides, words) => {
    expect(refuse(overrides)).toContain(words);
  });

  test.each([
    [["table.catalog.credential=s3cret"]],
    [[CATALOG, "table.catalog.credential=s3cret"]],
    [[CATALOG, "table.catalog.auth=oauth2", "table.catalog.credential=s3cret"]],
    [[CATALOG, "table.catalog.auth=bearer", "table.catalog.credential=s3cret\nx"]],
    [["table.catalog.uri=https://me:s3cret@catalog"]],
    [["table.catalog.uri=https://catalog?token=s3cret"]],
  ])("the refusal of %p shows no secret", (overrides) => {
    expect(refuse(overrides)).toContain("table.catalog.credential");
    expect(refuse(overrides)).not.toContain("s3cret");
  });
});

describe("a topic's settings", () => {
  const configsOf = (settings: Record<string, string>) => new Map(Object.entries(settings));

  test("are read as people write them", () => {
    const read = (settings: Record<string, string>) => readTopicTable({ name: "Shop.order-lines", configs: configsOf(settings) });
    const defaults = { mode: "append", name: "shop_order_lines", intervalMs: 60_000, historyMs: 21_600_000, retentionMs: -1 } as const;
    expect(read({ "weir.table": " Append ", "weir.table.name": "" })).toEqual(defaults);
    const settings = { "weir.table": "UPSERT", "weir.table.name": " Lines ", "weir.table.interval.ms": " +5000" };
    expect(findTopicConfigError(load([]), configsOf(settings))).toBeUndefined();
    expect(read(settings)).toMatchObject({ mode: "upsert", name: "lines", intervalMs: 5_000 });
    expect([read({}), read({ "weir.table": "Off" }), read({ "weir.table.name": "x" })]).toEqual([undefined, undefined, undefined]);
  });

  test.each([
    ["weir.table", "true", "append (a row for each record)"],
    ["weir.table", "", "one of"],
    ["weir.table.name", "raw.orders", "table.namespace"],
    ["weir.table.interval.ms", "999", "at least 1000"],
    ["weir.table.retention.ms", "0", "-1 for no limit"],
    ["weir.table.interval", "1000", "weir.table.interval.ms"],
    ["weir.tables", "append", "The settings of a table are weir.table,"],
  ])("%s=%s is refused", (name, value, words) => {
    expect(findTopicConfigError(load([]), configsOf({ [name]: value }))).toContain(words);
  });
});
