import { expect, test } from "bun:test";
import { findAclMistake } from "../../../../src/client/admin/mistyped-acls.ts";
import { PatternType, Permission } from "../../../../src/security/acl.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";

const DENY = {
  ...{ resourceType: AclResource.TOPIC, resourceName: "shop.pay", patternType: PatternType.LITERAL },
  ...{ principal: "User:eve", host: "*", operation: Operation.READ, permission: Permission.DENY },
};

test.each([
  [{ host: "db1" }, "matches no client"],
  [{ host: "db1", permission: Permission.ALLOW }, "matches no client"],
  [{ resourceName: "pay*" }, "the star"],
  [{ resourceName: "*", patternType: PatternType.PREFIXED }, "the star"],
  [{ resourceName: "pay,orders" }, "not as a list"],
  [{ principal: "User:eve " }, "ends with a space"],
  [{ principal: "User:guest*" }, "the star"],
  [{ principal: "User:guests.*", resourceName: "pay" }, "the star"],
  [{ principal: "user:eve" }, "neither User: nor Group:"],
])("a mistake is found in %j", (change, words) => {
  expect(findAclMistake([DENY, { ...DENY, ...change }])).toContain(words);
});

test.each([
  [{ host: "10.0.0.0/8" }],
  [{ resourceName: "*", principal: "User:*" }],
  [{ resourceName: "shop.", patternType: PatternType.PREFIXED }],
  [{ principal: "User:CN=eve,O=Example" }],
  [{ principal: "Group:/company/guests" }],
  [{ principal: "User:guests.*" }],
  [{ resourceName: "pay*", permission: Permission.ALLOW }],
])("no mistake is found in %j", (change) => {
  expect(findAclMistake([{ ...DENY, ...change }])).toBeUndefined();
});

test("a DENY for all members on a topic outside all tenants is meant only if their tenant exists", () => {
  const acls = [{ ...DENY, principal: "User:pay.*", resourceName: "orders" }];
  expect(findAclMistake(acls, [{ name: "shop" }])).toContain("the star");
  expect(findAclMistake(acls, [{ name: "pay" }])).toBeUndefined();
});
