/** The schemas of a topic that the tenant `bank` shares with the tenant `shop`. Both have imported the ids 1 and 2. */
import { expect, test } from "bun:test";
import { RecordCodec } from "../../../src/client/registry/record-codec.ts";
import { RegistryClient } from "../../../src/client/registry/registry-client.ts";
import { ALL_ROUTES } from "../../../src/registry/routes/routes.ts";
import { prefixSchemaId } from "../../../src/schema/wire-format.ts";
import { ACLS, OFFERED } from "../../../src/security/acl-store.ts";
import { Operation } from "../../../src/security/authorizer.ts";
import { drive } from "../controller/cluster-harness.ts";
import { addTenant } from "../support/add-tenant.ts";
import { makeInProcessDecoder } from "../support/in-process-decoder.ts";
import { avroRecord, GuardedApi, SECURED, topicAcl } from "../support/registry-guards.ts";

const withField = (name: string, field: string) => avroRecord(name, [{ name: field, type: "int" }]);
const referring = (subject: string) => ({
  ...avroRecord("Loan", [{ name: "part", type: "Part" }]),
  references: [{ name: "Part", subject, version: 1 }],
});
const [SHARED, READER] = ["__tenant.bank.loans-value", { principal: "User:shop.boss", host: "127.0.0.1" }];
const GRANT = topicAcl("shop.boss", Operation.READ, "bank.loans");

async function start() {
  const api = new GuardedApi(SECURED);
  for (const name of ["shop", "bank"]) await addTenant(api.metadata, name);
  api.metadata.addTopic("bank.loans");
  const imports = [
    [":.bank:part", 3, withField("Part", "rate")],
    [":.bank:loans-value", 1, referring("part")],
    [":.bank:secrets-value", 2, withField("Secret", "salary")],
    [":.shop:loans-value", 1, withField("Own", "total")],
    [":.shop:part", 2, withField("Part", "size")],
  ] as const;
  const guids: string[] = [];
  for (const [subject, id, schema] of imports) {
    await api.ask(`PUT /mode/${subject}`, { mode: "IMPORT" });
    guids.push((await api.register(subject, { ...schema, id, version: 1 })).guid);
    await api.ask(`DELETE /mode/${subject}`);
  }
  await api.addAcls(GRANT);
  return { api, guids, ask: (line: string, body?: object) => api.ask(line, body, READER) };
}

test("the subject decides between an own schema and a shared one with the same id, also for its references", async () => {
  const { api } = await start();
  const client = new RegistryClient((request) => drive(api.clock, api.services.registry.ask({ ...request, hasStoredNames: true }, READER)));
  const codec = new RecordCodec(client, makeInProcessDecoder, api.clock);
  const record = { key: null, value: prefixSchemaId(1, Uint8Array.of(2)), headers: [] };
  for (const topic of ["bank.loans", "__tenant.bank.loans"])
    expect(await codec.decode(topic, "value", [record])).toMatchObject([{ json: '{"part":{"rate":1}}' }]);
  expect(await codec.decode("shop.loans", "value", [record])).toMatchObject([{ json: '{"total":1}' }]);
});

test("an id that could mean two schemas is an error, and never the reader's own schema", async () => {
  const { api, ask } = await start();
  for (const target of ["1", "1?subject=copy-value"]) expect((await ask(`GET /schemas/ids/${target}`)).text).toContain("different schemas");
  for (const id of [2, 99]) expect(await ask(`GET /schemas/ids/${id}?subject=${SHARED}`)).toMatchObject({ status: 403 });
  const { id } = await api.register(":.bank:loans-key", withField("Key", "number"));
  expect((await ask(`GET /schemas/ids/${id}`)).json).toMatchObject({ subject: "__tenant.bank.loans-key" });
  await api.addAcls(topicAcl("shop.other", Operation.READ, "shop.loans"));
  expect((await api.ask("GET /schemas/ids/1", undefined, { ...READER, principal: "User:shop.other" })).text).toContain("total");
});

test("a reader lists and reads the topic's subjects until the grant is revoked", async () => {
  const { api, ask, guids } = await start();
  const lines = [`GET /schemas/ids/1?subject=${SHARED}`, `GET /subjects/${SHARED}/versions/latest`, `GET /schemas/guids/${guids[1]}`];
  const askAll = () => Array.fromAsync(lines, async (line) => (await ask(line)).status);
  expect(await askAll()).toEqual([200, 200, 200]);
  expect((await ask(`POST /subjects/${SHARED}`, referring(":.bank:part"))).json).toMatchObject({ version: 1 });
  expect((await ask("GET /subjects")).json.sort()).toEqual([SHARED, "loans-value", "part"]);
  expect((await ask("GET /contexts")).json).toEqual([".shop"]);
  await api.metadata.alterConfigs(ACLS.planChanges(api.metadata.image, [[GRANT, undefined]]));
  expect(await askAll()).toEqual([403, 403, 404]);
});

test("no route shows a reader another subject of the owner, changes the owner's, or keeps a hold on them", async () => {
  const { api, ask, guids } = await start();
  const describeOwner = () =>
    Array.fromAsync(
      ["/schemas?subjectPrefix=:.bank:&deleted=true", "/config/:.bank:loans-value", "/mode/:.bank:loans-value"],
      async (path) => (await api.ask(`GET ${path}`)).text,
    );
  const before = await describeOwner();
  for (const route of Object.keys(ALL_ROUTES)) {
    for (const subject of [SHARED, ":.bank:loans-value", "__tenant.bank.secrets-value", "__tenant.bank.part", ":.bank:"]) {
      const values: Record<string, string | undefined> = { subject, id: "2", version: "1", guid: guids[2], context: ".bank" };
      const line = `${route.replaceAll(/:(\w+)/g, (_all, name: string) => values[name] ?? "")}?subject=${subject}`;
      const body = route.includes("/mode")
        ? { mode: "READONLY" }
        : route.includes("/config")
          ? { compatibility: "NONE" }
          : avroRecord("Loan");
      expect((await ask(line, route.startsWith("P") ? body : undefined)).text, line).not.toMatch(/salary|secrets-value"/);
    }
  }
  expect(await describeOwner()).toEqual(before);
  await api.ask("PUT /mode/:.shop:", { mode: "READWRITE" });
  expect(await ask("POST /subjects/copy-value/versions", referring(":.bank:part"))).toMatchObject({ status: 403 });
  expect(await ask("PUT /config/copy-value", { alias: SHARED })).toMatchObject({ status: 403 });
});

test("the subject of a topic that is not shared leaves the reader its own id, and one that any topic may use does not", async () => {
  const { api, ask } = await start();
  expect((await ask("GET /schemas/ids/2")).text).toContain("size");
  await api.ask("PUT /mode/:.bank:Secret", { mode: "IMPORT" });
  await api.register(":.bank:Secret", { ...withField("Secret", "salary"), id: 2, version: 1 });
  expect((await ask("GET /schemas/ids/2")).text).toContain("different schemas");
});

test("the record of an offered share is not decoded with the reader's own schema of the same id", async () => {
  const { api, ask } = await start();
  await api.metadata.alterConfigs(ACLS.planChanges(api.metadata.image, [[GRANT, OFFERED]]));
  expect(await ask("GET /schemas/ids/1")).toMatchObject({ status: 403, text: expect.stringContaining("different schemas") });
});

test("an offered share changes no response that can only mean the reader's own schemas, and serves those that are asked for", async () => {
  const { api, ask, guids } = await start();
  const setShare = (state: typeof OFFERED | undefined) => api.metadata.alterConfigs(ACLS.planChanges(api.metadata.image, [[GRANT, state]]));
  const { id } = await api.register(":.bank:loans-key", withField("Key", "number"));
  const { guid } = await api.register(":.shop:copy-key", withField("Key", "number"));
  const paths = [
    "/schemas/ids/1?subject=loans-value",
    "/schemas/ids/2/versions",
    "/schemas/ids/2",
    `/schemas/guids/${guid}/ids`,
    "/subjects",
    "/schemas",
  ];
  const askAll = () => Array.fromAsync(paths, (path) => ask(`GET ${path}`));
  await setShare(undefined);
  const before = await askAll();
  expect(before.map(({ status }) => status)).toEqual(paths.map(() => 200));
  await setShare(OFFERED);
  expect(await askAll()).toEqual(before);
  for (const path of [`/schemas/ids/1?subject=${SHARED}`, `/schemas/ids/${id}`, "/schemas/ids/3", `/schemas/guids/${guids[1]}`])
    expect((await ask(`GET ${path}`)).status, path).toBe(200);
  expect((await ask("GET /subjects?subjectPrefix=__tenant.")).json).toContain(SHARED);
});

test("an administrator's list lacks the subjects that only another member may read", async () => {
  const { api, ask } = await start();
  await api.metadata.alterConfigs(ACLS.planChanges(api.metadata.image, [[GRANT, undefined]]));
  api.metadata.addTopic("bank.news");
  await api.addAcls(topicAcl("shop.app", Operation.READ, "bank.loans"), topicAcl("shop.boss", Operation.READ, "bank.news"));
  expect((await ask("GET /subjects")).json.sort()).toEqual(["loans-value", "part"]);
});
