/** The boundary, as the authorizer applies it. */

import { expect, test } from "bun:test";
import type { AuthorizerSettings } from "../../../../src/config/security/authorizer-settings.ts";
import { TENANTS, type Tenant } from "../../../../src/metadata/maps/tenants.ts";
import { PatternType, Permission } from "../../../../src/security/acl.ts";
import { AclAuthorizer } from "../../../../src/security/acl-authorizer.ts";
import { ACLS, storedResourceName } from "../../../../src/security/acl-store.ts";
import { AclResource, CLUSTER_NAME, Operation, resolveUser, type Who } from "../../../../src/security/authorizer.ts";
import { TenantBoundary } from "../../../../src/security/tenants/tenant-boundary.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";

const { TOPIC, GROUP, TRANSACTIONAL_ID, CLUSTER, USER } = AclResource;
const as = (user: string, ...groups: string[]): Who => ({ principal: `User:${user}`, host: "10.0.0.1", groups });

function start(settings: Partial<AuthorizerSettings> = {}) {
  const metadata = new FakeMetadata();
  const put = (name: string, fields: Partial<Tenant>) =>
    void metadata.alterConfigs([
      TENANTS.change(metadata.image, name, [[name, { name, admins: [], limits: {}, isClosed: false, ...fields }]]),
    ]);
  put("shop", { admins: ["User:shop.alice", "User:olga"] });
  put("bank", { admins: ["Group:bankers"] });
  const all = { superUsers: new Set<string>(), isAllowedWithoutAcl: false, isLogOnly: false, ...settings };
  const authorizer = new AclAuthorizer({
    settings: all,
    boundary: new TenantBoundary(metadata),
    metadata,
    logger: new RecordingLogger(),
    metrics: NO_METRICS,
  });
  const allow = (principal: string, resourceName: string) => {
    const pattern = { resourceType: TOPIC, patternType: PatternType.LITERAL, resourceName };
    const acl = { ...pattern, principal, host: "*", operation: Operation.READ, permission: Permission.ALLOW };
    void metadata.alterConfigs([ACLS.change(metadata.image, storedResourceName(acl), [[acl, true]])]);
  };
  const listReadable = (who: Who) =>
    ["shop.a", "shop.b", "bank.a", "shopping.a", "shop", "a"].filter((name) => authorizer.isAllowed(who, Operation.READ, TOPIC, name));
  const release = (name: string) => void metadata.alterConfigs([TENANTS.change(metadata.image, name, [[name, undefined]])]);
  return { authorizer, put, release, allow, listReadable };
}

test.each([{ superUsers: new Set(["User:shop.bob"]) }, { isLogOnly: true }, { isAllowedWithoutAcl: true }])(
  "a member has nothing outside its tenant, also with %p",
  (settings) => {
    const { authorizer, listReadable } = start(settings);
    const may = (type: AclResource, name: string) => authorizer.isAllowed(as("shop.bob"), Operation.DESCRIBE, type, name);
    expect(listReadable(as("shop.bob"))).toEqual(["shop.a", "shop.b"]);
    for (const type of [GROUP, TRANSACTIONAL_ID]) expect([may(type, "shop.a"), may(type, "bank.a")]).toEqual([true, false]);
    expect([may(USER, "User:shop.a"), may(USER, "User:bank.a"), may(CLUSTER, CLUSTER_NAME)]).toEqual([true, false, false]);
  },
);

test("a connection that has resolved its tenant follows the tenant's creation, closing and release", () => {
  const { authorizer, put, release, listReadable } = start({ isAllowedWithoutAcl: true });
  const who = { ...resolveUser("User:shopping.bob"), host: "10.0.0.1" };
  const read = () => [authorizer.findTenant(who)?.name, listReadable(who).join(" ")];
  const outsider = [undefined, "shop.a shop.b bank.a shopping.a shop a"];
  expect(read()).toEqual(outsider);
  put("shopping", {});
  expect(read()).toEqual(["shopping", "shopping.a"]);
  put("shopping", { isClosed: true });
  expect(read()).toEqual(["shopping", ""]);
  release("shopping");
  expect(read()).toEqual(outsider);
});

test("ACLs decide inside a tenant, and for ordinary users", () => {
  const { allow, listReadable } = start();
  expect(listReadable(as("shop.bob"))).toEqual([]);
  for (const name of ["shop.a", "bank.a", "a"]) allow("User:*", name);
  expect(listReadable(as("shop.bob"))).toEqual(["shop.a"]);
  expect(listReadable(as("other.bob"))).toEqual(["shop.a", "bank.a", "a"]);
});

test("an administrator has all permissions inside, and a member administers no other tenant", () => {
  const { authorizer, listReadable } = start();
  for (const user of ["shop.alice", "olga"]) expect(listReadable(as(user))).toEqual(["shop.a", "shop.b"]);
  expect(listReadable(as("carl", "Group:bankers"))).toEqual(["bank.a"]);
  expect(listReadable(as("shop.bob", "Group:bankers"))).toEqual([]);
  expect(authorizer.listAdministered(as("shop.bob", "Group:bankers"))).toEqual([]);
  expect(authorizer.isAllowed(as("olga"), Operation.DESCRIBE, CLUSTER, CLUSTER_NAME)).toBe(false);
});

test("closing takes all permissions from members and administrators at once", () => {
  const { authorizer, put, allow, listReadable } = start();
  allow("User:shop.bob", "shop.a");
  expect(listReadable(as("shop.bob"))).toEqual(["shop.a"]);
  put("shop", { admins: ["User:shop.alice", "User:olga"], isClosed: true });
  for (const user of ["shop.bob", "shop.alice", "olga"]) {
    expect(listReadable(as(user))).toEqual([]);
    expect(authorizer.isAllowedOnAny(as(user), Operation.READ, TOPIC)).toBe(false);
  }
});
