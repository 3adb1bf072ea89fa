/** The copy of ACLs and quotas, into a real metadata log. */

import { expect, test } from "bun:test";
import { ControllerLinkEditor } from "../../../../src/controller/links/controller-link-editor.ts";
import { TopicTask } from "../../../../src/link/controller/topic-task.ts";
import { PermissionsTask } from "../../../../src/link/permissions/permissions-task.ts";
import { planPermissions } from "../../../../src/link/plan/plan-permissions.ts";
import { planTenants } from "../../../../src/link/plan/plan-tenants.ts";
import type { LinkSettings } from "../../../../src/metadata/links/link-edits.ts";
import { type AclMode, LINKS } from "../../../../src/metadata/links/link-maps.ts";
import { listLinkedPermissions } from "../../../../src/metadata/links/linked-permissions.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { describeClusterApi, newDescribeClusterResponse } from "../../../../src/protocol/messages/describe-cluster.ts";
import {
  describeConfigsApi,
  newDescribeConfigsResponse,
  newDescribeConfigsResult,
} from "../../../../src/protocol/messages/describe-configs.ts";
import {
  metadataApi,
  newMetadataResponse,
  newMetadataResponsePartition,
  newMetadataResponseTopic,
} from "../../../../src/protocol/messages/metadata.ts";
import type { TenantFields } from "../../../../src/protocol/report-schemas.ts";
import { TENANT_CALL } from "../../../../src/protocol/tenants/tenant-call.ts";
import { type Acl, PatternType, Permission } from "../../../../src/security/acl.ts";
import { ACLS, readAcls } from "../../../../src/security/acl-store.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { QUOTAS } from "../../../../src/security/quota-entity.ts";
import { DEADLINE_MS, drive, startBroker } from "../../controller/cluster-harness.ts";
import { addTenant } from "../../support/add-tenant.ts";
import { fakeConfig } from "../../support/fake-config.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { type FakeBroker, SourceRig } from "./fake-source.ts";

const LINK = { name: "old", from: "kafka", sourceClusterId: "source", topics: [], excludes: [], forwards: false };

const reads = (user: string): Acl => ({
  ...{ resourceType: AclResource.TOPIC, patternType: PatternType.LITERAL, resourceName: "t", host: "*" },
  ...{ principal: `User:${user}`, operation: Operation.READ, permission: Permission.ALLOW },
});
const rateOf = (user: string) => [new Map([["user", user] as const]), "producer_byte_rate"] as const;

const onTopic = (user: string, resourceName: string): Acl => ({ ...reads(user), resourceName });
const onPrefix = (user: string, resourceName: string): Acl => ({ ...reads(user), resourceName, patternType: PatternType.PREFIXED });
const deny = (acl: Acl): Acl => ({ ...acl, permission: Permission.DENY });

function serveTopics(source: FakeBroker, ...names: string[]): void {
  const topics = names.map((name) => newMetadataResponseTopic({ name, partitions: [newMetadataResponsePartition()] }));
  const results = names.map((resourceName) => newDescribeConfigsResult({ resourceName }));
  source.serve(metadataApi, 12, () => newMetadataResponse({ clusterId: "source", topics }));
  source.serve(describeConfigsApi, 4, () => newDescribeConfigsResponse({ results }));
}

async function setUp(acls: AclMode, isEnabled = true, isAllowedWithoutAcl = false) {
  const rig = new SourceRig();
  const { clock } = rig;
  const metadata = await drive(clock, startBroker({ store: new MemoryStore(clock), clock }));
  const editor = new ControllerLinkEditor(metadata);
  const link = { ...LINK, acls, createdAtMs: 1, hasCopiedRights: false, hasSwitched: false };
  await drive(clock, editor.editLinks({ op: "create", link, producerIdFloor: 2 ** 44 }, DEADLINE_MS));
  const authorizer = { isEnabled, isAllowed: () => isAllowedWithoutAcl };
  const task = new PermissionsTask({ metadata, editor, authorizer, logger: new RecordingLogger() });
  const topics = new TopicTask({
    metadata,
    editor,
    authorizer,
    clock,
    config: fakeConfig(),
    random: new SeededRandom(1),
    findTopicError: () => undefined,
    ports: { clusterCopies: { report: async () => [] } },
  });
  const getLink = () => LINKS.get(metadata.image, "old")!;
  return {
    promote(name: string) {
      const edits = [{ topicId: metadata.image.getTopic(name)!.topicId, revision: 0, set: { state: "promoted" } as const }];
      return drive(clock, editor.editLinks({ op: "change-topics", edits, nowMs: 1 }, DEADLINE_MS));
    },
    setHere: (acl: Acl, state: true | undefined) =>
      drive(clock, metadata.alterConfigs(ACLS.planChanges(metadata.image, [[acl, state]]), DEADLINE_MS)),
    listAcls: () => Array.from(readAcls(metadata.image), ({ principal, resourceName }) => `${principal.slice(5)} ${resourceName}`).sort(),
    listTopics: () => Array.from(metadata.image.topics(), ({ name }) => name).sort(),
    ...{ clock, metadata, editor, getLink, source: rig.at("kafka") },
    planTenants: (acls: readonly Acl[], names: readonly string[]) =>
      drive(clock, planTenants(metadata.image, rig.sources.open(link), acls, names)),
    pollTopics: () => drive(clock, topics.poll(getLink(), rig.sources.open(link), new AbortController().signal)),
    poll: () => drive(clock, task.poll(getLink(), rig.sources.open(link), new AbortController().signal)),
    update: (set: Partial<LinkSettings>) => drive(clock, editor.editLinks({ op: "update", name: "old", set }, DEADLINE_MS)),
    listUsers: () => Array.from(readAcls(metadata.image), ({ principal }) => principal.slice(5)).sort(),
  };
}

test("follow changes and removes only what the link has added", async () => {
  const { clock, metadata, editor, source, poll, listUsers } = await setUp("follow");
  const own = [...ACLS.planChanges(metadata.image, [[reads("own"), true]]), ...QUOTAS.planChanges(metadata.image, [[rateOf("own"), 5]])];
  await drive(clock, metadata.alterConfigs(own, DEADLINE_MS));
  const listRates = () => ["a", "b", "own"].map((user) => QUOTAS.get(metadata.image, rateOf(user)));
  Object.assign(source, { acls: ["a", "b", "own"].map(reads), quotas: { a: 1, b: 2, own: 3 } });
  await poll();
  expect([listUsers(), listRates()]).toEqual([
    ["a", "b", "own"],
    [1, 2, 5],
  ]);
  Object.assign(source, { acls: [reads("b")], quotas: { b: 9 } });
  await poll();
  expect([listUsers(), listRates()]).toEqual([
    ["b", "own"],
    [undefined, 9, 5],
  ]);
  await drive(clock, editor.editLinks({ op: "delete", name: "old" }, DEADLINE_MS));
  expect([listUsers(), [...listLinkedPermissions(metadata.image, "old")]]).toEqual([["b", "own"], []]);
});

test("a link stops following the source's ACLs when it has switched all topics or with acls=once, until acls=follow is set again", async () => {
  const { source, poll, update, listUsers } = await setUp("follow");
  source.acls = [reads("a")];
  await poll();
  source.acls = [reads("b")];
  for (const set of [{ hasSwitched: true }, { hasSwitched: false, acls: "once" as const }]) {
    await update(set);
    await poll();
    expect(listUsers()).toEqual(["a"]);
  }
  await update({ acls: "follow" });
  await poll();
  expect(listUsers()).toEqual(["b"]);
});

test.each([
  ["its DENY is missing", [onPrefix("all", "hr-"), deny(onTopic("all", "hr-pay"))], false],
  ["an ALLOW that the source has revoked covers it", [], false],
  ["a missing ALLOW leaves it open to everybody", [onPrefix("all", "hr-"), onTopic("boss", "hr-pay")], true],
])("a new topic waits while %s", async (_, acls, isAllowedWithoutAcl) => {
  const { source, poll, pollTopics, update, listTopics } = await setUp("once", true, isAllowedWithoutAcl);
  source.acls = [onPrefix("all", "hr-")];
  await poll();
  source.acls = acls;
  serveTopics(source, "hr-pay", "other");
  await pollTopics();
  expect(listTopics()).toEqual(["other"]);
  await update({ acls: "follow" });
  await poll();
  await pollTopics();
  expect(listTopics()).toEqual(["hr-pay", "other"]);
});

test("after a promotion, the source's ACLs still reach the copies, and no longer the promoted topic", async () => {
  const { source, poll, pollTopics, promote, listAcls } = await setUp("follow");
  source.acls = [onTopic("app", "hr-rooms"), onTopic("app", "hr-pay")];
  serveTopics(source, "hr-rooms", "hr-pay");
  await poll();
  await pollTopics();
  await promote("hr-rooms");
  source.acls = [deny(onPrefix("eve", "hr-")), onTopic("new", "hr-pay")];
  await poll();
  expect(listAcls()).toEqual(["app hr-rooms", "eve hr-pay", "new hr-pay"]);
  await promote("hr-pay");
  source.acls = [deny(onTopic("new", "*"))];
  await poll();
  expect(listAcls()).toEqual(["app hr-rooms", "eve hr-pay", "new hr-pay"]);
});

test("a link does not bring back a permission that was revoked here", async () => {
  const { source, poll, setHere, listUsers } = await setUp("follow");
  await setHere(reads("own"), true);
  source.acls = [reads("copied"), reads("own"), deny(reads("denied"))];
  await poll();
  for (const acl of source.acls) await setHere(acl, undefined);
  await poll();
  await poll();
  expect(listUsers()).toEqual(["denied"]);
});

test("no topic of a protected source is linked without an authorizer, or while its ACLs cannot be read", async () => {
  const { metadata, source, poll, pollTopics, update, getLink, listUsers } = await setUp("once", false);
  serveTopics(source, "t");
  source.acls = [reads("a")];
  expect((await poll()).problems?.[0]?.code).toBe("acls-not-enforced");
  source.aclError = ErrorCodes.CLUSTER_AUTHORIZATION_FAILED;
  expect({ problem: (await poll()).problems?.[0]?.code, hasCopiedRights: getLink().hasCopiedRights }).toEqual({
    problem: "source-acls-unreadable",
    hasCopiedRights: false,
  });
  await pollTopics();
  expect(metadata.image.getTopic("t")).toBeUndefined();
  await update({ acls: "none" });
  await poll();
  await pollTopics();
  expect({ topic: metadata.image.getTopic("t")?.name, users: listUsers() }).toEqual({ topic: "t", users: [] });
});

test("a source without an authorizer and without quotas has no permissions to copy", async () => {
  const { source, poll, getLink } = await setUp("once", false);
  Object.assign(source, { aclError: ErrorCodes.SECURITY_DISABLED, quotas: undefined });
  expect([await poll(), getLink().hasCopiedRights]).toEqual([{ problems: [], warnings: [] }, true]);
});

test("a right that this cluster could not read again is not stored", async () => {
  const { source, poll, listUsers } = await setUp("once");
  const bad = [{ resourceName: "" }, { host: "" }, { principal: "" }, { operation: -3 }].map((part) => ({ ...reads("bad"), ...part }));
  Object.assign(source, { acls: [reads("a"), ...bad], quotas: { a: Number.NaN } });
  expect([(await poll()).warnings?.[0]?.code, listUsers()]).toEqual(["rights-dropped", ["a"]]);
});

test("the plan refuses to open a protected source, and warns of a lock-out and of missing users", async () => {
  const rig = new SourceRig();
  rig.at("kafka").acls = [reads("known"), { ...reads("admin"), resourceType: AclResource.CLUSTER, resourceName: "kafka-cluster" }];
  const plan = async (acls: AclMode, isAllowedWithoutAcl?: boolean) => {
    const authorizerSettings =
      isAllowedWithoutAcl === undefined ? undefined : { superUsers: new Set<string>(), isAllowedWithoutAcl, isLogOnly: false };
    const options = { authorizerSettings, hasUser: (name: string) => name === "known" };
    const { obstacles = [], warnings = [] } = await planPermissions(options, { ...LINK, acls }, rig.sources.open(LINK), true);
    expect(warnings.map(({ message }) => message).join()).not.toContain("known");
    return [obstacles, warnings].map((problems) => problems.map(({ code }) => code).join());
  };
  expect(await plan("once")).toEqual(["acls-not-enforced", "principals-without-user"]);
  expect(await plan("none")).toEqual(["", ""]);
  expect(await plan("once", false)).toEqual(["", "principals-without-user"]);
  expect(await plan("once", true)).toEqual(["", "acls-may-lock-out,principals-without-user"]);
});

function serveTenants(source: FakeBroker, ...names: string[]): void {
  const tenants = names.map((name) => ({ name }) as TenantFields);
  const unknownTaggedFields = TENANT_CALL.answer.write({ kind: "tenants", tenants });
  source.serve(describeClusterApi, 1, () => newDescribeClusterResponse({ unknownTaggedFields }));
}

test("the ACLs of members wait for their tenant, and those of others still follow", async () => {
  const { clock, metadata, source, poll, getLink, listUsers } = await setUp("follow");
  serveTenants(source, "shop", "bank");
  source.acls = ["john.doe", "shop.app"].map(reads);
  expect([(await poll()).problems?.[0]?.code, getLink().hasCopiedRights, listUsers()]).toEqual(["tenants-missing", false, []]);
  await drive(clock, addTenant(metadata, "shop"));
  expect([(await poll()).problems, listUsers()]).toEqual([[], ["john.doe", "shop.app"]]);
  source.acls = ["bank.app", "shop.app"].map(reads);
  expect([(await poll()).problems?.[0]?.message, listUsers()]).toEqual([expect.stringMatching(/: bank$/), ["shop.app"]]);
  await drive(clock, addTenant(metadata, "bank"));
  expect([(await poll()).problems, listUsers()]).toEqual([undefined, ["bank.app", "shop.app"]]);
});

test("a plan names the tenants that only one side has", async () => {
  const { clock, metadata, source, planTenants } = await setUp("once");
  const plan = async () => {
    const { obstacles = [], warnings = [] } = await planTenants([reads("shop.app")], ["shop.a", "bank.a", "both.a", "here.a", "plain.a"]);
    return [obstacles, warnings].map((problems) => problems.map(({ code, message }) => `${code} ${message.split(": ").at(-1)}`));
  };
  // This source does not even serve DescribeCluster.
  expect(await plan()).toEqual([[], []]);
  serveTenants(source, "shop", "bank", "both", "unchosen");
  for (const name of ["both", "here"]) await drive(clock, addTenant(metadata, name));
  expect(await plan()).toEqual([["tenants-missing shop"], ["topics-without-tenant bank", "tenants-adopt-copies here"]]);
});

test("a link that follows adds no ACL that reaches another tenant, and no ALLOW while it lacks a DENY", async () => {
  const { clock, metadata, source, poll, listUsers } = await setUp("follow");
  const onAll = (user: string): Acl => ({ ...reads(user), resourceName: "*" });
  source.acls = [onAll("early"), reads("gone")];
  await poll();
  await drive(clock, addTenant(metadata, "pay"));
  source.acls = [onAll("early"), onAll("late"), reads("a"), reads("gone")];
  expect([(await poll()).problems?.[0]?.code, listUsers()]).toEqual(["acls-reach-tenants", ["a", "early", "gone"]]);
  source.acls = [reads("a"), reads("b"), { ...onAll("b"), permission: Permission.DENY }];
  await poll();
  expect(listUsers()).toEqual(["a"]);
});
