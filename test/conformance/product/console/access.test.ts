/** Users, roles, ACLs and quotas over HTTP, compared with the verbs. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { AclChange, AclRow, Quota, RoleRow, UserRow } from "../../../../src/console/api/permissions/permission-schemas.ts";
import { basicLogin, SecuredBroker } from "../../../support/secured-broker.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const ODD_NAMES = ["<img src=x onerror=alert(1)>", "CN=a b,OU=c/d", "..", "100%25 ?#&+", "\u202eשלום مرحبا"];
const DORA = basicLogin("dora");
const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
let broker: SecuredBroker;

beforeAll(async () => {
  if (!hasWeir) return;
  broker = await SecuredBroker.start(["dora", "vera", "nobody"]);
  await broker.must("POST", "/access/roles/grant", { role: "admin", principal: "User:dora" });
  await broker.must("POST", "/access/roles/grant", { role: "viewer", principal: "User:vera" });
}, 300_000);
afterAll(() => broker?.[Symbol.asyncDispose]());

const list = async <Row>(path: string) => (await broker.must<{ items: Row[] }>("GET", `/access/${path}`)).items;
const post = (path: string, body: unknown) => broker.must<AclChange>("POST", `/access/${path}`, body, DORA);
const aclsOf = (principal: string) => list<AclRow>(`acls?${new URLSearchParams({ principal })}`);
const sorted = (rows: readonly unknown[]) => rows.map((row) => JSON.stringify(row)).sort();
const audited = (api: string, name: string) => broker.weir.waitForLog(`"User:dora" did ${api}: ${name}`, 10_000);

async function refusal(method: string, path: string, body?: unknown, login = DORA): Promise<string> {
  const answer = await broker.fetch(method, `/access/${path}`, body, login);
  const { code, message } = (await answer.json()) as { code: string; message: string };
  return `${answer.status} ${code}: ${message}`;
}

check("a new user logs in to Kafka, a new password ends the old one for both mechanisms, and none is shown or logged", async () => {
  const login = (password: string, mechanism: string) => broker.run(["topic", "list"], { user: "carol", password, mechanism });
  const answers: unknown[] = [await post("users", { name: "carol", password: "first-secret" })];
  await login("first-secret", "SCRAM-SHA-256");
  expect(await refusal("POST", "users", { name: "carol", password: "x" })).toStartWith("409 user-already-exists");
  answers.push(await post("users/password", { name: "carol", password: "second-secret" }), await list("users"));
  await Promise.all([login("second-secret", "SCRAM-SHA-256"), login("second-secret", "SCRAM-SHA-512")]);
  answers.push(await refusal("POST", "users", { name: "", password: "third-secret" }), await post("users/remove", { name: "carol" }));
  expect(await list("users?search=carol")).toEqual([]);
  expect(await refusal("POST", "users/password", { name: "carol", password: "x" })).toStartWith("404 user-not-found");
  await audited("AlterUserScramCredentials", "carol");
  expect(JSON.stringify(answers) + broker.weir.log()).not.toContain("-secret");
  expect(await list<UserRow>("users")).toMatchObject([
    { name: "dora", roles: ["admin"], isSuperUser: false },
    { name: "nobody", roles: [] },
    { name: "root", isSuperUser: true },
    { name: "vera", roles: ["viewer"] },
  ]);
});

check("roles and ACLs are those of weir acl, and a dry run changes nothing", async () => {
  const scope = [
    { resource: "TOPIC", name: "orders-", pattern: "PREFIXED" },
    { resource: "GROUP", name: "billing" },
  ];
  const grant = { role: "consumer", principal: "User:http", scope };
  const preview = await post("roles/grant", { ...grant, dryRun: true });
  expect(await aclsOf("User:http")).toEqual([]);
  expect(await post("roles/grant", grant)).toEqual(preview);
  await broker.run("acl grant consumer --user verb --topic-prefix orders- --group billing".split(" "));
  expect(sorted((await aclsOf("User:verb")).map((acl) => ({ ...acl, principal: "User:http" })))).toEqual(sorted(preview.acls));
  const [acls, roles] = await Promise.all(["list", "roles"].map((verb) => broker.run(["acl", verb, "--output", "json"])));
  expect(sorted(await list("acls?limit=1000"))).toEqual(sorted(JSON.parse(acls!).acls));
  expect(sorted(await list("roles"))).toEqual(sorted(JSON.parse(roles!).roles));
  expect(await list("acls?resource=TOPIC&name=orders-eu&operation=READ")).toMatchObject([{ name: "orders-" }, { name: "orders-" }]);

  await post("roles/grant", { role: "producer", principal: "User:http", scope: scope.slice(0, 1) });
  await post("roles/revoke", { role: "consumer", principal: "User:http" });
  expect(await list<RoleRow>("roles?search=user:http")).toMatchObject([{ role: "producer", topics: ["orders-*"], groups: [] }]);
  expect(await refusal("POST", "roles/grant", { ...grant, scope: [] })).toBe("400 invalid-scope: the role consumer needs a topic");
  await Promise.all([audited("CreateAcls", ""), audited("DeleteAcls", "")]);
});

check("a removal takes exactly one ACL, also if it has wildcards", async () => {
  const acl = { resource: "TOPIC", name: "*", principal: "User:one", operation: "ALL" };
  const others = [{ name: "t" }, { pattern: "PREFIXED" }, { host: "10.0.0.0/8" }, { operation: "READ" }, { permission: "DENY" }];
  await Promise.all([{}, ...others].map((other) => post("acls", { ...acl, ...other })));
  await post("acls/remove", acl);
  expect(await aclsOf("User:one")).toHaveLength(others.length);
  expect(await refusal("POST", "acls/remove", acl)).toStartWith("404 acl-not-found");
  expect(await refusal("POST", "acls", { ...acl, host: "10.0.0.0/33", dryRun: true })).toContain("Invalid CIDR");
  for (const mistyped of [{ host: "db.example" }, { name: "pay*", permission: "DENY" }]) {
    expect(await refusal("POST", "acls", { ...acl, ...mistyped })).toStartWith("400 acl-mistyped");
    expect((await post("acls", { ...acl, ...mistyped, asTyped: true, dryRun: true })).acls).toHaveLength(1);
  }
});

check("a dry run says what the user would lose", async () => {
  const revoke = { role: "admin", principal: "User:dora", dryRun: true };
  expect((await post("roles/revoke", revoke)).ownLoss).toBe("control");
  expect((await broker.must<AclChange>("POST", "/access/roles/revoke", revoke)).ownLoss).toBe("none");
  const deny = { resource: "TOPIC", name: "t", principal: "User:*", operation: "READ", permission: "DENY", dryRun: true };
  expect((await post("acls", deny)).ownLoss).toBe("some");
});

check("quotas are set, replaced and removed, and a default is not a name", async () => {
  const entities = [{ user: null }, { user: "null" }, { user: "a", clientId: null }];
  const put = (entity: unknown, values: unknown) => broker.must("PUT", "/access/quotas", { entity, values }, DORA);
  await Promise.all(entities.map((entity) => put(entity, { producer_byte_rate: 5e9, controller_mutation_rate: 0.5 })));
  await put({ user: "null" }, { consumer_byte_rate: 7 });
  await put({ ip: "10.0.0.7" }, { connection_creation_rate: 10 });
  await post("quotas/remove", { entity: entities[2] });
  expect(await list<Quota>("quotas")).toEqual([
    { entity: { user: null }, values: { producer_byte_rate: 5e9, controller_mutation_rate: 0.5 } },
    { entity: { ip: "10.0.0.7" }, values: { connection_creation_rate: 10 } },
    { entity: { user: "null" }, values: { consumer_byte_rate: 7 } },
  ]);
  const wrong = { entity: { ip: "10.0.0.7" }, values: { producer_byte_rate: 1 } };
  expect(await refusal("PUT", "quotas", wrong)).toBe("400 invalid-quota: only a user or a client id can have the quota producer_byte_rate");
  await audited("AlterClientQuotas", "");
});

check("names with markup, commas, slashes and right-to-left text stay as they are", async () => {
  const tryName = async (name: string): Promise<void> => {
    const [principal, search] = [`User:${name}`, new URLSearchParams({ search: name })];
    await post("users", { name, password: name, mechanisms: ["SCRAM-SHA-256"] });
    await post("roles/grant", { role: "viewer", principal, scope: [{ resource: "GROUP", name }] });
    await broker.must("PUT", "/access/quotas", { entity: { user: name, clientId: name }, values: { request_percentage: 50 } });
    expect(await broker.must("GET", "/access", undefined, basicLogin(name, name))).toMatchObject({ principal, mayChangeRights: false });
    expect(await list(`users?${search}`)).toMatchObject([{ name, roles: ["viewer"] }]);
    expect(await aclsOf(principal)).toMatchObject([{ name }, { name }]);
    expect(await list(`quotas?${search}`)).toMatchObject([{ entity: { user: name, clientId: name } }]);
    expect((await post("roles/revoke", { role: "viewer", principal })).acls).toHaveLength(2);
    await post("users/remove", { name });
  };
  await Promise.all(ODD_NAMES.map(tryName));
});

check("a user without permissions sees no list, and a viewer changes nothing", async () => {
  const readAll = () => Promise.all(["users", "acls?limit=1000", "quotas"].map(list));
  const before = await readAll();
  for (const path of ["users", "roles", "acls", "quotas"])
    expect(await refusal("GET", path, undefined, basicLogin("nobody"))).toStartWith("403 cluster-authorization-failed");
  for (const [method, path, body] of [
    ["POST", "users", { name: "eve", password: "x" }],
    ["POST", "users/password", { name: "dora", password: "x" }],
    ["POST", "users/remove", { name: "dora" }],
    ["POST", "roles/grant", { role: "admin", principal: "User:vera" }],
    ["POST", "roles/revoke", { role: "admin", principal: "User:dora" }],
    ["POST", "acls", { resource: "TOPIC", name: "*", principal: "User:vera", operation: "READ" }],
    ["POST", "acls/remove", { resource: "TOPIC", name: "*", principal: "User:dora", operation: "ALL" }],
    ["PUT", "quotas", { entity: { user: "dora" }, values: { producer_byte_rate: 1 } }],
    ["POST", "quotas/remove", { entity: { user: null } }],
  ] as const)
    expect(await refusal(method, path, body, basicLogin("vera")), path).toStartWith("403 cluster-authorization-failed");
  expect(await readAll()).toEqual(before);
  await broker.weir.waitForLog('"User:vera" was denied ALTER on CLUSTER', 10_000);
});
