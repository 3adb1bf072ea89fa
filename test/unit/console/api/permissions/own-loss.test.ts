import { expect, test } from "bun:test";
import { findOwnLoss, mayDecideLoss } from "../../../../../src/console/api/permissions/own-loss.ts";
import { type Acl, PatternType, Permission } from "../../../../../src/security/acl.ts";
import { AclResource, CLUSTER_NAME, Operation } from "../../../../../src/security/authorizer.ts";

const READ: Acl = {
  resourceType: AclResource.TOPIC,
  resourceName: "orders",
  patternType: PatternType.LITERAL,
  principal: "User:me",
  host: "*",
  operation: Operation.READ,
  permission: Permission.ALLOW,
};
const ALTER: Acl = { ...READ, resourceType: AclResource.CLUSTER, resourceName: CLUSTER_NAME, operation: Operation.ALTER };

function lossOf(before: readonly Acl[], after: readonly Acl[], { isAllowedWithoutAcl = false, superUser = "" } = {}) {
  const changed = [...new Set(before).symmetricDifference(new Set(after))];
  const settings = { superUsers: new Set([superUser]), isAllowedWithoutAcl };
  const who = { principal: "User:me", host: "10.0.0.1" };
  const loss = findOwnLoss(who, settings, { before, after, changed });
  const narrow = (acls: readonly Acl[]) => acls.filter((acl) => mayDecideLoss(acl, changed));
  expect(findOwnLoss(who, settings, { before: narrow(before), after: narrow(after), changed })).toBe(loss);
  return loss;
}

test("a removal is a loss unless another ACL allows the same", () => {
  const wide = { ...READ, principal: "User:*", resourceName: "*" };
  expect([lossOf([READ], []), lossOf([READ, wide], [wide]), lossOf([READ, ALTER], [READ])]).toEqual(["some", "none", "control"]);
});

test("a super user loses nothing", () => {
  expect(lossOf([ALTER], [], { superUser: "User:me" })).toBe("none");
});

test("a DENY is a loss if it covers the user's host and one of the user's resources", () => {
  const deny = { ...READ, resourceName: "*", permission: Permission.DENY };
  const losses = ["10.0.0.0/8", "192.168.0.0/16"].map((host) => lossOf([READ], [READ, { ...deny, host }]));
  expect(losses).toEqual(["some", "none"]);
});

test("the first ACL of an open cluster locks out whoever gives it to another user", () => {
  const other = { ...ALTER, principal: "User:other" };
  expect([lossOf([], [other], { isAllowedWithoutAcl: true }), lossOf([ALTER], [ALTER, other])]).toEqual(["control", "none"]);
});
