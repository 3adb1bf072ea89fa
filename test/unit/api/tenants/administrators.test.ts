/** The ACLs and users that a tenant's administrator manages, with stored names. */
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { expandRole, listRevocations, summarizeRoles } from "../../../../src/client/admin/roles.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { alterUserScramCredentialsApi } from "../../../../src/protocol/messages/alter-user-scram-credentials.ts";
import { createAclsApi } from "../../../../src/protocol/messages/create-acls.ts";
import { deleteAclsApi, newDeleteAclsFilter } from "../../../../src/protocol/messages/delete-acls.ts";
import { describeAclsApi, newDescribeAclsRequest } from "../../../../src/protocol/messages/describe-acls.ts";
import { describeUserScramCredentialsApi } from "../../../../src/protocol/messages/describe-user-scram-credentials.ts";
import { type Acl, PatternType, Permission } from "../../../../src/security/acl.ts";
import { ACLS, readAcls } from "../../../../src/security/acl-store.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { MAX_TENANT_ENTRIES } from "../../../../src/security/tenants/tenant-acls.ts";
import type { Ask } from "../../../conformance/kafka/security/acl-requests.ts";
import { OPERATOR, startTenants } from "./tenant-harness.ts";

setDefaultTimeout(1_200_000);

const { CLUSTER_AUTHORIZATION_FAILED: REFUSED, POLICY_VIOLATION } = ErrorCodes;
const { LITERAL, PREFIXED } = PatternType;
const EVERY_ACL = {
  resourceNameFilter: null,
  principalFilter: null,
  hostFilter: null,
  resourceTypeFilter: 1,
  patternTypeFilter: 1,
  operation: 1,
  permissionType: 1,
};

const acl = (principal: string, resourceName: string, fields: Partial<Acl> = {}): Acl => ({
  resourceType: AclResource.TOPIC,
  patternType: LITERAL,
  resourceName,
  principal,
  host: "*",
  operation: Operation.READ,
  permission: Permission.ALLOW,
  ...fields,
});

async function create(ask: Ask, acls: readonly Acl[]): Promise<number[]> {
  const creations = acls.map((each) => ({ ...each, resourcePatternType: each.patternType, permissionType: each.permission }));
  return (await ask(createAclsApi, 3, { creations })).results.map(({ errorCode }) => errorCode);
}

async function alterUsers(ask: Ask, set: readonly string[], deleted: readonly string[] = [], saltBytes = 8) {
  const password = { mechanism: 1, iterations: 4096, salt: new Uint8Array(saltBytes), saltedPassword: new Uint8Array(32) };
  const request = { upsertions: set.map((name) => ({ name, ...password })), deletions: deleted.map((name) => ({ name, mechanism: 1 })) };
  return (await ask(alterUserScramCredentialsApi, 0, request)).results.map(({ errorCode }) => errorCode);
}

const INSIDE = [
  acl("User:shop.bob", "shop.orders"),
  acl("Group:shop.readers", "shop.", { patternType: PREFIXED, resourceType: AclResource.GROUP }),
  acl("User:shop.bob", "shop.tx", { resourceType: AclResource.TRANSACTIONAL_ID, permission: Permission.DENY }),
  acl("User:shop.bob", "User:shop.app", { resourceType: AclResource.USER, operation: Operation.CREATE_TOKENS }),
];
const OUTSIDE = [
  acl("User:carol", "shop.orders"),
  acl("User:nobody.boss", "shop.orders"),
  acl("Group:everybody", "shop.orders"),
  acl("User:*", "shop.", { patternType: PREFIXED, permission: Permission.DENY }),
  acl("User:shop.*", "shop.orders"),
  acl("User:shop.bob", "shop", { patternType: PREFIXED, permission: Permission.DENY }),
  acl("User:shop.bob", "shopping.list"),
  acl("User:shop.bob", "bank.loans"),
  acl("User:bank.boss", "bank.loans"),
  acl("User:bank.boss", "*"),
  acl("User:shop.bob", "kafka-cluster", { resourceType: AclResource.CLUSTER }),
  acl("User:shop.bob", "shop.token", { resourceType: AclResource.DELEGATION_TOKEN }),
  acl("User:shop.bob", "shop.app", { resourceType: AclResource.USER }),
];

describe.each([
  ["a member", "User:shop.alice", undefined],
  ["an ordinary user", "User:olga", undefined],
  ["a group", "User:gus", ["Group:shop-admins"]],
])("%s that administers a tenant", (_name, principal, groups) => {
  test("creates an ACL only if its resource and its principal are inside", async () => {
    const { api, as } = await startTenants();
    expect(await create(as(principal, groups), [...INSIDE, ...OUTSIDE])).toEqual([...INSIDE.map(() => 0), ...OUTSIDE.map(() => REFUSED)]);
    expect([...readAcls(api.metadata.image)]).toEqual(INSIDE);
  });

  test("sees and deletes none of the operator's ACLs that reach outside", async () => {
    const { api, as } = await startTenants();
    const above = [...OUTSIDE, acl("User:shop.bob", "*", { permission: Permission.DENY })];
    // CreateAcls rejects those that have no effect, but an earlier release has stored them.
    await api.metadata.alterConfigs(
      ACLS.planChanges(
        api.metadata.image,
        [...INSIDE, ...above].map((each) => [each, true]),
      ),
    );
    const ask = as(principal, groups);
    const { resources } = await ask(describeAclsApi, 3, newDescribeAclsRequest(EVERY_ACL));
    expect(resources.map(({ resourceName, acls }) => [resourceName, acls.length])).toEqual(INSIDE.map((each) => [each.resourceName, 1]));
    const { filterResults } = await ask(deleteAclsApi, 3, { filters: [newDeleteAclsFilter(EVERY_ACL)] });
    expect(filterResults[0]?.matchingAcls).toHaveLength(INSIDE.length);
    expect(new Set(readAcls(api.metadata.image))).toEqual(new Set(above));
  });

  test("manages its users, and cannot tell which others exist", async () => {
    const { api, as } = await startTenants();
    await alterUsers(as(OPERATOR), ["bank.boss", "carol"]);
    const ask = as(principal, groups);
    expect(await alterUsers(ask, ["shop.bob", "carol", "shop.", "shopper"], ["bank.boss", "bank.none"])).toEqual([31, 31, 0, 31, 31, 31]);
    expect(api.services.credentials.users()).toEqual(["bank.boss", "carol", "shop.bob"]);
    expect((await ask(describeUserScramCredentialsApi, 0, { users: null })).results.map(({ user }) => user)).toEqual(["shop.bob"]);
    const { results } = await ask(describeUserScramCredentialsApi, 0, { users: [{ name: "carol" }, { name: "nobody" }] });
    expect(results).toMatchObject([0, 1].map(() => ({ errorCode: REFUSED, credentialInfos: [] })));
    expect(await alterUsers(ask, [], ["shop.bob"])).toEqual([0]);
  });
});

test("the resource * is stored as the prefix, and a filter finds it by either name", async () => {
  const { api, as } = await startTenants();
  const ask = as("User:shop.alice");
  await create(ask, [acl("User:shop.bob", "*"), acl("User:shop.bob", "shop.orders")]);
  expect([...readAcls(api.metadata.image)][0]).toEqual(acl("User:shop.bob", "shop.", { patternType: PREFIXED }));
  const find = async (resourceNameFilter: string, patternTypeFilter: number) =>
    (await ask(describeAclsApi, 3, newDescribeAclsRequest({ ...EVERY_ACL, resourceNameFilter, patternTypeFilter }))).resources.length;
  expect([await find("*", LITERAL), await find("shop.", PREFIXED), await find("*", PREFIXED)]).toEqual([1, 1, 0]);
});

test("a plain member, and the administrator of a closed tenant, manage nothing", async () => {
  const { as, setTenant } = await startTenants({ "authorizer.log.only": "true" });
  await setTenant("bank", { admins: ["User:bank.boss"], isClosed: true });
  for (const [user, tenant] of [
    ["shop.bob", "shop"],
    ["bank.boss", "bank"],
  ]) {
    expect(await create(as(`User:${user}`), [acl(`User:${user}`, `${tenant}.orders`)])).toEqual([REFUSED]);
    expect(await alterUsers(as(`User:${user}`), [`${tenant}.new`])).toEqual([REFUSED]);
  }
});

describe("an administrator cannot fill the image", () => {
  const many = (count: number, first = 0) => Array.from({ length: count }, (_, index) => acl("User:shop.bob", `shop.t${first + index}`));

  test("with more than 10,000 ACLs and users together", async () => {
    const { as } = await startTenants();
    const ask = as("User:shop.alice");
    expect(new Set(await create(ask, many(MAX_TENANT_ENTRIES - 1)))).toEqual(new Set([0]));
    expect(await alterUsers(ask, ["shop.bob"])).toEqual([0]);
    expect(await create(ask, many(1, MAX_TENANT_ENTRIES))).toEqual([POLICY_VIOLATION]);
    // What exists may be repeated or changed.
    expect(await create(ask, many(1))).toEqual([0]);
    expect(await alterUsers(ask, ["shop.bob", "shop.new"])).toEqual([0, POLICY_VIOLATION]);
    expect(await alterUsers(as("User:bank.boss"), ["bank.new"])).toEqual([0]);
    expect(await alterUsers(ask, [], ["shop.bob"])).toEqual([0]);
    const atOnce = await Promise.all([1, 2].map((index) => create(ask, many(1, MAX_TENANT_ENTRIES + index))));
    expect(atOnce).toEqual([[0], [POLICY_VIOLATION]]);
  });

  test("with long names or salts", async () => {
    const ask = (await startTenants()).as("User:shop.alice");
    const long = `shop.${"x".repeat(600)}`;
    expect(await create(ask, [acl("User:shop.bob", long), acl(`User:${long}`, "shop.t")])).toEqual([POLICY_VIOLATION, POLICY_VIOLATION]);
    expect(await alterUsers(ask, [long])).toEqual([POLICY_VIOLATION]);
    expect(await alterUsers(ask, ["shop.bob"], [], 600)).toEqual([ErrorCodes.UNACCEPTABLE_CREDENTIAL]);
  });
});

test.each(["operator", "viewer", "producer", "consumer"] as const)(
  "the role %s is granted, recognized and revoked inside",
  async (role) => {
    const { api, as } = await startTenants();
    const types = { operator: [], viewer: [], producer: [AclResource.TOPIC], consumer: [AclResource.TOPIC, AclResource.GROUP] }[role];
    const scope = types.map((resourceType) => ({ resourceType, patternType: LITERAL, resourceName: "*" }));
    expect(new Set(await create(as("User:shop.alice"), expandRole(role, "User:shop.bob", scope, "shop")))).toEqual(new Set([0]));
    const held = [...readAcls(api.metadata.image)];
    expect(summarizeRoles(held)).toMatchObject([{ role, topics: ["shop.*"] }]);
    expect(new Set(listRevocations(role, scope, held, "shop"))).toEqual(new Set(held));
  },
);
