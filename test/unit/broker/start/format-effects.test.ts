/** The stored ACLs and settings to which a migration gives another effect, and what `weir doctor` says about them. */
import { expect, test } from "bun:test";
import { findAuthorizerChange } from "../../../../src/broker/start/authorizer-change.ts";
import { listFormatEffects } from "../../../../src/broker/start/format-effects.ts";
import { checkMigration } from "../../../../src/cli/doctor/doctor-cluster.ts";
import { SERVED_FORMAT } from "../../../../src/metadata/cluster-format.ts";
import { ClusterImage, emptyParts } from "../../../../src/metadata/image.ts";
import { ImageDraft } from "../../../../src/metadata/image-draft.ts";
import { TENANTS } from "../../../../src/metadata/maps/tenants.ts";
import type { MetadataRecord } from "../../../../src/metadata/records.ts";
import { ConfigResourceType } from "../../../../src/protocol/config-resource.ts";
import { Permission } from "../../../../src/security/acl.ts";
import { ACLS } from "../../../../src/security/acl-store.ts";
import { Operation } from "../../../../src/security/authorizer.ts";
import { load } from "../../config/config-rig.ts";
import { LISTENERS } from "../../controller/cluster-harness.ts";
import { CLUSTER_ID, registered, topicCreated } from "../../metadata/metadata-harness.ts";
import { fakeConfig } from "../../support/fake-config.ts";
import { SECURED, topicAcl } from "../../support/registry-guards.ts";

const { READ, WRITE } = Operation;
const SETTINGS = { ...SECURED, "super.users": "User:ANONYMOUS;Group:ops" };
const ACL_LIST = [
  topicAcl("shop.app", READ, "bank.loans"),
  topicAcl("shop.app", WRITE, "bank.loans"),
  topicAcl("shop.eve", READ, "bank.loans", { permission: Permission.DENY }),
  ...["shop.own", "no.tenant"].map((topic) => topicAcl("shop.app", READ, topic)),
  topicAcl("", READ, "log", { principal: "Group:guests", permission: Permission.DENY }),
];
const EFFECTS = [
  { level: 4, items: ["table"] },
  { level: 9, items: ["share.version=1"] },
  { level: 16, items: ["DENY Group:guests from *: READ on TOPIC log", "Group:ops in super.users"] },
  { level: 17, items: ["ALLOW User:shop.app from *: READ on TOPIC bank.loans"] },
];

function makeImage(level: number, ...more: readonly MetadataRecord[]): ClusterImage {
  const draft = new ImageDraft(new ClusterImage(emptyParts(CLUSTER_ID)));
  const records = [
    { type: "cluster-format", level },
    registered(1),
    { ...topicCreated(1), name: "table", configs: new Map([["cleanup.policy", "compact"]]) },
    { ...topicCreated(2), name: "log" },
    { type: "feature-level", name: "share.version", level: 1 },
    { type: "feature-level", name: "streams.version", level: 0 },
    ...["shop", "bank"].map((name) => TENANTS.record(name, { name, admins: [], limits: {}, isClosed: false, adopts: true })),
    ...ACL_LIST.map((acl) => ACLS.record(acl, true)),
    ...more,
  ];
  for (const record of records) draft.apply(record as MetadataRecord);
  return draft.done();
}

test.each([3, 4, 8, 9, 15, 16, 17, 18])("a cluster at level %d gets the effects of each higher level, and of no other", (from) => {
  expect(listFormatEffects(makeImage(from), fakeConfig(SETTINGS), 1)).toMatchObject(EFFECTS.filter(({ level }) => level > from));
});

test("a topic is named if only a dynamic default makes it compacted", () => {
  const byDefault = {
    type: "config",
    resourceType: ConfigResourceType.BROKER,
    resourceName: "",
    name: "log.cleanup.policy",
    value: "compact",
  } as const;
  expect(listFormatEffects(makeImage(3, byDefault), fakeConfig(), 1)[0]?.items).toEqual(["log", "table"]);
});

test("the doctor announces the migration, names the old brokers, and fails for effects that are not accepted", () => {
  const check = (image: ClusterImage | undefined, more = {}) =>
    checkMigration(fakeConfig({ ...SETTINGS, ...more }), image).map(({ verdict, detail }) => `${verdict}: ${detail}`);
  const running = { ...registered(2), listeners: LISTENERS } as MetadataRecord;
  expect(check(makeImage(16, running))).toEqual([
    expect.stringMatching(/^warning: .* from format 16 to 19, and there is no way back/),
    expect.stringMatching(/^warning: .* have not recorded a stop: 2$/),
    expect.stringMatching(/^failed: .*READ on TOPIC bank.loans$/),
  ]);
  expect(check(makeImage(16), { "upgrade.accept.effects": "19" })[1]).toStartWith("ok: accepted");
  for (const image of [undefined, new ClusterImage(emptyParts(CLUSTER_ID)), makeImage(SERVED_FORMAT)]) expect(check(image)).toEqual([]);
});

test("the default of the authorizer neither locks an earlier release's cluster nor opens one with ACLs", () => {
  const find = (image: ClusterImage, ...lines: string[]) => findAuthorizerChange(load({ lines }).config, image)?.code;
  const makeOpen = (level: number) => makeImage(level, ...ACL_LIST.map((acl) => ACLS.record(acl, undefined) as MetadataRecord));
  const admin = "super.users=User:admin";
  expect([find(makeOpen(19), admin), find(new ClusterImage(emptyParts(CLUSTER_ID)), admin)]).toEqual(["upgrade-authorizer", undefined]);
  expect([find(makeImage(19), admin), find(makeOpen(20), admin), find(makeOpen(19))]).toEqual([undefined, undefined, undefined]);
  expect(find(makeOpen(19), admin, "allow.everyone.if.no.acl.found=true")).toBeUndefined();
  expect(find(makeImage(20))).toBe("authorizer-missing");
  expect([find(makeImage(20), admin), find(makeImage(20), "authorizer.class.name="), find(makeOpen(20))]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  for (const name of ["", SECURED["authorizer.class.name"]])
    expect(find(makeOpen(19), admin, `authorizer.class.name=${name}`)).toBeUndefined();
});
