/** The broker settings of a member, a tenant's groups of single sign-on, and the deletion of a tenant. */
import { expect, test } from "bun:test";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../../src/protocol/messages/create-acls.ts";
import { describeAclsApi, newDescribeAclsRequest } from "../../../../src/protocol/messages/describe-acls.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import { describeConfigsApi, newDescribeConfigsRequest } from "../../../../src/protocol/messages/describe-configs.ts";
import { TENANT_CALL, type TenantRequest, type TenantSettings } from "../../../../src/protocol/tenants/tenant-call.ts";
import { PatternType, Permission } from "../../../../src/security/acl.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { findLoginObjection } from "../../../../src/security/tenants/member-logins.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { OPERATOR, startTenants } from "./tenant-harness.ts";

const { NONE, CLUSTER_AUTHORIZATION_FAILED: REFUSED } = ErrorCodes;

async function start() {
  const tenants = await startTenants();
  const { as, api } = tenants;
  /** The reason of a refusal, or the names of the tenants. */
  const ask = async (question: TenantRequest, asker = OPERATOR): Promise<string> => {
    const request = newDescribeClusterRequest({ unknownTaggedFields: TENANT_CALL.request.write(question) });
    const answer = TENANT_CALL.answer.read(await drive(api.clock, as(asker)(describeClusterApi, 2, request)));
    return answer?.kind === "tenants"
      ? answer.tenants.map(({ name }) => name).join()
      : answer?.kind === "refused"
        ? answer.reason
        : "denied";
  };
  const grant = async (asker: string, principal: string, resourceName: string, permissionType: number = Permission.ALLOW) => {
    const pattern = { resourceType: AclResource.TOPIC, resourceName, resourcePatternType: PatternType.LITERAL };
    const creations = [newAclCreation({ ...pattern, principal, host: "*", operation: Operation.READ, permissionType })];
    return (await as(asker)(createAclsApi, 3, newCreateAclsRequest({ creations }))).results[0]?.errorCode;
  };
  const set = (name: string, settings: TenantSettings, asker?: string) => ask({ verb: "set", name, settings }, asker);
  const remove = (name: string, releases = false, asker?: string) => ask({ verb: "delete", name, releases }, asker);
  return { ...tenants, ask, grant, set, remove };
}

test("a member reads a broker's defaults and limits, but nothing about users, listeners, storage or loggers", async () => {
  const { as, api } = await start();
  const describe = async (asker: string, resourceType: number) => {
    const resources = [{ resourceType, resourceName: `${api.services.config.nodeId}`, configurationKeys: null }];
    return (await as(asker)(describeConfigsApi, 4, newDescribeConfigsRequest({ resources }))).results[0]!;
  };
  const names = (await describe("User:shop.bob", 4)).configs.map(({ name }) => name);
  expect(names).toContainValues(["default.replication.factor", "message.max.bytes", "log.retention.hours", "delete.topic.enable"]);
  expect(names.filter((name) => /user|listener|^ssl|^sasl|store|^wal|dir|url|secret|bucket|host/.test(name))).toEqual([]);
  expect((await describe("User:shop.alice", 8)).errorCode).toBe(REFUSED);
  expect((await describe("User:stranger", 4)).errorCode).toBe(REFUSED);
});

test("an administrator allows only the groups that an operator has assigned, and only inside the tenant", async () => {
  const { as, set, grant } = await start();
  const ADMIN = "User:shop.alice";
  expect(await grant(ADMIN, "Group:/shop/dev", "shop.a")).toBe(REFUSED);
  expect(await set("shop", { addGroups: ["/shop/*"] }, ADMIN)).toBe("denied");
  expect(await set("shop", { addGroups: ["/shop/*"] })).toBe("shop");
  expect(await grant(ADMIN, "Group:/shop/dev", "*")).toBe(NONE);
  expect(await grant(ADMIN, "Group:/shop/dev", "bank.a")).toBe(REFUSED);
  expect(await grant(ADMIN, "Group:/shopping", "shop.a")).toBe(REFUSED);
  expect(await grant(ADMIN, "User:/shop/dev", "shop.a")).toBe(REFUSED);
  expect(await grant(ADMIN, "Group:/shop/dev", "shop.a", Permission.DENY)).toBe(REFUSED);
  expect(await grant("User:bank.boss", "Group:/shop/dev", "bank.a")).toBe(REFUSED);
  expect(await grant(OPERATOR, "Group:/shop/dev", "shop.secret", Permission.DENY)).toBe(NONE);
  const any = { resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1, principalFilter: null, hostFilter: null };
  const { resources } = await as(ADMIN)(describeAclsApi, 3, newDescribeAclsRequest({ ...any, operation: 1, permissionType: 1 }));
  expect(resources).toMatchObject([{ resourceName: "shop.", patternType: PatternType.PREFIXED }]);
});

test("a group or a client belongs to one tenant", async () => {
  const { ask, set } = await start();
  await set("shop", { addGroups: ["/shop/*"], addClients: ["pay.app"] });
  for (const settings of [{ addGroups: ["/shop/a"] }, { addGroups: ["/s*"] }, { addClients: ["pay*"] }, { addClients: ["shop.a"] }])
    expect(await set("bank", settings)).toBe("tenant-pattern-used");
  expect(await ask({ verb: "create", name: "pay", settings: {}, adopts: false })).toBe("tenant-pattern-used");
  for (const settings of [{ addGroups: ["*"] }, { addClients: ["a*b"] }, { addClients: [""] }, { removeGroups: ["a"] }])
    expect(await set("bank", settings)).toBe("tenant-pattern-invalid");
});

test("a tenant with a topic, an ACL, a client or a subject is neither deleted nor closed", async () => {
  const { api, set, setTenant, grant, remove } = await start();
  for (const name of ["pay", "news"]) await setTenant(name, {});
  api.metadata.addTopic("shop.a", 1);
  await grant(OPERATOR, "User:stranger", "bank.a");
  await set("pay", { addClients: ["app"] });
  const request = { method: "POST", target: "/subjects/:.news:a/versions", body: Buffer.from(JSON.stringify({ schema: '"int"' })) };
  await drive(api.clock, api.services.registry.ask(request, "broker"));
  for (const name of ["shop", "bank", "pay", "news"]) {
    expect(await remove(name)).toBe("tenant-not-empty");
    expect(findLoginObjection(api.metadata.image, true, `User:${name}.a`)).toBeUndefined();
  }
});

test("the users of a deleted tenant stay locked out until its name is released", async () => {
  const { api, ask, set, remove } = await start();
  const create = () => ask({ verb: "create", name: "shop", settings: {}, adopts: false });
  expect(await remove("shop", false, "User:shop.alice")).toBe("denied");
  expect(await remove("shop")).toBe("");
  expect(await ask({ verb: "list" })).toBe("bank");
  expect(findLoginObjection(api.metadata.image, true, "User:shop.alice")).toEqual({
    reason: expect.stringContaining("was deleted"),
    fault: "tenant-closed",
  });
  expect(await set("shop", { isClosed: false })).toBe("tenant-unknown");
  expect(await create()).toBe("tenant-name-reserved");
  expect(await remove("shop", true)).toBe("");
  expect(findLoginObjection(api.metadata.image, true, "User:shop.alice")).toBeUndefined();
  expect(await create()).toBe("shop");
});

test("a later tenant of the same name inherits no settings of the registry", async () => {
  const { api, ask, remove } = await start();
  const send = async (method: string, target: string, body = {}) =>
    (await drive(api.clock, api.services.registry.ask({ method, target, body: Buffer.from(JSON.stringify(body)) }, "broker"))).status;
  expect(await ask({ verb: "create", name: "trial", settings: {}, adopts: false })).toBe("trial");
  const scopes = [":.trial:", ":.trial:orders-value", ":.shop:", "plain-value"];
  for (const scope of scopes) await send("PUT", `/config/${scope}`, { compatibility: "NONE" });
  for (const scope of scopes) await send("PUT", `/mode/${scope}`, { mode: "READONLY" });
  expect(await remove("trial", true)).toBe("");
  for (const kind of ["config", "mode"])
    expect(await Array.fromAsync(scopes, (scope) => send("GET", `/${kind}/${scope}`))).toEqual([404, 404, 200, 200]);
});
