import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { sendHttp } from "../../../../src/base/system/system-web.ts";
import { keepTrouble, type Trouble } from "../../../../src/base/trouble.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import type { OutsideCatalogConfig } from "../../../../src/config/table-config.ts";
import type { SourceError } from "../../../../src/objectstore/http/credential-source.ts";
import type { TableSchema } from "../../../../src/schema/columns/table-schema.ts";
import { DROPPED_KEPT_MS } from "../../../../src/table/catalog/dropped-tables.ts";
import { AFTER_DENIAL_MS, ASK_EVERY_MS, findSigningScope } from "../../../../src/table/catalog/outside/logins.ts";
import { MAX_ACCESS_MS, MIN_ACCESS_MS } from "../../../../src/table/catalog/outside/outside-catalog.ts";
import { IcebergTables } from "../../../../src/table/iceberg/iceberg-tables.ts";
import type { TableUpdate } from "../../../../src/table/iceberg/table-metadata.ts";
import { FIRST_SCHEMA } from "../../../../src/table/rows/kafka-columns.ts";
import { TestAuthority } from "../../../support/certificates.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { AWS_KEYS, useAwsKeys } from "../../support/aws-environment.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { committed, HOUR, LATER, Lake, NAME, withTimes } from "../iceberg/lake.ts";
import { addSnapshot, CatalogRig, mustBeTable, NEW_TABLE, type RigBroker } from "./catalog-rig.ts";
import { answer, fail, StandInCatalog, verifySignature } from "./outside-stand-in.ts";

const OAUTH = { auth: "oauth2", credential: "weir:top secret:&" } as const;

function connect(server: StandInCatalog, settings: Partial<OutsideCatalogConfig> = {}, broker: RigBroker = {}) {
  const rig = new CatalogRig();
  const config = { uri: server.uri, auth: "none", maintains: false, ...settings } as OutsideCatalogConfig;
  const started = rig.start({ catalog: config, world: { sendHttp }, ...broker });
  const create = async () => mustBeTable(await started.catalog.create("orders", "topic", NEW_TABLE));
  return { rig, ...started, create, load: () => started.catalog.load("orders") };
}

function troubleOf(work: Promise<unknown>): Promise<Trouble> {
  return work.then((outcome) => Promise.reject(new Error(`no trouble: ${outcome}`)), keepTrouble);
}

const addSchema = (schema: TableSchema): TableUpdate[] => [
  { action: "add-schema", schema, "last-column-id": 9 },
  { action: "set-current-schema", "schema-id": -1 },
];

describe("tables", () => {
  test("the warehouse chooses the prefix, and the namespace is created", async () => {
    await using server = new StandInCatalog();
    server.config = { defaults: { prefix: "unused" }, overrides: { prefix: "catalogs/arn%3Aa/main|x", uri: `${server.uri}/moved/` } };
    const { catalog, create, load } = connect(server, { warehouse: "a b&c" });
    expect(await load()).toBeUndefined();
    const table = await create();
    expect(table.metadata.location).toBe("s3://warehouse/kafka/orders");
    expect(await catalog.create("orders", "topic", NEW_TABLE)).toBe("exists");
    const next = mustBeTable(await catalog.commit(table, addSnapshot(table)));
    expect(next.metadata["current-snapshot-id"]).toBe(2n ** 62n + 1_001n);
    expect(await load()).toEqual(next);
    const [first, ...others] = server.calls;
    expect(first?.url.searchParams.get("warehouse")).toBe("a b&c");
    for (const { url } of others) expect(url.pathname).toStartWith("/moved/v1/catalogs/arn%3Aa/main%7Cx/namespaces");
    expect(catalog.identity).toBe(`${server.uri} (warehouse a b&c, namespace kafka)`);
  });

  test("several snapshots expire in a catalog that takes one in each removal", async () => {
    await using server = new StandInCatalog();
    const { catalog, create } = connect(server);
    let table = await create();
    for (let count = 0; count < 3; count++) table = mustBeTable(await catalog.commit(table, addSnapshot(table)));
    const ids = table.metadata.snapshots.map((snapshot) => snapshot["snapshot-id"]);
    table = mustBeTable(await catalog.commit(table, [...addSnapshot(table), { action: "remove-snapshots", "snapshot-ids": ids }]));
    expect(table.metadata.snapshots).toHaveLength(1);
  });

  test.each(["as it was created", "after gc.enabled was removed"])("a table in Nessie loses no file, %s", async (when) => {
    await using server = Object.assign(new StandInCatalog(), { isNessie: true });
    const lake = new Lake();
    lake.tables = new IcebergTables({ ...lake, catalog: connect(server).catalog, openFiles: lake.files.open });
    lake.version = committed(await lake.tables.create(NAME, { topicId: "topic", mode: "append" }, FIRST_SCHEMA));
    if (when.includes("removed")) {
      const table = server.tables.get(NAME)!;
      const { "gc.enabled": _, ...properties } = table.properties;
      server.tables.set(NAME, { ...table, properties });
    }
    await lake.merge([await lake.append(), await lake.append()]);
    await lake.append(withTimes(0, 1), LATER);
    await lake.reload();
    // Retention commits just before the deletion of unused files, which then works from the response to that commit.
    lake.lifetimes = { ...lake.lifetimes, retentionMs: HOUR };
    await lake.maintain(LATER);
    expect(lake.logger.events).toMatchObject([{ event: "table.retention-applied" }]);
    expect([lake.files.calls.delete, lake.version.keepsAllFiles, lake.version.offsets.get(0)]).toEqual([0, true, 30]);
  });

  test("metadata above the limit names its remedy", async () => {
    await using server = new StandInCatalog();
    server.intercept = ({ path }) => (path === "config" ? undefined : new Response(new Uint8Array(40 * 1024 ** 2)));
    expect((await troubleOf(connect(server).load())).remedy).toContain("expire the table's old snapshots");
  });

  test("a commit conflicts after another snapshot, another schema, a drop and a new table", async () => {
    await using server = new StandInCatalog();
    const { catalog, create } = connect(server);
    const first = await create();
    const second = mustBeTable(await catalog.commit(first, addSnapshot(first)));
    expect(await catalog.commit(first, addSnapshot(first, 1))).toBe("conflict");
    mustBeTable(await catalog.commit(second, addSchema(NEW_TABLE.schema)));
    expect(await catalog.commit(second, addSnapshot(second))).toBe("conflict");
    server.tables.clear();
    expect(await catalog.commit(first, addSnapshot(first))).toBe("conflict");
    await create();
    expect(await catalog.commit(first, addSnapshot(first))).toBe("conflict");
  });

  test.each([500, 502, 504, 200])("status %d without a table is no conflict, and the commit is not sent again", async (status) => {
    await using server = new StandInCatalog();
    const { catalog, create, load } = connect(server);
    const table = await create();
    server.intercept = (call) => (call.method === "POST" && server.serve(call).ok ? new Response("<html>", { status }) : undefined);
    expect(await troubleOf(catalog.commit(table, addSnapshot(table)))).toMatchObject({
      code: "table-catalog-unavailable",
      retryable: true,
    });
    expect((await load())?.metadata.snapshots).toHaveLength(1);
  });

  test.each([
    ["a proxy's page", () => new Response("not found", { status: 404 })],
    ["a missing metadata file", () => fail(404, "NotFoundException", "Location does not exist: s3://a/b")],
    ["a missing warehouse", () => fail(404, "NoSuchWarehouseException")],
    ["a redirect", () => new Response(null, { status: 307, headers: { location: "/v1/config" } })],
    ["a refusal", () => fail(403, "ForbiddenException")],
    ["an overload", () => fail(429, "SlowDown")],
    ["an answer without an end", () => new Response(new Uint8Array(34 * 1024 ** 2))],
  ])("%s is retryable, and is not taken for a missing table", async (_, respond) => {
    await using server = new StandInCatalog();
    const { create, load } = connect(server);
    await create();
    server.intercept = respond;
    expect(await troubleOf(load())).toMatchObject({ retryable: true, remedy: expect.any(String) });
    server.intercept = () => undefined;
    mustBeTable(await load());
  });

  test("a catalog that is down is retryable", async () => {
    const server = new StandInCatalog();
    const { load } = connect(server);
    await server[Symbol.asyncDispose]();
    expect(await troubleOf(load())).toMatchObject({ code: "table-catalog-unavailable", retryable: true });
  });

  test("a namespace that must not be created names the remedy", async () => {
    await using server = new StandInCatalog();
    server.intercept = ({ path }) => (path === "namespaces" ? fail(403, "ForbiddenException") : undefined);
    const { create } = connect(server);
    expect(await troubleOf(create())).toMatchObject({ retryable: true, remedy: expect.stringContaining("Create the namespace kafka") });
    server.namespace = {};
    await create();
  });

  test("a catalog that chooses no location gets one below the namespace, or in table.store if that is a bucket", async () => {
    await using server = new StandInCatalog();
    server.intercept = ({ path, text }) =>
      path.endsWith("/tables") && !text.includes('"location"') ? fail(400, "InvalidInputException", "Location cannot be null") : undefined;
    expect((await troubleOf(connect(server, {}, { objectStore: "file:/srv/a" }).create())).remedy).toContain("table.store");
    expect((await connect(server).create()).metadata.location).toStartWith("s3://lake/a/tables/orders-");
    server.tables.clear();
    server.namespace = { location: "s3://warehouse/kafka.db/" };
    expect((await connect(server).create()).metadata.location).toMatch(/^s3:\/\/warehouse\/kafka\.db\/orders-[0-9a-f-]{36}$/);
  });

  test("a table in a folder of the built-in catalog stops, and no outside table is dropped with its topic", async () => {
    await using server = new StandInCatalog();
    const { rig, builtIn, create, load } = connect(server);
    const topicId = await rig.addTopic("orders");
    const { metadata } = await create();
    const { location } = mustBeTable(await builtIn.create("old", topicId, NEW_TABLE)).metadata;
    server.tables.set("orders", { ...metadata, location: location.replace("s3:", "s3a:") });
    expect(await troubleOf(load())).toMatchObject({ code: "table-location-unusable", retryable: false });
    server.calls.length = 0;
    await rig.metadata.deleteTopics([topicId]);
    await rig.pass(2 * DROPPED_KEPT_MS);
    expect(server.calls).toEqual([]);
  });

  test("no change of an answer gives anything but a table or a trouble", async () => {
    await using server = new StandInCatalog();
    const { create, load } = connect(server);
    const { metadata } = await create();
    const random = new SeededRandom(3);
    const odd = [null, -1, "", "../..", "%2e%2e", "\ud800", true, [], [null], {}, [{ prefix: 1 }], [{ prefix: "s3", config: [] }]];
    const spoil = (value: unknown): unknown => {
      if (random.chance(4)) return random.pick(odd);
      if (typeof value !== "object" || value === null) return value;
      return Array.isArray(value) ? value.map(spoil) : Object.fromEntries(Object.entries(value).map(([key, each]) => [key, spoil(each)]));
    };
    const access = { "s3.access-key-id": "a", "s3.session-token-expires-at-ms": "5" };
    const whole = {
      metadata,
      config: access,
      "storage-credentials": [{ prefix: "s3", config: access }],
      error: { type: "a", message: "b" },
    };
    server.intercept = () => answer(random.pick([200, 200, 200, 404]), spoil({ ...whole, overrides: { prefix: random.pick(odd) } }));
    const outcomes = new Set<string>();
    for (let round = 0; round < 300; round++)
      outcomes.add(
        await load().then(
          () => "table",
          (error) => keepTrouble(error).code,
        ),
      );
    expect([...outcomes]).toContainValues(["table", "table-metadata-damaged", "table-catalog-unavailable"]);
  });
});

describe("access to the store", () => {
  test("the most specific credentials apply, and nothing else of the catalog's travels", async () => {
    await using server = new StandInCatalog();
    server.config = { defaults: { "s3.endpoint": "http://store.invalid", "s3.path-style-access": true, token: "the catalog's" } };
    const entry = (prefix: string) => ({ prefix, config: { "s3.access-key-id": prefix } });
    server.extra = {
      config: { "client.region": "eu-north-1", "s3.access-key-id": "config" },
      "storage-credentials": ["s3://warehouse", "s3a://warehouse/kafka/", "s3://warehouse/kafka/orders/data", "gs:"].map(entry),
    };
    const { catalog, create } = connect(server);
    const table = await create();
    expect(table.access).toEqual({
      "s3.endpoint": "http://store.invalid",
      "s3.path-style-access": "true",
      "client.region": "eu-north-1",
      "s3.access-key-id": "s3a://warehouse/kafka/",
    });
    expect(server.calls.at(-1)?.headers.get("x-iceberg-access-delegation")).toBe("vended-credentials");
    expect(await catalog.commit(table, addSnapshot(table))).toMatchObject({ access: table.access, renewAtMs: table.renewAtMs });
  });

  test.each([
    [900_000, 600_000],
    [120_000, 60_000],
    [-1_000, MIN_ACCESS_MS],
    [86_400_000, MAX_ACCESS_MS],
    [Number.NaN, MAX_ACCESS_MS],
  ])("credentials that end in %d ms are stale after %d ms", async (leftMs, usableMs) => {
    await using server = new StandInCatalog();
    const { rig, catalog, create } = connect(server);
    server.extra = { config: { "s3.access-key-id": "a", "s3.session-token-expires-at-ms": String(rig.clock.wallMs() + leftMs) } };
    const table = await create();
    rig.clock.standStill(usableMs - 1);
    expect(catalog.isStale(table)).toBe(false);
    rig.clock.standStill(1);
    expect(catalog.isStale(table)).toBe(true);
  });

  test("a catalog that refuses to hand out credentials is asked without that", async () => {
    await using server = new StandInCatalog();
    server.intercept = ({ headers }) =>
      headers.has("x-iceberg-access-delegation") ? fail(400, "Bad", "Credential vending is off") : undefined;
    const { create, load } = connect(server);
    await create();
    expect(await load()).toMatchObject({ access: {}, renewAtMs: undefined });
  });
});

describe("logins", () => {
  test("a token goes only to the configured server, and is never shown", async () => {
    await using server = new StandInCatalog();
    await using other = new StandInCatalog();
    server.config = { overrides: { uri: other.uri, "oauth2-server-uri": other.uri } };
    const { create, load } = connect(server, { auth: "bearer", credential: "my-token" });
    await create();
    expect(new Set(server.calls.map(({ headers }) => headers.get("authorization")))).toEqual(new Set(["Bearer my-token"]));
    expect(other.calls).toEqual([]);
    server.intercept = ({ headers }) => fail(401, "NotAuthorized", `\u001b${headers.get("authorization")} is wrong`);
    const trouble = await troubleOf(load());
    expect(trouble).toMatchObject({ code: "table-catalog-login-refused", retryable: true });
    expect(trouble.message).toEndWith("401: NotAuthorized: \\x1bBearer [hidden] is wrong");
    expect(trouble.remedy).toContain("table.catalog.credential");
  });

  test("oauth2 shares one token, and renews it before its end and when it is refused", async () => {
    await using server = new StandInCatalog();
    await using issuer = new StandInCatalog();
    const { rig, load } = connect(server, { ...OAUTH, oauth2Uri: `${issuer.uri}/oauth/tokens`, oauth2Scope: "ALL" });
    const loadWith = () => load().then(() => server.calls.at(-1)?.headers.get("authorization"));
    expect(await Promise.all([loadWith(), loadWith()])).toEqual(["Bearer token-1", "Bearer token-1"]);
    const form = { grant_type: "client_credentials", client_id: "weir", client_secret: "top secret:&", scope: "ALL" };
    expect(issuer.calls.map(({ text }) => Object.fromEntries(new URLSearchParams(text)))).toEqual([form]);
    rig.clock.standStill(85_000);
    issuer.intercept = () => fail(503, "Down");
    expect(await loadWith()).toBe("Bearer token-1");
    issuer.intercept = () => undefined;
    rig.clock.standStill(ASK_EVERY_MS);
    expect(await loadWith()).toBe("Bearer token-2");
    rig.clock.standStill(ASK_EVERY_MS);
    server.intercept = ({ headers }) => (headers.get("authorization") === "Bearer token-2" ? fail(419, "Expired") : undefined);
    expect(await loadWith()).toBe("Bearer token-3");
  });

  test("oauth2 replaces a token that gets 403, at a limited rate", async () => {
    await using server = new StandInCatalog();
    const { rig, load } = connect(server, OAUTH);
    await load();
    rig.clock.standStill(AFTER_DENIAL_MS);
    server.intercept = ({ headers }) => (headers.get("authorization") === "Bearer token-1" ? fail(403, "Revoked") : undefined);
    expect(await load()).toBeUndefined();
    rig.clock.standStill(ASK_EVERY_MS);
    server.intercept = ({ headers }) => (headers.has("authorization") ? fail(403, "Forbidden") : undefined);
    expect((await troubleOf(load())).remedy).toContain("Allow the broker");
    expect(server.tokenCount).toBe(2);
  });

  test("a failing renewal of the token is reported with the time that is left, and so is its end", async () => {
    await using server = new StandInCatalog();
    const reports: unknown[] = [];
    const credentialWatch = {
      noteFailure: (_: string, { code }: SourceError, leftMs: number) => reports.push([code, leftMs]),
      noteRenewal: () => reports.push("renewed"),
    };
    const { rig, load } = connect(server, OAUTH, { world: { sendHttp, credentialWatch } });
    await load();
    rig.clock.standStill(60_000);
    server.intercept = ({ headers }) => (headers.has("authorization") ? undefined : answer(401, { error: "invalid_client" }));
    expect(await load()).toBeUndefined();
    server.intercept = () => undefined;
    rig.clock.standStill(ASK_EVERY_MS);
    await load();
    expect(reports).toEqual(["renewed", ["store-credentials-denied", 40_000], "renewed"]);
  });

  test("a wrong secret is retryable, is not shown, and is not tried for each table", async () => {
    await using server = new StandInCatalog();
    server.intercept = ({ text }) => answer(401, { error: "invalid_client", error_description: text });
    const { rig, load } = connect(server, OAUTH);
    for (let attempt = 0; attempt < 5; attempt++) {
      const trouble = await troubleOf(load());
      expect(trouble).toMatchObject({ code: "table-catalog-login-refused", retryable: true });
      expect(trouble.message).toMatch(/invalid_client.*client_secret=\[hidden\]&/);
    }
    expect(server.calls).toHaveLength(1);
    server.intercept = () => undefined;
    rig.clock.standStill(ASK_EVERY_MS);
    expect(await load()).toBeUndefined();
  });

  test("sigv4 signs each request, and columns get lower-case names", async () => {
    using _ = useAwsKeys();
    await using server = new StandInCatalog();
    const warehouse = "arn:aws:s3tables:eu-west-1:1:bucket/it's (a) lake";
    server.config = { defaults: { prefix: encodeURIComponent("arn:aws:s3tables:eu-west-1:1:bucket/lake") } };
    server.intercept = (call) =>
      verifySignature(call, AWS_KEYS.secret) === `${AWS_KEYS.id}/eu-west-1/s3tables` ? undefined : answer(403, { message: "wrong" });
    const { catalog, create, load } = connect(server, { auth: "sigv4", signingName: "s3tables", warehouse });
    const table = await create();
    const element = { type: "struct", fields: [{ id: 4, name: "Größe", required: false, type: "int" }] } as const;
    const items = {
      id: 2,
      name: "Items",
      required: false,
      type: { type: "list", "element-id": 3, "element-required": false, element },
    } as const;
    const next = mustBeTable(await catalog.commit(table, addSchema({ ...NEW_TABLE.schema, fields: [items] })));
    expect(JSON.stringify(next.metadata.schemas[1]).match(/(?<="name":")[^"]+/g)).toEqual(["items", "größe"]);
    server.intercept = ({ headers }) => answer(403, { message: `${headers.get("x-amz-security-token")} has ended\nmore` });
    const refused = { code: "table-catalog-login-refused", retryable: true, message: expect.stringMatching(/403: \[hidden\] has ended$/) };
    expect(await troubleOf(load())).toMatchObject({ ...refused, remedy: expect.stringContaining("GetTableMetadataLocation") });
  });

  test.each([
    ["glue.us-gov-west-1.amazonaws.com", "glue", "us-gov-west-1"],
    ["s3tables.cn-north-1.amazonaws.com.cn", "s3tables", "cn-north-1"],
    ["vpce-1-a.glue.us-east-2.vpce.amazonaws.com", "glue", "us-east-2"],
    ["glue-fips.us-east-1.amazonaws.com", "glue", "us-east-1"],
    ["catalog.invalid", "execute-api", "eu-west-1"],
  ])("the host %s is signed for %s in %s", (host, service, region) => {
    using _ = useAwsKeys();
    const config = { uri: `https://${host}/iceberg` } as OutsideCatalogConfig;
    expect(findSigningScope({ config, store: parseObjectStore("memory:", "the test") })).toEqual({ service, region });
  });

  test("a private certificate authority is refused with a remedy, and AWS_CA_BUNDLE names it for sigv4", async () => {
    using folder = new TemporaryFolder("catalog-authority");
    const authority = new TestAuthority("lake");
    await using server = new StandInCatalog(authority.issue("catalog"));
    expect((await troubleOf(connect(server).load())).remedy).toContain("NODE_EXTRA_CA_CERTS");
    await Bun.write(join(folder.path, "ca.pem"), authority.cert);
    using _ = useAwsKeys({ AWS_CA_BUNDLE: join(folder.path, "ca.pem") });
    expect(await connect(server, { auth: "sigv4" }).load()).toBeUndefined();
  });
});
