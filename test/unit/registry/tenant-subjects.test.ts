/** The registry for members of tenants, for operators who use their topics, and for validation and tables. */
import { expect, test } from "bun:test";
import { RecordCodec } from "../../../src/client/registry/record-codec.ts";
import { RegistryClient } from "../../../src/client/registry/registry-client.ts";
import { ALL_ROUTES } from "../../../src/registry/routes/routes.ts";
import { prefixSchemaId } from "../../../src/schema/wire-format.ts";
import { PROTO_IMPORTS } from "../../../src/security/acl.ts";
import { Operation } from "../../../src/security/authorizer.ts";
import { drive } from "../controller/cluster-harness.ts";
import { addTenant } from "../support/add-tenant.ts";
import { makeInProcessDecoder } from "../support/in-process-decoder.ts";
import { avroRecord, GuardedApi, SECURED, topicAcl } from "../support/registry-guards.ts";
import { RegistryWorld } from "./registry-world.ts";

const as = (user: string) => ({ principal: `User:${user}`, host: "127.0.0.1" });
const withField = (name: string, field: string) => avroRecord(name, [{ name: field, type: "int" }]);
const referring = (name: string, subject: string) => ({
  ...avroRecord(name, [{ name: "part", type: "Part" }]),
  references: [{ name: "Part", subject, version: 1 }],
});
const [ORDER, PART, SECRET] = [withField("Order", "total"), withField("Part", "size"), withField("Secret", "salary")];
const OPERATOR = "ANONYMOUS";

async function start(tenants = ["shop", "bank"], settings = {}) {
  const api = new GuardedApi({ ...SECURED, ...settings });
  for (const name of tenants) await addTenant(api.metadata, name);
  const ask = (user: string, line: string, body?: object) => api.ask(line, body, as(user));
  const get = async (user: string, line: string, body?: object) => {
    const { status, text, json } = await ask(user, line, body);
    if (status !== 200) throw new Error(`${line}: ${text}`);
    return json;
  };
  /** As `weir` and the console ask. */
  const openCodec = (user: string) => {
    const client = new RegistryClient((request) =>
      drive(api.clock, api.services.registry.ask({ ...request, hasStoredNames: true }, as(user))),
    );
    return new RecordCodec(client, makeInProcessDecoder, api.clock);
  };
  const decode = async (user: string, topic: string, id: number) => {
    const [result] = await openCodec(user).decode(topic, "value", [
      { key: null, value: prefixSchemaId(id, Uint8Array.of(2)), headers: [] },
    ]);
    return result?.kind === "decoded" ? result.json : result?.kind;
  };
  /** Whether the topic accepts the id, and whether its table gets the schema. */
  const validate = async (topic: string, id: number | string, strategy = "TopicNameStrategy") => {
    const query = `topic=${topic}&part=value&strategy=${strategy}`;
    const [verdict, source] = [await api.ask(`GET /validation/${id}?${query}`), await api.ask(`GET /validation/${id}/source?${query}`)];
    return [verdict.json.refusal === undefined, source.status === 200];
  };
  return { api, ask, get, openCodec, decode, validate };
}

const FOREIGN_SUBJECTS = ["orders-value", "secret", ":.bank:orders-value", "bank.old-value", ":.other:secret"];
const FOREIGN_SCOPES = ["", ":.bank:", ":.other:", ":.__GLOBAL:"];
const SUBJECTS = [...FOREIGN_SUBJECTS, ":.:secret", ":.:", ":.:bank.old-value", ":.shop::.bank:orders-value", ...FOREIGN_SCOPES.slice(1)];
const QUERIES = [
  "?fetchMaxId=true&defaultToGlobal=true&aliases=true&recursive=true&deleted=true",
  "?subjectPrefix=:*:&subject=:.bank:orders-value",
  "?subjectPrefix=:.bank:&subject=secret",
];

/** The tenant shop has the id 1 in both. Only the second cluster has the tenant bank, and subjects of others. */
async function startTwoClusters() {
  const [alone, shared] = [await start(["shop"]), await start()];
  for (const { get } of [alone, shared]) await get("shop.boss", "POST /subjects/orders-value/versions", ORDER);
  const guids: string[] = [];
  for (const subject of FOREIGN_SUBJECTS) {
    const explicit = subject.startsWith(":") ? subject : `:.:${subject}`;
    guids.push((await shared.api.register(explicit, SECRET)).guid);
    await shared.get(OPERATOR, `PUT /config/${explicit}`, { compatibility: "NONE" });
    guids.push((await shared.api.register(explicit, ORDER)).guid);
  }
  for (const scope of [":.bank:", ":.other:"]) await shared.get(OPERATOR, `PUT /config/${scope}`, { compatibility: "FORWARD" });
  return { alone, shared, guids: [...new Set(guids)] };
}

test.each(Object.keys(ALL_ROUTES))("%s answers a member as if nobody else had subjects, and changes nothing outside", async (route) => {
  const { alone, shared, guids } = await startTwoClusters();
  const [method, pattern = ""] = route.split(" ");
  const values = { subject: SUBJECTS, id: ["1", "2", "3", "4", "5"], guid: guids, version: ["1"], context: [".", ".bank", ".other"] };
  let paths = [pattern];
  for (const [name, all] of Object.entries(values))
    paths = paths.flatMap((path) => (path.includes(`/:${name}`) ? all.map((value) => path.replace(`/:${name}`, `/${value}`)) : path));
  expect(paths.filter((path) => /\/:[a-z]/.test(path))).toEqual([]);
  const queries = pattern.includes(":subject") ? QUERIES.slice(0, 1) : ["", ...QUERIES];
  const targets = [
    ...paths.flatMap((path) => queries.map((query) => path + query)),
    ...["/contexts/.bank", "/contexts/:.:"].map((start) => start + paths[0]),
  ];
  const readOutside = async () => {
    const schemas = await shared.get(OPERATOR, "GET /schemas?deleted=true");
    const lines = ["config", "mode"].flatMap((kind) => [...FOREIGN_SUBJECTS, ...FOREIGN_SCOPES].map((scope) => `GET /${kind}/${scope}`));
    const settings: string[] = [];
    for (const line of lines) settings.push((await shared.ask(OPERATOR, line)).text);
    return [schemas.filter(({ subject }: { subject: string }) => !subject.startsWith(":.shop:")), settings];
  };
  const before = await readOutside();
  const body = { ...SECRET, compatibility: "FULL", mode: "READWRITE" };
  for (const target of targets) {
    const answers = [];
    // The ids of new schemas are the one thing that depends on others.
    for (const { ask } of [alone, shared])
      answers.push((await ask("shop.boss", `${method} ${target}`, body)).text.replace(method === "POST" ? /"id":\d+/ : /^$/, ""));
    expect({ target, answer: answers[1] }).toEqual({ target, answer: answers[0] });
  }
  expect(await readOutside()).toEqual(before);
});

test("a member uses short names in subjects, references and lists, and operators see the context", async () => {
  const { get } = await start();
  await get("bank.boss", "POST /subjects/part/versions", withField("Part", "other"));
  await get("shop.boss", "POST /subjects/part/versions", PART);
  const { id, guid, ...order } = await get("shop.boss", "POST /subjects/orders-value/versions", referring("Order", "part"));
  expect(order).toMatchObject({ subject: "orders-value", references: [{ subject: "part" }] });
  const lists = ["/subjects", "/subjects?subjectPrefix=or", "/contexts", `/schemas/ids/${id}/subjects`, `/schemas/guids/${guid}/ids`];
  const answers = [];
  for (const path of lists) answers.push(await get("shop.boss", `GET ${path}`));
  expect(answers).toEqual([["orders-value", "part"], ["orders-value"], [".shop"], ["orders-value"], [{ context: ".shop", id }]]);
  expect((await get("shop.boss", `GET /schemas/ids/${id}?format=resolved`)).schema).toContain("size");
  expect(await get(OPERATOR, "GET /subjects")).toEqual([":.bank:part", ":.shop:orders-value", ":.shop:part"]);
  expect((await get(OPERATOR, "GET /subjects/:.shop:orders-value/versions/1")).references).toMatchObject([{ subject: "part" }]);
  // This client would look for "part" in the default context.
  expect((await get(OPERATOR, `GET /schemas/ids/${id}?subject=shop.orders-value`)).references).toMatchObject([{ subject: ":.shop:part" }]);
});

test("neither a reference nor an alias leaves the tenant, even with ACLs, super.users and authorizer.log.only", async () => {
  const { api, ask, get } = await start(undefined, { "super.users": "User:ANONYMOUS;User:shop.boss", "authorizer.log.only": "true" });
  for (const subject of ["part", ":.bank:part"]) await api.register(subject, PART);
  for (const target of [":.:part", ":.bank:part", ":.bank:none", ":.shop::.bank:part"]) {
    expect((await ask("shop.boss", "POST /subjects/a/versions", referring("A", target))).status).toBe(403);
    expect((await ask("shop.boss", "PUT /config/a-value", { alias: target })).status).toBeOneOf([403, 422]);
  }
  expect((await ask("shop.boss", "POST /subjects/a/versions", referring("A", "part"))).json.message).toContain("does not exist");
  expect(await get(OPERATOR, "GET /subjects")).toEqual([":.bank:part", "part"]);
});

test("ACLs on the stored names decide for other members, and only administrators configure the context", async () => {
  const { api, ask, get } = await start();
  await api.addAcls(
    ...["shop.orders", "shop.subject:part", `shop.${PROTO_IMPORTS}`].map((name) => topicAcl("shop.app", Operation.WRITE, name)),
  );
  const proto = { schemaType: "PROTOBUF", schema: 'syntax = "proto3"; message Money {}' };
  const statuses = [];
  for (const subject of ["orders-value", "part", "money.proto", "other-value", "other"])
    statuses.push((await ask("shop.app", `POST /subjects/${subject}/versions`, proto)).status);
  expect(statuses).toEqual([200, 200, 200, 403, 403]);
  expect((await ask("shop.app", "PUT /config", { compatibility: "NONE" })).json.message).toContain("Only an administrator");
  expect(await get("shop.app", "GET /config")).toEqual({ compatibilityLevel: "BACKWARD" });
  await get("shop.boss", "PUT /config", { compatibility: "NONE" });
  await get("shop.app", "POST /subjects/orders-value/versions", ORDER);
  await get("shop.boss", "PUT /mode", { mode: "READONLY" });
  expect((await ask("shop.app", "POST /subjects/orders-value/versions", PART)).status).toBe(422);
  for (const user of ["bank.boss", OPERATOR])
    expect([await get(user, "GET /config"), await get(user, "GET /mode")]).toEqual([
      { compatibilityLevel: "BACKWARD" },
      { mode: "READWRITE" },
    ]);
});

test("a member cannot choose an id, and learns no count of a full registry or of referrers outside", async () => {
  const { api, ask, get } = await start(undefined, { "schema.registry.max.bytes": "1048576" });
  await get("shop.boss", "POST /subjects/part/versions", PART);
  await api.register("audit", referring("Audit", ":.shop:part"));
  expect((await ask("shop.boss", "DELETE /subjects/part")).json.message).toContain(": some not named here.");
  expect((await ask("shop.boss", "PUT /mode?force=true", { mode: "IMPORT" })).status).toBe(403);
  await get(OPERATOR, "PUT /mode?force=true", { mode: "IMPORT" });
  expect((await ask("shop.boss", "POST /subjects/a/versions", { ...ORDER, id: 2 ** 31 - 1 })).status).toBe(403);
  for (const id of [10, 11]) await api.register(`large${id}`, { schema: `${id}`.repeat(300_000), id });
  await get(OPERATOR, "PUT /mode", { mode: "READWRITE" });
  expect((await ask("shop.boss", "POST /subjects/a/versions", ORDER)).json.message).toContain("Its versions have reached");
});

test("a topic's stored name finds its tenant's schema, and never that of another tenant", async () => {
  const { api, get, openCodec, decode, validate } = await start();
  const bank = await get("bank.boss", "POST /subjects/orders-value/versions", SECRET);
  const shop = await get("shop.boss", "POST /subjects/orders-value/versions", ORDER);
  // The tenant also has a topic that its clients call shop.orders.
  const nested = await get("shop.boss", "POST /subjects/shop.orders-value/versions", PART);
  for (const user of ["shop.boss", OPERATOR]) {
    const findId = async (subject: string) => (await openCodec(user).openEncoder({ subject, version: "latest" })).id;
    expect([await findId("shop.orders-value"), await findId("shop.shop.orders-value")]).toEqual([shop.id, nested.id]);
    expect([await decode(user, "shop.orders", shop.id), await decode(user, "shop.orders", bank.id)]).toEqual(['{"total":1}', "problem"]);
  }
  await expect(openCodec(OPERATOR).openEncoder({ subject: "orders-value", version: "latest" })).rejects.toThrow("not found");
  expect((await get(OPERATOR, "POST /subjects/shop.new-value/versions", ORDER)).subject).toBe(":.shop:new-value");

  const ordinary = await api.register("Part", PART);
  const [byRecord, byBoth] = [await api.register(":.shop:Order", ORDER), await api.register(":.shop:orders-Part", PART)];
  expect(await validate("shop.orders", shop.id)).toEqual([true, true]);
  expect(await validate("shop.any", byRecord.id, "RecordNameStrategy")).toEqual([true, true]);
  expect(await validate("shop.orders", byBoth.guid, "TopicRecordNameStrategy")).toEqual([true, true]);
  await get(OPERATOR, "PUT /config/:.shop:linked-value", { alias: ":.bank:orders-value" });
  for (const refused of [
    ["shop.orders", bank.id],
    ["orders", shop.id],
    ["shop.linked", bank.id],
    ["shop.any", ordinary.id, "RecordNameStrategy"],
  ] as const)
    expect([refused, await validate(refused[0], refused[1], refused[2])]).toEqual([refused, [false, false]]);
});

test("an adopted topic keeps its subject with its history and references, and an adopted context is the tenant's", async () => {
  const { api, ask, get, decode, validate } = await start([]);
  await api.register("part", PART);
  const { id } = await api.register("shop.orders-value", referring("Order", "part"));
  await api.register("shop.Order", SECRET);
  await api.register(":.shop:earlier", ORDER);
  await addTenant(api.metadata, "shop");
  expect(await get("shop.boss", "GET /subjects")).toEqual(["earlier", "orders-value"]);
  const found = await get("shop.boss", `GET /schemas/ids/${id}?subject=orders-value`);
  expect(found).toMatchObject({ subject: "orders-value", references: [{ subject: ":.:part" }] });
  // The tenant's own subject of that name must not be taken for the reference.
  await get("shop.boss", "POST /subjects/part/versions", withField("Part", "other"));
  for (const user of ["shop.boss", OPERATOR]) expect(await decode(user, "shop.orders", id)).toBe('{"part":{"size":1}}');
  expect((await get("shop.boss", "POST /subjects/orders-value/versions", referring("Order", ":.:part"))).id).toBe(id);
  expect((await ask("shop.boss", "POST /subjects/orders-value/versions", referring("Order", "part"))).status).toBe(409);
  expect((await ask("shop.boss", "DELETE /subjects/:.:part")).status).toBe(403);
  expect(await validate("shop.orders", id)).toEqual([true, true]);
});

test("a broker that forwards keeps the answers of each tenant apart", async () => {
  const world = new RegistryWorld();
  for (const name of ["shop", "bank"]) await addTenant(world.metadata, name);
  const id = await world.register(":.shop:orders-value", ORDER.schema);
  const ask = async (user: string) => {
    const { body } = await world.finish(world.other.ask({ method: "GET", target: `/schemas/ids/${id}`, body: new Uint8Array() }, as(user)));
    const answer = JSON.parse(Buffer.from(body).toString());
    return answer.subject ?? answer.error_code;
  };
  const answers = [];
  for (const user of [OPERATOR, "shop.boss", "bank.boss", "shop.boss", OPERATOR]) answers.push(await ask(user));
  expect(answers).toEqual([":.shop:orders-value", "orders-value", 40403, "orders-value", ":.shop:orders-value"]);
  expect(world.forwarded).toHaveLength(4);
});

test("the subject that a table chooses is one of its topic's tenant", async () => {
  const { api, get } = await start();
  await get(OPERATOR, "POST /subjects/:.shop:types/versions", ORDER);
  await get(OPERATOR, "POST /subjects/shop.old-value/versions", PART);
  for (const subject of [":.bank:secret", "secret"]) await get(OPERATOR, `POST /subjects/${subject}/versions`, SECRET);
  const find = async (topic: string, schema: string) =>
    /Order|Part|Secret/.exec((await api.ask(`GET /validation/chosen/source?topic=${topic}&schema=${schema}`)).text)?.[0];
  for (const schema of ["types", "types:1", ":.shop:types"]) expect(await find("shop.t", schema)).toBe("Order");
  for (const schema of ["old-value", "shop.old-value"]) expect(await find("shop.t", schema)).toBe("Part");
  for (const schema of ["secret", ":.:secret", ":.bank:secret", "types:2"]) expect(await find("shop.t", schema)).toBeUndefined();
  expect([await find("t", "secret"), await find("t", ":.bank:secret")]).toEqual(["Secret", undefined]);
});
