/** The registry's routes under real ACLs, at the owner of `_schemas` and at a broker that forwards. */
import { expect, test } from "bun:test";
import { expandRole } from "../../../src/client/admin/roles.ts";
import { Ownership } from "../../../src/partition/ownership.ts";
import type { PeerState } from "../../../src/peer/peer-network.ts";
import { Forwarding } from "../../../src/registry/cluster/forwarding.ts";
import { Owner } from "../../../src/registry/cluster/owner.ts";
import type { RegistryCall } from "../../../src/registry/cluster/registry-call.ts";
import type { RegistryOptions } from "../../../src/registry/registry-options.ts";
import { SCHEMA_ROUTES } from "../../../src/registry/routes/schema-routes.ts";
import { SETTING_ROUTES } from "../../../src/registry/routes/setting-routes.ts";
import { SUBJECT_ROUTES } from "../../../src/registry/routes/subject-routes.ts";
import { PatternType, Permission, PROTO_IMPORTS } from "../../../src/security/acl.ts";
import { AclResource, CLUSTER_NAME, Operation } from "../../../src/security/authorizer.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { makeInProcessDecoder } from "../support/in-process-decoder.ts";
import { onBug } from "../support/on-bug.ts";
import { avroRecord, GuardedApi, SECURED, topicAcl } from "../support/registry-guards.ts";

const { READ, WRITE, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS, ALL } = Operation;
const DENY = { permission: Permission.DENY };
const ORDER = avroRecord("Order");
const PROTO = { schemaType: "PROTOBUF", schema: 'syntax = "proto3"; message Money {}' };
const as = (user: string) => ({ principal: `User:${user}`, host: "127.0.0.1" });
const producer = (user: string) => expandRole("producer", `User:${user}`, [topicAcl(user, WRITE, "orders")]);

/** Each user has the operation of its name on the topic orders. `cluster` has ALTER_CONFIGS on the cluster. */
const OPERATIONS = { READ, WRITE, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS };
const USERS = [...Object.keys(OPERATIONS), "cluster", "nobody"];

async function start(settings: Record<string, string> = {}) {
  const api = new GuardedApi({ ...SECURED, ...settings });
  const known = await api.register("orders-value", ORDER);
  await api.addAcls(...Object.entries(OPERATIONS).map(([user, operation]) => topicAcl(user, operation, "orders")));
  await api.addAcls(topicAcl("cluster", ALTER_CONFIGS, CLUSTER_NAME, { resourceType: AclResource.CLUSTER }));
  const ask = (user: string, line: string, body?: object) => api.ask(line, body, as(user));
  return { api, known, ask, status: async (user: string, line: string, body?: object) => (await ask(user, line, body)).status };
}

const READERS = ["READ", "WRITE"];
const LISTERS = [...READERS, "DELETE", "DESCRIBE"];
const SETTING_READERS = Object.keys(OPERATIONS);
const ALLOWED: Readonly<Record<string, readonly string[]>> = {
  "GET /schemas": USERS,
  "GET /schemas/types": USERS,
  "GET /schemas/ids/:id": READERS,
  "GET /schemas/ids/:id/schema": READERS,
  "GET /schemas/ids/:id/subjects": READERS,
  "GET /schemas/ids/:id/versions": READERS,
  "GET /schemas/guids/:guid": READERS,
  "GET /schemas/guids/:guid/ids": READERS,
  "GET /contexts": USERS,
  "DELETE /contexts/:context": ["cluster"],
  "GET /subjects": USERS,
  "POST /subjects/:subject": READERS,
  "DELETE /subjects/:subject": ["DELETE"],
  "GET /subjects/:subject/metadata": READERS,
  "GET /subjects/:subject/versions": LISTERS,
  "POST /subjects/:subject/versions": ["WRITE"],
  "GET /subjects/:subject/versions/:version": READERS,
  "DELETE /subjects/:subject/versions/:version": ["DELETE"],
  "GET /subjects/:subject/versions/:version/schema": READERS,
  "POST /subjects/:subject/versions/:version/tags": ["WRITE"],
  "GET /subjects/:subject/versions/:version/referencedby": READERS,
  "POST /compatibility/subjects/:subject/versions": READERS,
  "POST /compatibility/subjects/:subject/versions/:version": READERS,
  "GET /config": USERS,
  "PUT /config": ["cluster"],
  "DELETE /config": ["cluster"],
  "GET /mode": USERS,
  "PUT /mode": ["cluster"],
  "DELETE /mode": ["cluster"],
  "GET /config/:subject": SETTING_READERS,
  "PUT /config/:subject": ["ALTER_CONFIGS"],
  "DELETE /config/:subject": ["ALTER_CONFIGS"],
  "GET /mode/:subject": SETTING_READERS,
  "PUT /mode/:subject": ["ALTER_CONFIGS"],
  "DELETE /mode/:subject": ["ALTER_CONFIGS"],
};

const BODY = { ...ORDER, compatibility: "FULL", mode: "READWRITE" };

test("every route is in the table of who may use it", () => {
  expect(Object.keys(ALLOWED).sort()).toEqual(Object.keys({ ...SCHEMA_ROUTES, ...SUBJECT_ROUTES, ...SETTING_ROUTES }).sort());
});

test.each(Object.entries(ALLOWED))("%s is for %j", async (route, allowed) => {
  const { api, known, ask } = await start();
  for (const kind of ["config", "mode"]) await api.ask(`PUT /${kind}/orders-value`, BODY);
  const fill = (subject: string) =>
    route.replace(":subject", subject).replace(":version", "1").replace(":id", "1").replace(":guid", known.guid);
  // Refused users come first, because an allowed request may delete what they ask for.
  for (const user of USERS.filter((each) => !allowed.includes(each))) {
    const refusal = await ask(user, fill("orders-value"), BODY);
    expect([user, refusal.json.error_code]).toEqual([user, 40301]);
    if (!route.includes(":subject")) expect(refusal.text).not.toContain("orders");
    else expect((await ask(user, fill("orders-key"), BODY)).text).toBe(refusal.text.replace("orders-value", "orders-key"));
  }
  for (const user of allowed) expect([user, (await ask(user, fill("orders-value"), BODY)).status]).toEqual([user, 200]);
});

test("the route for validation is only for brokers, and the mode IMPORT needs the cluster too", async () => {
  const { status } = await start();
  expect(await status("ANONYMOUS", "GET /validation/1?topic=orders&part=value&strategy=TopicNameStrategy")).toBe(404);
  expect(await status("ALTER_CONFIGS", "PUT /mode/orders-value?force=true", { mode: "IMPORT" })).toBe(403);
});

test("lists hide the subjects, contexts and referrers of others", async () => {
  const { api, ask } = await start();
  await api.register("salaries-value", ORDER);
  await api.register(":.secret:orders-value", avroRecord("Secret"));
  const references = [{ name: "Order", subject: "orders-value", version: 1 }];
  await api.register("audit", { ...avroRecord("Audit", [{ name: "order", type: "Order" }]), references });
  const list = async (user: string, path: string) => (await ask(user, `GET ${path}`)).json;
  expect(await list("ANONYMOUS", "/subjects")).toHaveLength(4);
  expect([await list("DESCRIBE", "/subjects"), await list("nobody", "/subjects")]).toEqual([["orders-value"], []]);
  expect([await list("READ", "/schemas"), await list("DESCRIBE", "/schemas")]).toMatchObject([[{ subject: "orders-value" }], []]);
  expect(await list("READ", "/schemas/ids/1/subjects")).toEqual(["orders-value"]);
  expect(await list("READ", "/schemas/ids/1/versions")).toEqual([{ subject: "orders-value", version: 1 }]);
  expect([await list("READ", "/contexts"), await list("ANONYMOUS", "/contexts")]).toEqual([["."], [".", ".secret"]]);
  const referrers = "/subjects/orders-value/versions/1/referencedby";
  expect([await list("READ", referrers), await list("ANONYMOUS", referrers)]).toEqual([[], [3]]);
});

test("neither an answer by id nor a search in other contexts shows a subject of others", async () => {
  const { api, ask } = await start();
  const { id } = await api.register("salaries-key", avroRecord("Shared"));
  await api.register("orders-key", avroRecord("Shared"));
  expect((await ask("READ", `GET /schemas/ids/${id}?subject=salaries-key`)).json.subject).toBe("orders-key");
  await api.ask("DELETE /subjects/orders-key");
  await api.register(":.secret:orders-key", avroRecord("Secret"));
  const codeOf = async (user: string) => (await ask(user, "GET /subjects/orders-key/versions/latest")).json.error_code;
  expect([await codeOf("READ"), await codeOf("ANONYMOUS")]).toEqual([40401, undefined]);
});

test("a reader may read exactly the versions that its schemas refer to, and nobody gains a schema by referring to it", async () => {
  const { api, status } = await start();
  const refer = (name: string, to: string, version = 1) => ({
    ...avroRecord(name, [{ name: "inner", type: to }]),
    references: [{ name: to, subject: to, version }],
  });
  const leaf = await api.register("Leaf", avroRecord("Leaf"));
  const later = await api.register("Leaf", avroRecord("Leaf", [{ name: "n", type: "int", default: 0 }]));
  await api.register("Branch", refer("Branch", "Leaf"));
  expect(await status("WRITE", "POST /subjects/orders-key/versions", refer("Key", "Branch"))).toBe(403);
  expect(await status("READ", "POST /compatibility/subjects/orders-value/versions", refer("Key", "Branch"))).toBe(403);
  await api.register("orders-key", refer("Key", "Branch"));
  for (const path of ["/subjects/Branch/versions/1", "/subjects/Leaf/versions/1", `/schemas/ids/${leaf.id}`]) {
    expect([await status("READ", `GET ${path}`), await status("DESCRIBE", `GET ${path}`)]).toEqual([200, 403]);
  }
  for (const path of [
    "/subjects/Leaf/versions/2",
    "/subjects/Leaf/versions/latest",
    "/subjects/Leaf/versions",
    `/schemas/ids/${later.id}`,
  ]) {
    expect(await status("READ", `GET ${path}`)).toBe(403);
  }
  expect(await status("WRITE", "POST /subjects/orders-key/versions", refer("Key", "Leaf", 2))).toBe(403);
});

test("an alias gives no permission to its target, and other subjects follow the resource subject:NAME", async () => {
  const { api, status } = await start();
  await api.register("shop.Salary", ORDER);
  expect(await status("ALTER_CONFIGS", "PUT /config/orders-key", { alias: "shop.Salary" })).toBe(200);
  const attempts = [
    ["READ", "GET /subjects/orders-key/versions/1"],
    ["WRITE", "POST /subjects/orders-key/versions"],
    ["DELETE", "DELETE /subjects/orders-key"],
  ] as const;
  await api.addAcls(...attempts.map(([user]) => topicAcl(user, ALL, "shop.Salary")));
  for (const [user, line] of attempts) expect(await status(user, line, ORDER)).toBe(403);
  await api.addAcls(...attempts.map(([user]) => topicAcl(user, OPERATIONS[user], "subject:shop.", { patternType: PatternType.PREFIXED })));
  for (const [user, line] of attempts) expect(await status(user, line, ORDER)).toBe(200);
});

test("a producer registers and reads Protobuf imports, unless an ACL denies it, and does nothing else with them", async () => {
  const { api, ask, status } = await start();
  await api.addAcls(...producer("shop"));
  const money = "/subjects/acme%2Fmoney.proto";
  expect(await status("WRITE", `POST ${money}/versions`, PROTO)).toBe(403);
  for (const line of [
    `POST ${money}/versions`,
    `POST ${money}`,
    `GET ${money}/versions/1`,
    `GET ${money}/versions`,
    "GET /schemas/ids/2",
  ]) {
    expect([line, await status("shop", line, PROTO)]).toEqual([line, 200]);
  }
  const importing = {
    schemaType: "PROTOBUF",
    schema: 'syntax = "proto3"; import "acme/money.proto"; message Key { Money money = 1; }',
    references: [{ name: "acme/money.proto", subject: "acme/money.proto", version: 1 }],
  };
  expect(await status("shop", "POST /subjects/orders-key/versions", importing)).toBe(200);
  for (const line of [
    `DELETE ${money}`,
    "PUT /config/common.proto",
    "POST /subjects/proto/versions",
    "POST /subjects/a.proto-value/versions",
  ]) {
    expect([line, await status("shop", line, { ...BODY, ...PROTO })]).toEqual([line, 403]);
  }
  for (const subject of ["frozen.proto", "hidden.proto"]) await api.register(subject, PROTO);
  await api.addAcls(
    topicAcl("*", WRITE, "subject:frozen", { ...DENY, patternType: PatternType.PREFIXED }),
    topicAcl("shop", ALL, "subject:hidden.proto", DENY),
  );
  const tryBoth = async (subject: string) => [
    await status("shop", `GET /subjects/${subject}/versions/1`),
    await status("shop", `POST /subjects/${subject}/versions`, PROTO),
  ];
  expect([await tryBoth("frozen.proto"), await tryBoth("hidden.proto")].flat()).toEqual([200, 403, 403, 403]);
  expect((await ask("shop", "GET /subjects")).json).not.toContain("hidden.proto");
  await api.addAcls(topicAcl("shop", WRITE, PROTO_IMPORTS, DENY));
  expect(await status("shop", `POST ${money}/versions`, PROTO)).toBe(403);
});

test("a producer finds an imported file's versions, and adds none to a subject that exists", async () => {
  const { api, ask, status } = await start();
  await api.addAcls(...producer("shop"), ...producer("bank"));
  const line = "POST /subjects/money.proto/versions";
  const changed = { ...PROTO, schema: 'syntax = "proto3"; message Money { int64 cents = 1; }' };
  const { id } = (await ask("bank", line, PROTO)).json;
  expect((await ask("shop", line, { ...PROTO, schema: `${PROTO.schema} // The same.` })).json).toMatchObject({ id });
  expect(await ask("shop", line, changed)).toMatchObject({
    status: 403,
    json: { message: expect.stringContaining("needs WRITE on topic 'subject:money.proto'") },
  });
  const metadata = { properties: { owner: "shop" } };
  expect(await status("shop", line, { ...PROTO, version: -1 })).toBe(403);
  expect(await status("shop", line, { ...PROTO, metadata })).toBe(403);
  expect(await status("shop", `${line}/1/tags`, { metadata })).toBe(403);
  await api.ask("PUT /mode/money.proto?force=true", { mode: "IMPORT" });
  expect(await status("shop", line, { ...changed, id: 77 })).toBe(403);
  await api.ask("DELETE /mode/money.proto");
  expect((await api.ask("GET /subjects/money.proto/versions")).json).toEqual([1]);

  await api.addAcls(topicAcl("bank", WRITE, "subject:money.proto"));
  expect((await ask("bank", line, changed)).json).toMatchObject({ version: 2 });
  expect((await ask("shop", line, PROTO)).json).toMatchObject({ id });
  await api.ask("DELETE /subjects/money.proto");
  expect(await status("shop", line, changed)).toBe(403);
});

test("neither allow.everyone.if.no.acl.found nor a prefix stands for the permission to imports", async () => {
  const { api, status } = await start({ "allow.everyone.if.no.acl.found": "true" });
  await api.addAcls(topicAcl("owner", ALL, "subject:closed.proto"));
  const register = (user: string, subject: string) => status(user, `POST /subjects/${subject}/versions`, PROTO);
  expect([await register("nobody", "open.proto"), await register("nobody", "closed.proto")]).toEqual([200, 403]);
  await api.addAcls(topicAcl("nobody", WRITE, "subject:*", { patternType: PatternType.PREFIXED }), ...producer("shop"));
  expect([await register("nobody", "closed.proto"), await register("shop", "closed.proto")]).toEqual([403, 200]);
});

test("with authorizer.log.only, the log names a missing right to read, and no right that the user has", async () => {
  const { api, status } = await start({ "authorizer.log.only": "true" });
  await api.addAcls(...producer("shop"));
  expect(await status("shop", "POST /subjects/common.proto/versions", PROTO)).toBe(200);
  for (const user of ["WRITE", "nobody"]) expect(await status(user, "GET /subjects/orders-value/metadata")).toBe(200);
  expect(api.logger.events.filter(({ event }) => event === "acl.would-refuse")).toMatchObject([
    { fields: { principal: "User:nobody", operation: "READ", resourceName: "orders" } },
  ]);
});

test("a broker serves a cached schema only to those who may read it now", async () => {
  const { api } = await start();
  let forwarded = 0;
  const request = (_nodeId: number, _call: unknown, call: RegistryCall) => {
    forwarded += 1;
    return owner.answer(call);
  };
  const peers = { request, handle: () => {}, getState: () => ({ isConnected: true, silentMs: 0 }) as PeerState };
  const options: RegistryOptions = {
    ...api.services,
    ownership: new Ownership({ metadata: api.metadata, nodeId: 1 }),
    peers: peers as RegistryOptions["peers"],
    confirmations: undefined,
    awaitPropagation: async () => true,
    getDecoder: makeInProcessDecoder,
    release: { version: "0.0.0", commitId: "0" },
    onBug,
  };
  const owner = new Owner(options);
  const other = new Forwarding({ ...options, config: fakeConfig({ "node.id": "2" }) }, owner);
  const read = async (user: string) => [(await api.ask("GET /schemas/ids/1", undefined, as(user), other)).status, forwarded];
  expect([await read("READ"), await read("WRITE"), await read("nobody")].flat()).toEqual([200, 1, 200, 1, 403, 2]);
  await api.addAcls(topicAcl("READ", READ, "orders", DENY));
  expect([await read("READ"), await read("WRITE")].flat()).toEqual([403, 3, 200, 3]);
});
