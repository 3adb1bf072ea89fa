/** The rules of Kafka's StandardAuthorizer; the cases are those of its own tests and of SECURITY documents, told by name. */

import { describe, expect, test } from "bun:test";
import type { AuthorizerSettings } from "../../../src/config/security/authorizer-settings.ts";
import { NEWEST_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import { type Acl, PatternType, Permission } from "../../../src/security/acl.ts";
import { AclAuthorizer } from "../../../src/security/acl-authorizer.ts";
import { AclIndex } from "../../../src/security/acl-index.ts";
import { ACLS, readAcls, storedResourceName } from "../../../src/security/acl-store.ts";
import { AclResource, CLUSTER_NAME, Operation } from "../../../src/security/authorizer.ts";
import { UNKNOWN_GROUPS } from "../../../src/security/sasl/token-groups.ts";
import { TenantBoundary } from "../../../src/security/tenants/tenant-boundary.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";

const { TOPIC, GROUP, CLUSTER } = AclResource;
const ALICE = { principal: "User:alice", host: "10.0.0.1" };
const BOB = { principal: "User:bob", host: "10.0.0.2" };

function acl(fields: Partial<Acl>): Acl {
  return {
    resourceType: TOPIC,
    patternType: PatternType.LITERAL,
    resourceName: "t",
    principal: "User:alice",
    host: "*",
    operation: Operation.READ,
    permission: Permission.ALLOW,
    ...fields,
  };
}

/** The image of a cluster with these ACLs, as the metadata log would hold them. */
function imageOf(acls: readonly Acl[]) {
  const resources = new Map<string, Map<string, string>>();
  for (const each of acls) {
    const name = storedResourceName(each);
    resources.set(name, (resources.get(name) ?? new Map()).set(ACLS.layout.name(each), "1"));
  }
  return {
    formatLevel: NEWEST_FORMAT,
    getTopic: () => undefined,
    getConfigsToken: () => resources,
    getConfigs: (type: number, name: string) => (type === OwnResourceType.ACL && resources.get(name)) || new Map<string, string>(),
    configuredResources: (type: number) => (type === OwnResourceType.ACL ? resources.keys() : []),
  };
}

function authorizerOf(acls: readonly Acl[], settings: Partial<AuthorizerSettings> = {}) {
  const logger = new RecordingLogger();
  const metadata = { image: imageOf(acls) };
  const all = { superUsers: new Set<string>(), isAllowedWithoutAcl: false, isLogOnly: false, ...settings };
  return {
    authorizer: new AclAuthorizer({ settings: all, boundary: new TenantBoundary(metadata), metadata, logger, metrics: NO_METRICS }),
    logger,
    metadata,
  };
}

function mayRead(acls: readonly Acl[], who = ALICE, name = "t"): boolean {
  return authorizerOf(acls).authorizer.isAllowed(who, Operation.READ, TOPIC, name);
}

describe("who is allowed", () => {
  test("on the fork of a resync, only those who are allowed on its original or by an ACL for that fork", () => {
    const fork = "__t.before-resync-2";
    const [onAll, denied] = [acl({ resourceName: "*" }), acl({ permission: Permission.DENY })];
    const open = authorizerOf([acl({})], { isAllowedWithoutAcl: true }).authorizer;
    expect({
      onAll: mayRead([onAll], ALICE, fork),
      onlyOnOriginal: mayRead([acl({})], ALICE, fork),
      deniedOnOriginal: mayRead([onAll, denied], ALICE, fork),
      withoutAcl: open.isAllowed(BOB, Operation.READ, TOPIC, fork),
      named: mayRead([acl({ resourceName: fork })], ALICE, fork),
    }).toEqual({ onAll: true, onlyOnOriginal: false, deniedOnOriginal: false, withoutAcl: false, named: true });
  });

  test("nobody without an ACL, and everybody with allow.everyone.if.no.acl.found", () => {
    expect(mayRead([])).toBe(false);
    const { authorizer } = authorizerOf([], { isAllowedWithoutAcl: true });
    expect(authorizer.isAllowed(ALICE, Operation.READ, TOPIC, "t")).toBe(true);
  });

  test("an ACL of anybody for any operation ends the default for all others on that resource", () => {
    const { authorizer } = authorizerOf([acl({ operation: Operation.WRITE })], { isAllowedWithoutAcl: true });
    expect(authorizer.isAllowed(BOB, Operation.READ, TOPIC, "t")).toBe(false);
    expect(authorizer.isAllowed(BOB, Operation.READ, TOPIC, "other")).toBe(true);
    expect(authorizer.isAllowed(BOB, Operation.READ, GROUP, "t")).toBe(true);
  });

  test("the first ACL on all topics ends the default for every topic", () => {
    for (const pattern of [{ resourceName: "*" }, { resourceName: "t", patternType: PatternType.PREFIXED }]) {
      const { authorizer } = authorizerOf([acl(pattern)], { isAllowedWithoutAcl: true });
      expect(authorizer.isAllowed(BOB, Operation.READ, TOPIC, "t1")).toBe(false);
    }
  });

  test("a super user, whatever ACLs say", () => {
    const deny = acl({ permission: Permission.DENY, operation: Operation.ALL, principal: "User:*", resourceName: "*" });
    const { authorizer } = authorizerOf([deny], { superUsers: new Set(["User:alice"]) });
    expect(authorizer.isAllowed(ALICE, Operation.READ, TOPIC, "t")).toBe(true);
    expect(authorizer.isAllowedOnAny(ALICE, Operation.WRITE, TOPIC)).toBe(true);
    expect(authorizer.isAllowed(BOB, Operation.READ, TOPIC, "t")).toBe(false);
  });

  test("the principal, or every user", () => {
    expect(mayRead([acl({})])).toBe(true);
    expect(mayRead([acl({})], BOB)).toBe(false);
    expect(mayRead([acl({ principal: "User:*" })], BOB)).toBe(true);
    expect(mayRead([acl({ principal: "Group:alice" })])).toBe(false);
  });

  test("from the host, or from every host, however an IPv6 address is written", () => {
    expect(mayRead([acl({ host: ALICE.host })])).toBe(true);
    expect(mayRead([acl({ host: "10.0.0.9" })])).toBe(false);
    expect(mayRead([acl({ host: "0:0:0:0:0:0:0:1" })], { ...ALICE, host: "::1" })).toBe(true);
  });

  test("on the name, on what begins with it, or on everything", () => {
    expect(mayRead([acl({ resourceName: "orders" })], ALICE, "orders-1")).toBe(false);
    const prefixed = { resourceName: "orders", patternType: PatternType.PREFIXED };
    expect(["orders", "orders-1", "order"].map((name) => mayRead([acl(prefixed)], ALICE, name))).toEqual([true, true, false]);
    expect(mayRead([acl({ resourceName: "*" })], ALICE, "anything")).toBe(true);
    expect(mayRead([acl({ resourceName: "*", patternType: PatternType.PREFIXED })], ALICE, "anything")).toBe(false);
  });

  test("DENY wins over ALLOW, whichever pattern, principal and host each has", () => {
    const patterns = [{}, { resourceName: "*" }, { resourceName: "t", patternType: PatternType.PREFIXED }];
    const users = [{}, { principal: "User:*" }, { host: ALICE.host }];
    for (const allow of patterns) {
      for (const deny of patterns) {
        for (const user of users) {
          const acls = [acl({ ...allow }), acl({ ...deny, ...user, permission: Permission.DENY })];
          expect([mayRead(acls), mayRead(acls.toReversed())]).toEqual([false, false]);
        }
      }
    }
  });
});

test("what an operation implies when it is allowed, and that nothing is implied when it is denied", () => {
  const { ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS } = Operation;
  const impliedBy = (asked: Operation) =>
    Object.values(Operation).filter((operation) => authorizerOf([acl({ operation })]).authorizer.isAllowed(ALICE, asked, TOPIC, "t"));
  expect(impliedBy(DESCRIBE)).toEqual([ALL, READ, WRITE, DELETE, ALTER, DESCRIBE]);
  expect(impliedBy(DESCRIBE_CONFIGS)).toEqual([ALL, DESCRIBE_CONFIGS, ALTER_CONFIGS]);
  expect(impliedBy(CREATE)).toEqual([ALL, CREATE]);
  const denied = [acl({ operation: DESCRIBE }), acl({ operation: READ, permission: Permission.DENY })];
  expect(authorizerOf(denied).authorizer.isAllowed(ALICE, DESCRIBE, TOPIC, "t")).toBe(true);
});

describe("a permission on any resource of a type", () => {
  const mayWriteAny = (...acls: Partial<Acl>[]): boolean =>
    authorizerOf(acls.map((each) => acl({ operation: Operation.WRITE, ...each }))).authorizer.isAllowedOnAny(ALICE, Operation.WRITE, TOPIC);
  const deny = { permission: Permission.DENY };
  const prefix = { patternType: PatternType.PREFIXED };

  test("is there when one pattern allows it", () => {
    expect([mayWriteAny(), mayWriteAny({}), mayWriteAny(prefix), mayWriteAny({ resourceName: "*" })]).toEqual([false, true, true, true]);
    expect(mayWriteAny({ operation: Operation.READ })).toBe(false);
    expect(mayWriteAny({ principal: "User:bob" })).toBe(false);
    expect(mayWriteAny({ host: "10.0.0.9" })).toBe(false);
  });

  test("is not there when the pattern is denied as a whole", () => {
    expect(mayWriteAny({}, deny)).toBe(false);
    expect(mayWriteAny({}, { ...deny, resourceName: "*" })).toBe(false);
    expect(mayWriteAny({ resourceName: "abc", ...prefix }, { ...deny, ...prefix, resourceName: "ab" })).toBe(false);
    expect(mayWriteAny({ resourceName: "abc", ...prefix }, { ...deny, ...prefix, resourceName: "abcd" })).toBe(true);
    expect(mayWriteAny({ resourceName: "abc", ...prefix }, { ...deny, resourceName: "abc" })).toBe(true);
  });
});

test("changed ACLs count from the next question on", () => {
  const { authorizer, metadata } = authorizerOf([]);
  expect(authorizer.isAllowed(ALICE, Operation.READ, TOPIC, "t")).toBe(false);
  metadata.image = imageOf([acl({})]);
  expect(authorizer.isAllowed(ALICE, Operation.READ, TOPIC, "t")).toBe(true);
  metadata.image = imageOf([]);
  expect(authorizer.isAllowed(ALICE, Operation.READ, TOPIC, "t")).toBe(false);
});

test("the index is built once for an image, and not for each question", () => {
  const { authorizer, metadata } = authorizerOf([acl({})]);
  let reads = 0;
  const { configuredResources } = metadata.image;
  const countReads = (type: number) => {
    if (type === OwnResourceType.ACL) reads++;
    return configuredResources(type);
  };
  const token = new Map();
  metadata.image = { ...metadata.image, getConfigsToken: () => token, configuredResources: countReads };
  for (let count = 0; count < 5; count++) authorizer.isAllowed(ALICE, Operation.READ, TOPIC, `t${count}`);
  expect(reads).toBe(1);
});

test("after any history of changes, the answers are those of an index that was built at once", () => {
  const random = new SeededRandom(5);
  const resources = new Map<string, ReadonlyMap<string, string>>();
  const source = {
    getConfigsToken: () => resources,
    getConfigs: (_: number, name: string) => resources.get(name) ?? new Map<string, string>(),
    configuredResources: () => resources.keys(),
  };
  const followed = new AclIndex();
  const names = ["a", "ab", "abc", "b", "*"];
  for (let step = 0; step < 300; step++) {
    const changed = acl({
      resourceType: random.pick([TOPIC, GROUP]),
      patternType: random.pick([PatternType.LITERAL, PatternType.PREFIXED]),
      resourceName: random.pick(names),
      principal: random.pick(["User:alice", "User:bob", "User:*"]),
      host: random.pick(["*", "*", "10.0.0.1"]),
      operation: random.pick([Operation.READ, Operation.WRITE, Operation.ALL]),
      permission: random.pick([Permission.ALLOW, Permission.ALLOW, Permission.DENY]),
    });
    const [resource, entry] = [storedResourceName(changed), ACLS.layout.name(changed)];
    // As the metadata image does it: a resource that has changed has another map, and one without settings none.
    const entries = new Map(resources.get(resource));
    if (!entries.delete(entry)) entries.set(entry, "1");
    if (entries.size === 0) resources.delete(resource);
    else resources.set(resource, entries);
    if (random.chance(50)) continue;
    followed.follow(source);
    const atOnce = new AclIndex(readAcls(source));
    expect(followed.hasHosts).toBe(atOnce.hasHosts);
    for (const who of [ALICE, BOB]) {
      for (const operation of [Operation.READ, Operation.DESCRIBE]) {
        for (const type of [TOPIC, GROUP]) {
          const ask = (index: AclIndex) => [
            index.isAllowedOnAny(who, operation, type),
            ...names.map((name) => index.judge(who, operation, type, name)),
          ];
          expect(ask(followed)).toEqual(ask(atOnce));
        }
      }
    }
  }
});

test("more names than are remembered, and hosts with permissions of their own", () => {
  const { authorizer } = authorizerOf([acl({ host: "10.0.0.1" }), acl({ resourceName: "n1", patternType: PatternType.PREFIXED })]);
  const mayReadFrom = (host: string, name: string) => authorizer.isAllowed({ ...ALICE, host }, Operation.READ, TOPIC, name);
  for (let round = 0; round < 2; round++) {
    expect([mayReadFrom("10.0.0.1", "t"), mayReadFrom("10.0.0.2", "t")]).toEqual([true, false]);
    for (let name = 0; name < 11_000; name++) expect(mayReadFrom("10.0.0.2", `n${name}`)).toBe(String(name).startsWith("1"));
  }
});

test("authorizer.log.only refuses nothing, and logs each refusal once", () => {
  const { authorizer, logger } = authorizerOf([], { isLogOnly: true });
  const ask = (name: string, operation: Operation = Operation.READ, who = ALICE) => authorizer.isAllowed(who, operation, TOPIC, name);
  expect([ask("a"), ask("a"), ask("b"), ask("a", Operation.WRITE), ask("a", Operation.READ, BOB)]).toEqual(Array(5).fill(true));
  expect(authorizer.isAllowedOnAny(ALICE, Operation.WRITE, TOPIC)).toBe(true);
  expect(logger.events.map(({ event, message }) => `${event} ${message}`)).toEqual([
    'acl.would-refuse "User:alice" would be denied READ on TOPIC "a"',
    'acl.would-refuse "User:alice" would be denied READ on TOPIC "b"',
    'acl.would-refuse "User:alice" would be denied WRITE on TOPIC "a"',
    'acl.would-refuse "User:bob" would be denied READ on TOPIC "a"',
    'acl.would-refuse "User:alice" would be denied WRITE on TOPIC (any)',
  ]);
});

test("what is only hidden is not logged as refused", () => {
  const { authorizer, logger } = authorizerOf([]);
  expect(authorizer.isAllowed(ALICE, Operation.DESCRIBE, CLUSTER, CLUSTER_NAME, true)).toBe(false);
  expect(logger.events).toEqual([]);
});

test("names with colons, blanks and line breaks, and IPv6 hosts, come back from the store as they were", () => {
  const acls = [
    acl({ resourceName: "a:b:c", principal: "User:CN=x,O=a:b", host: "::1" }),
    acl({ resourceType: GROUP, resourceName: "two\nlines: %3A", principal: "User:*", host: "fe80::1%eth0" }),
  ];
  expect([...readAcls(imageOf(acls))]).toEqual(acls);
});

describe("hosts", () => {
  const from = (host: string) => ({ ...ALICE, host });
  const CLIENTS = ["127.0.0.1", "127.0.0.0", "10.0.0.255", "::1", "2001:db8::5", "fe80::1"];

  // For networks these are the answers of Apache Kafka 4.4.
  test.each([
    ["127.0.0.0/8", "127.0.0.1 127.0.0.0"],
    ["127.9.9.9/8", "127.0.0.1 127.0.0.0"],
    ["127.0.0.1/32", "127.0.0.1"],
    ["127.0.0.0/31", "127.0.0.1 127.0.0.0"],
    ["010.0.0.0/08", "10.0.0.255"],
    ["10.0.0.0/25", ""],
    ["0.0.0.0/0", "127.0.0.1 127.0.0.0 10.0.0.255"],
    ["::/0", "::1 2001:db8::5 fe80::1"],
    ["0:0:0:0:0:0:0:1/128", "::1"],
    ["2001:DB8::/32", "2001:db8::5"],
    ["fe80::%1/10", "fe80::1"],
    ["::127.0.0.1/120", ""],
    ["0:0:0:0:0:ffff:7f00:1", "127.0.0.1"],
    ["[::1]", "::1"],
    ["FE80:0:0:0:0:0:0:1%eth0", "fe80::1"],
  ])("%s applies to: %s", (host, expected) => {
    const allowing = authorizerOf([acl({ host })]).authorizer;
    const denying = authorizerOf([acl({}), acl({ host, permission: Permission.DENY })]).authorizer;
    // One authorizer answers all clients, so that a verdict that is cached for the wrong one would show.
    expect(CLIENTS.filter((client) => allowing.isAllowed(from(client), Operation.READ, TOPIC, "t")).join(" ")).toBe(expected);
    expect(CLIENTS.filter((client) => allowing.isAllowedOnAny(from(client), Operation.READ, TOPIC)).join(" ")).toBe(expected);
    expect(CLIENTS.filter((client) => !denying.isAllowed(from(client), Operation.READ, TOPIC, "t")).join(" ")).toBe(expected);
  });

  test("a stored ACL with an invalid host applies to nobody, and is reported once", () => {
    const acls = [acl({}), ...["10.0.0.0/33", "db.example.com"].map((host) => acl({ host, permission: Permission.DENY }))];
    const { authorizer, logger, metadata } = authorizerOf(acls);
    const reported = () => logger.events.filter(({ event }) => event === "acl.invalid-host").map(({ fields }) => fields.host);
    expect(reported()).toEqual(["10.0.0.0/33", "db.example.com"]);
    metadata.image = imageOf([...acls, acl({ resourceName: "other" })]);
    expect(authorizer.isAllowed(ALICE, Operation.READ, TOPIC, "t")).toBe(true);
    expect(reported().length).toBe(2);
  });
});

describe("groups", () => {
  const inGroups = (...groups: string[]) => ({ ...ALICE, groups });
  const ALLOWED = acl({ principal: "Group:staff" });
  const DENIED = acl({ principal: "Group:guests", permission: Permission.DENY });

  test("the ALLOW of one group suffices, the DENY of any wins, and logins of one user do not share verdicts", () => {
    const logins = [inGroups("Group:x", "Group:staff"), ALICE, inGroups("Group:staff", "Group:guests"), inGroups("Group:x")];
    for (const more of [[], [acl({ principal: "User:bob", host: "10.0.0.2" })]]) {
      const { authorizer } = authorizerOf([ALLOWED, DENIED, ...more]);
      for (let time = 0; time < 2; time++) {
        expect(logins.map((who) => authorizer.isAllowed(who, Operation.READ, TOPIC, "t"))).toEqual([true, false, false, false]);
      }
      expect(logins.map((who) => authorizer.isAllowedOnAny(who, Operation.READ, TOPIC))).toEqual([true, false, false, false]);
      expect(logins.map((who) => authorizer.findStated(who, Operation.READ, TOPIC, "t"))).toEqual([
        "allowed",
        "silent",
        "denied",
        "silent",
      ]);
    }
  });

  test("a login follows a new ACL of a group that had none, and its removal", () => {
    const { authorizer, metadata } = authorizerOf([]);
    const who = inGroups("Group:guests");
    const verdicts = [[acl({})], [acl({}), DENIED], [acl({})]].map((acls) => {
      metadata.image = imageOf(acls);
      return authorizer.isAllowed(who, Operation.READ, TOPIC, "t");
    });
    expect(verdicts).toEqual([true, false, true]);
  });

  test("with unknown groups, the DENY of every group applies, and no ALLOW and no DENY of another user", () => {
    const who = inGroups(UNKNOWN_GROUPS);
    const ofBob = acl({ principal: "User:bob", permission: Permission.DENY });
    expect([[ALLOWED], [acl({}), ofBob], [acl({}), DENIED]].map((acls) => mayRead(acls, who))).toEqual([false, true, false]);
    expect(authorizerOf([acl({}), DENIED]).authorizer.isAllowedOnAny(who, Operation.READ, TOPIC)).toBe(false);
  });

  test("a group can be a super user", () => {
    const { authorizer } = authorizerOf([DENIED], { superUsers: new Set(["Group:root"]) });
    const logins = [inGroups("Group:guests", "Group:root"), inGroups("Group:guests"), inGroups(UNKNOWN_GROUPS)];
    expect(logins.map((who) => authorizer.isAllowed(who, Operation.READ, TOPIC, "t"))).toEqual([true, false, false]);
  });

  test("a refusal names them, first those that have an ACL", () => {
    const { authorizer, logger } = authorizerOf([DENIED]);
    const many = Array.from({ length: 30 }, (_, index) => `Group:${index}`);
    authorizer.isAllowed(inGroups(...many, "Group:guests"), Operation.READ, TOPIC, "t");
    expect(logger.events[0]?.fields.groups).toBe(`Group:guests;${many.slice(0, 19).join(";")} and 11 more`);
  });
});
