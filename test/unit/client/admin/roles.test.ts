/** Roles give what the table of permissions asks for, and no more. Real clients try them in `test/long/security/roles.test.ts`. */
import { expect, test } from "bun:test";
import { PERMISSIONS } from "../../../../src/api/permissions.ts";
import { expandRole, findRoles, listRevocations, type RoleName, summarizeRoles } from "../../../../src/client/admin/roles.ts";
import { type Acl, PatternType, Permission, PROTO_IMPORTS } from "../../../../src/security/acl.ts";
import { AclIndex } from "../../../../src/security/acl-index.ts";
import { AclResource, CLUSTER_NAME, Operation } from "../../../../src/security/authorizer.ts";

const BOB = "User:bob";
const named = (resourceType: number, resourceName: string, patternType: number = PatternType.LITERAL) => ({
  resourceType,
  resourceName,
  patternType,
});
const ORDERS = named(AclResource.TOPIC, "orders");
const BILLING = named(AclResource.GROUP, "billing");
const SHOP = named(AclResource.TRANSACTIONAL_ID, "shop");

type Key = keyof typeof PERMISSIONS;

/**
 * Permissions that only some requests need: to find the coordinator of share state, to read an internal topic, to create the topics of a
 * topology, to write a bug report.
 */
const OCCASIONAL: Partial<Record<Key, readonly string[]>> = {
  10: ["share"],
  60: ["bugReport"],
  78: ["internalTopic"],
  88: ["created", "any"],
};

/** Keys of the APIs of which a user with the role gets all permissions of the table, on the resources of that name. */
function listServed(role: RoleName, scope: Parameters<typeof expandRole>[2], keys: readonly Key[]): readonly Key[] {
  const index = new AclIndex(expandRole(role, BOB, scope));
  const names: Readonly<Record<number, string>> = {
    [AclResource.TOPIC]: "orders",
    [AclResource.GROUP]: "billing",
    [AclResource.TRANSACTIONAL_ID]: "shop",
    [AclResource.CLUSTER]: CLUSTER_NAME,
  };
  return keys.filter((key) => {
    const { upTo, ...permissions } = PERMISSIONS[key];
    const asked = Object.entries(permissions)
      .filter(([name]) => !OCCASIONAL[key]?.includes(name))
      .flatMap(([, right]) => right)
      .filter((right) => typeof right === "object");
    return asked.every(
      ({ type, operation }) => index.judge({ principal: BOB, host: "127.0.0.1" }, operation, type, names[type] ?? "x") === "allowed",
    );
  });
}

test("a consumer's requests need what the role gives", () => {
  const keys = [2, 8, 9, 11, 12, 13, 14, 23, 68, 69, 76, 78, 79, 88, 93] as const;
  expect(listServed("consumer", [ORDERS, BILLING], keys)).toEqual(keys);
  expect(listServed("consumer", [ORDERS], [11])).toEqual([]);
});

test("a viewer gets every API that describes, and none that reads or changes", () => {
  const describing = [2, 9, 10, 15, 16, 23, 29, 32, 35, 46, 48, 50, 55, 60, 65, 66, 69, 74, 75, 77, 89, 90] as const;
  expect(listServed("viewer", [], describing)).toEqual(describing);
  expect(listServed("viewer", [], [0, 1, 8, 11, 19, 20, 21, 22, 30, 31, 33, 37, 42, 47, 49, 51, 61, 76, 78, 88, 91, 92])).toEqual([]);
});

test("an operator administers topics and groups, and gives no permissions", () => {
  const administering = [8, 20, 21, 32, 37, 42, 47, 61, 91, 92] as const;
  const missing = administering.filter((key) => !listServed("operator", [], administering).includes(key));
  // DeleteTopics asks for one of two permissions, and the operator has the first.
  expect(missing).toEqual([20]);
  expect(listServed("operator", [], [0, 27, 30, 31, 49, 51])).toEqual([]);
});

test("an administrator gets everything", () => {
  const keys = Object.keys(PERMISSIONS).map((key) => Number(key) as Key);
  expect(listServed("admin", [], keys)).toEqual(keys);
});

test.each([
  ["admin", []],
  ["operator", []],
  ["viewer", []],
  ["producer", [ORDERS, SHOP]],
  ["consumer", [ORDERS, BILLING]],
] as const)("%s is read back from its ACLs, and removed with all of them", (role, scope) => {
  const acls = expandRole(role, BOB, scope);
  expect([...new Set(findRoles(acls).flatMap(({ roles }) => roles))]).toEqual([role]);
  expect(findRoles(acls).some(({ hasOthers }) => hasOthers)).toBe(false);
  expect(listRevocations(role, [], acls)).toEqual(expect.arrayContaining([...acls]));
});

test("what another role of the user needs stays", () => {
  const producer = expandRole("producer", BOB, [ORDERS]);
  const consumer = expandRole("consumer", BOB, [ORDERS, BILLING]);
  const held = [...new Map([...producer, ...consumer].map((acl) => [JSON.stringify(acl), acl])).values()];
  expect(listRevocations("producer", [], held).map(({ resourceName, operation }) => [resourceName, operation])).toEqual([
    ["orders", Operation.WRITE],
    ["orders", Operation.CREATE],
    [PROTO_IMPORTS, Operation.WRITE],
  ]);
  expect(listRevocations("producer", [named(AclResource.TOPIC, "other")], held)).toEqual([]);
});

const isImports = ({ resourceName }: Acl): boolean => resourceName === PROTO_IMPORTS;

test("a producer keeps the permission to Protobuf imports until its last topic is revoked", () => {
  const payments = named(AclResource.TOPIC, "pay", PatternType.PREFIXED);
  const held = expandRole("producer", BOB, [ORDERS, payments, SHOP]);
  expect(held.filter(isImports)).toMatchObject([{ operation: Operation.WRITE, patternType: PatternType.LITERAL }]);
  expect(summarizeRoles(held)).toEqual([
    { principal: BOB, role: "producer", topics: ["orders", "pay*"], groups: [], transactionalIds: ["shop"] },
  ]);
  for (const scope of [[ORDERS], [SHOP]]) expect(listRevocations("producer", scope, held).filter(isImports)).toEqual([]);
  expect(listRevocations("producer", [ORDERS, payments], held).filter(isImports)).toHaveLength(1);
  expect(listRevocations("consumer", [], [...held, ...expandRole("consumer", BOB, [BILLING])]).filter(isImports)).toEqual([]);
});

test("a producer without the permission to imports is listed and revoked, and that right alone is no role", () => {
  const acls = expandRole("producer", BOB, [ORDERS]);
  const earlier = acls.filter((acl) => !isImports(acl));
  expect(summarizeRoles(earlier)).toEqual(summarizeRoles(acls));
  expect(listRevocations("producer", [], earlier)).toEqual(earlier);
  expect(summarizeRoles(acls.filter(isImports))).toMatchObject([{ role: null, topics: [PROTO_IMPORTS] }]);
  expect(listRevocations("producer", [], acls.filter(isImports))).toEqual([]);
});

test("a producer role on the resource of imports itself is listed, and its revocation leaves what other topics need", () => {
  const imports = named(AclResource.TOPIC, PROTO_IMPORTS);
  const held = expandRole("producer", BOB, [ORDERS, imports]);
  expect(summarizeRoles(held)).toMatchObject([{ role: "producer", topics: ["orders", PROTO_IMPORTS] }]);
  expect(listRevocations("producer", [imports], held).map(({ operation }) => operation)).toEqual([Operation.DESCRIBE, Operation.CREATE]);
  expect(listRevocations("producer", [], held)).toHaveLength(held.length);
});

test("a DENY and a single host belong to no role", () => {
  const [acl] = expandRole("consumer", BOB, [BILLING]);
  for (const other of [
    { ...acl!, permission: Permission.DENY },
    { ...acl!, host: "10.0.0.1" },
  ]) {
    expect(findRoles([other])).toEqual([{ pattern: BILLING, principal: BOB, roles: [], hasOthers: true }]);
  }
});
