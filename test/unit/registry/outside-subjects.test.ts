/** The schemas of the topic `loans`, which belongs to no tenant. An operator shares it with the tenant `shop`, which has the same names. */
import { expect, test } from "bun:test";
import { RecordCodec } from "../../../src/client/registry/record-codec.ts";
import { RegistryClient } from "../../../src/client/registry/registry-client.ts";
import { ALL_ROUTES } from "../../../src/registry/routes/routes.ts";
import { prefixSchemaId } from "../../../src/schema/wire-format.ts";
import { ACLS } from "../../../src/security/acl-store.ts";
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
const [SHARED, READER] = ["__tenant.loans-value", { principal: "User:shop.boss", host: "127.0.0.1" }];
const GRANT = topicAcl("shop.boss", Operation.READ, "loans");

async function start() {
  const api = new GuardedApi(SECURED);
  await addTenant(api.metadata, "shop");
  api.metadata.addTopic("loans");
  const imports = [
    ["part", 3, withField("Part", "rate")],
    ["loans-value", 1, referring("part")],
    ["secrets-value", 2, withField("Secret", "salary")],
    [":.staging:loans-value", 4, withField("Draft", "salary")],
    [":.shop:loans-value", 1, withField("Own", "total")],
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

test("the topic's name decides between an own schema and a shared one with the same id, and without it the id is an error", async () => {
  const { api, ask } = await start();
  const client = new RegistryClient((request) => drive(api.clock, api.services.registry.ask({ ...request, hasStoredNames: true }, READER)));
  const codec = new RecordCodec(client, makeInProcessDecoder, api.clock);
  const record = { key: null, value: prefixSchemaId(1, Uint8Array.of(2)), headers: [] };
  for (const topic of ["loans", "__tenant.loans"])
    expect(await codec.decode(topic, "value", [record])).toMatchObject([{ json: '{"part":{"rate":1}}' }]);
  expect(await codec.decode("shop.loans", "value", [record])).toMatchObject([{ json: '{"total":1}' }]);
  expect((await ask("GET /schemas/ids/1?subject=loans-value")).text).toContain("total");
  expect(await ask("GET /schemas/ids/1")).toMatchObject({ status: 403, text: expect.stringContaining("different schemas") });
});

test("a reader gets the topic's subjects and their references until the grant is revoked", async () => {
  const { api, ask, guids } = await start();
  const { references } = (await ask(`GET /schemas/ids/1?subject=${SHARED}`)).json;
  const paths = [
    `/schemas/ids/1?subject=${SHARED}`,
    `/subjects/${SHARED}/versions/latest`,
    `/subjects/${references[0].subject}/versions/1`,
    `/schemas/guids/${guids[1]}`,
  ];
  const askAll = () => Array.fromAsync(paths, async (path) => (await ask(`GET ${path}`)).status);
  expect(await askAll()).toEqual([200, 200, 200, 200]);
  expect((await ask("GET /subjects")).json.sort()).toEqual([SHARED, "loans-value"]);
  expect((await ask("GET /contexts")).json).toEqual([".shop"]);
  await api.metadata.alterConfigs(ACLS.planChanges(api.metadata.image, [[GRANT, undefined]]));
  expect(await askAll()).toEqual([403, 403, 403, 404]);
});

test("no route shows a reader another subject outside its tenant, changes one, or keeps a hold on one", async () => {
  const { api, ask, guids } = await start();
  const paths = ["/schemas?subjectPrefix=:.:&deleted=true", "/config/loans-value", "/mode/loans-value", "/config", "/mode"];
  const describeOutside = () => Array.fromAsync(paths, async (path) => (await api.ask(`GET ${path}`)).text);
  const before = await describeOutside();
  for (const route of Object.keys(ALL_ROUTES)) {
    for (const subject of [SHARED, ":.:loans-value", "__tenant.secrets-value", "__tenant.part", ":.:", ":.staging:loans-value"]) {
      for (const [id, guid] of [
        ["2", guids[2]],
        ["4", guids[3]],
      ]) {
        const values: Record<string, string | undefined> = { subject, id, version: "1", guid, context: "." };
        const line = `${route.replaceAll(/:(\w+)/g, (_all, name: string) => values[name] ?? "")}?subject=${subject}`;
        const setting = route.includes("/mode") ? { mode: "READONLY" } : route.includes("/config") && { compatibility: "NONE" };
        const { text } = await ask(line, route.startsWith("P") ? setting || avroRecord("Loan") : undefined);
        expect(text, line).not.toMatch(/salary|secrets-value"/);
      }
    }
  }
  expect(await describeOutside()).toEqual(before);
  await api.ask("PUT /mode/:.shop:", { mode: "READWRITE" });
  for (const part of [":.:part", "__tenant.part"])
    expect(await ask("POST /subjects/copy-value/versions", referring(part))).toMatchObject({ status: 403 });
  expect(await ask("PUT /config/copy-value", { alias: SHARED })).toMatchObject({ status: 403 });
});

test("a share does not keep an adopted subject from repeating its reference to a schema outside the tenant", async () => {
  const { api, ask } = await start();
  await api.ask("PUT /mode/shop.old-value", { mode: "IMPORT" });
  await api.register("shop.old-value", { ...referring("part"), id: 9, version: 1 });
  await api.ask("DELETE /mode/shop.old-value");
  const next = avroRecord("Loan", [
    { name: "part", type: "Part" },
    { name: "note", type: "string", default: "" },
  ]);
  expect(await ask("POST /subjects/old-value/versions", { ...referring(":.:part"), ...next })).toMatchObject({ status: 200 });
});
