/** The strings in this file are a stored format. Existing clusters have exactly these. */
import { expect, test } from "bun:test";
import { ENDED_SESSIONS } from "../../../src/console/access/ended-sessions.ts";
import { BROKER_MARKS, markRemovals, readMarkEnd } from "../../../src/metadata/balance/marks.ts";
import { isPinned, PINS } from "../../../src/metadata/balance/pins.ts";
import { QUARANTINES } from "../../../src/metadata/balance/quarantines.ts";
import type { BrokerState } from "../../../src/metadata/entities.ts";
import { DELETED_AFTER_SWITCH, EARLY_PRODUCER_IDS, LINKED_GROUPS, LINKS } from "../../../src/metadata/links/link-maps.ts";
import { LINKED_PERMISSIONS } from "../../../src/metadata/links/linked-permissions.ts";
import {
  EMPTY_WAL_NOTES,
  HTTP_NOTES,
  isEmptyWalNoted,
  MEMBER_NOTES,
  REGION_NOTES,
  TOKEN_KEY_NOTES,
} from "../../../src/metadata/maps/broker-notes.ts";
import { CLUSTER_DEFAULTS } from "../../../src/metadata/maps/cluster-defaults.ts";
import { ENDED_EPOCHS, electionNotes, isAwaitingSweep } from "../../../src/metadata/maps/ended-epochs.ts";
import { EVENTS, FAILURES } from "../../../src/metadata/maps/event-maps.ts";
import { MetadataMap, NUMBER } from "../../../src/metadata/maps/metadata-map.ts";
import { PARCEL_BUCKETS, PARCEL_SWEEPS } from "../../../src/metadata/maps/parcel-buckets.ts";
import { PAUSED_RETENTION } from "../../../src/metadata/maps/paused-retention.ts";
import { PRODUCER_ID_FLOOR } from "../../../src/metadata/maps/producer-id-floor.ts";
import { isRebootOf, REBOOTS } from "../../../src/metadata/maps/reboots.ts";
import { RELAY_ROUTES } from "../../../src/metadata/maps/relay-routes.ts";
import { SETTLED_COUNTS } from "../../../src/metadata/maps/settled-counts.ts";
import { TABLE_BINDINGS } from "../../../src/metadata/maps/table-bindings.ts";
import { TABLE_HOLDS } from "../../../src/metadata/maps/table-holds.ts";
import { TABLE_POINTERS } from "../../../src/metadata/maps/table-pointers.ts";
import { TENANTS } from "../../../src/metadata/maps/tenants.ts";
import { FORMER_IDS, GROWTHS, RECREATED, REPLACED, SOURCE_NAMES } from "../../../src/metadata/maps/topic-history.ts";
import { FORMER_WAL_PLACES } from "../../../src/metadata/maps/wal-places.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import type { MetadataRecord, RecordBodies } from "../../../src/metadata/records.ts";
import { REGISTRY_NOTES } from "../../../src/metadata/registry-notes.ts";
import { ASSIGNMENTS, getAssignment } from "../../../src/metadata/replica-assignments.ts";
import { changeResource, type ResourceConfigs } from "../../../src/metadata/resource-configs.ts";
import { SWEEP_NOTES } from "../../../src/metadata/takeovers/sweep-notes.ts";
import { LINKED_TOPICS } from "../../../src/metadata/topics/copied-topics.ts";
import { STOPPED_WRITES } from "../../../src/metadata/undelete/stopped-writes.ts";
import { ACLS } from "../../../src/security/acl-store.ts";
import { CREDENTIALS } from "../../../src/security/credential-store.ts";
import { QUOTAS } from "../../../src/security/quota-entity.ts";
import { TOKENS } from "../../../src/security/token-store.ts";
import { DROPPED_TABLES } from "../../../src/table/catalog/dropped-tables.ts";

type Stored = readonly [type: number, resource: string, name: string, value: string | undefined];

const recordOf = ([resourceType, resourceName, name, value]: Stored) =>
  ({ type: "config", resourceType, resourceName, name, value }) as const;

/** Holds its entries as the image does. */
class Source {
  #configs: ResourceConfigs = new Map();
  readonly #none = {};

  constructor(...entries: readonly Stored[]) {
    for (const entry of entries) this.add(recordOf(entry));
  }

  add(record: MetadataRecord): void {
    this.#configs = changeResource(this.#configs, this.#configs, record as RecordBodies["config"]).configs;
  }

  getConfigs = (type: number, name: string) => this.#configs.get(type)?.get(name)?.configs;
  configuredResources = (type: number) => this.#configs.get(type)?.keys() ?? [];
  getConfigsToken = (type: number) => this.#configs.get(type) ?? this.#none;
}

function row<Key, Value>(table: MetadataMap<Key, Value>, key: NoInfer<Key>, value: NoInfer<Value>, ...stored: Stored) {
  return { table: table as MetadataMap<unknown, unknown>, key, value, stored };
}

const MEMBER = {
  formatLevel: 10,
  machineId: "m",
  walPlace: "/w",
  processId: 7,
  processStart: "s",
  peerHost: "h",
  peerPort: 9,
  fingerprint: "f",
};
const ACL = { resourceType: 2, patternType: 4, resourceName: "a:", operation: 3, permission: 2, host: "::1", principal: "User:b" };
const CREDENTIAL = { iterations: 4096, salt: Buffer.from("a"), storedKey: Buffer.from("b"), serverKey: Buffer.from("c") };
const TOKEN = { owner: "User:a", requester: "User:b", renewers: [], issuedMs: 1, expiresMs: 2, maxMs: 3 };
const TOKEN_TEXT = '{"owner":"User:a","requester":"User:b","renewers":[],"issuedMs":1,"expiresMs":2,"maxMs":3}';
const ENTITY = new Map([["user", null] as const, ["client-id", "a"] as const]);
const LINK_TEXT =
  '{"name":"old","from":"k:9092","sourceClusterId":"c","topics":["a*"],"excludes":[],"forwards":true,"acls":"once","createdAtMs":9,"hasCopiedRights":true,"hasSwitched":false}';
const PROMOTED_TEXT =
  '{"link":"old","state":"promoted","revision":2,"changedAtMs":9,"sourceTopicId":null,"firstTerm":1048576,"endOffsets":[7]}';

const TENANT_TEXT = '{"name":"shop","admins":["User:shop.sam"],"limits":{"partitions":10},"isClosed":false}';
const POINTER_TEXT = '{"topicId":"t","location":"s3://b/t","metadataFile":"metadata/m.json"}';
const BINDING_TEXT = '{"name":"orders","mode":"append","catalog":"built-in","boundAtMs":99,"wholeFrom":0,"uncompactedFrom":2}';
const FAILURE_TEXT =
  '{"atMs":99,"count":1,"firstAtMs":99,"status":"lost","takeover":{"by":1,"partitions":4,"tookMs":900},"brokerEpoch":41}';
const ROWS = [
  row(MEMBER_NOTES, 3, { nodeId: 3, brokerEpoch: 5, member: MEMBER }, 200, "3", "member", "AwUKAW0CL3cHAXMBaAkBZg"),
  row(EMPTY_WAL_NOTES, 3, 5, 200, "3", "empty-wal", "5"),
  row(REGION_NOTES, 3, { brokerEpoch: 5, regionBytes: 4096 }, 200, "3", "region-bytes", "5 4096"),
  row(HTTP_NOTES, 3, { brokerEpoch: 5, machine: "m", host: "::", port: 8080 }, 200, "3", "http", "5 8080 m ::"),
  row(TOKEN_KEY_NOTES, 3, "0a1b", 200, "3", "token-key", "0a1b"),
  row(ACLS, ACL, true, 201, "2:4:a:", "3:2:%3A%3A1:User:b", "1"),
  row(CREDENTIALS, ["alice", "SCRAM-SHA-512"], CREDENTIAL, 202, "alice", "SCRAM-SHA-512", "4096,YQ==,Yg==,Yw=="),
  row(QUOTAS, [ENTITY, "request_percentage"], 0.5, 203, '{"client-id":"a","user":null}', "request_percentage", "0.5"),
  row(TOKENS, "id", TOKEN, 204, "id", "token", TOKEN_TEXT),
  row(ENDED_EPOCHS, 5, {}, 205, "", "5", "1"),
  row(ENDED_EPOCHS, undefined, { firstAtMs: 99 }, 205, "", "every", "swept:99"),
  row(ASSIGNMENTS, ["t", 15], { replicas: [2, -1] }, 206, "t:0", "15", "2,-1"),
  row(ASSIGNMENTS, ["t", 16], { replicas: [1, 2], target: [2, 3], leaderEpoch: 7 }, 206, "t:1", "16", "2,3;7;1,2"),
  row(ASSIGNMENTS, ["t", 0], { replicas: undefined, target: [2], leaderEpoch: 0 }, 206, "t:0", "0", "2;0;"),
  row(FORMER_WAL_PLACES, "w", "/dev/a;b", 207, "w", "place", "/dev/a;b"),
  row(SWEEP_NOTES, "w", { belowSide: 2, firstAtMs: 99.5 }, 208, "w", "swept", "2;99.5"),
  row(SWEEP_NOTES, "w", { belowSide: 2, firstAtMs: undefined }, 208, "w", "swept", "2"),
  row(BROKER_MARKS, [3, "slow"], { brokerEpoch: 5, untilMs: 99 }, 209, "3", "slow", "5;99"),
  row(BROKER_MARKS, [3, "leaving"], { brokerEpoch: 5, untilMs: undefined }, 209, "3", "leaving", "5"),
  row(PINS, ["t", 33], 99, 210, "t:2", "33", "99"),
  row(REGISTRY_NOTES, "reserved-id", 12, 211, "_schemas", "reserved-id", "12"),
  row(REBOOTS, "a b", true, 214, "", "a b", "1"),
  row(QUARANTINES, "h:1", { brokerEpoch: 5, count: 2, bytes: 4096 }, 215, "addresses", "h:1", "5;2;4096"),
  row(SETTLED_COUNTS, 5, new Map([["wal", 12]]), 216, "", "5", '[["wal",12]]'),
  row(PARCEL_BUCKETS, 5, "s3://a/weir", 217, "5", "store", "s3://a/weir"),
  row(PARCEL_SWEEPS, 5, 99, 217, "5", "swept", "99"),
  row(LINKS, "old", JSON.parse(LINK_TEXT), 218, "old", "entry", LINK_TEXT),
  row(PRODUCER_ID_FLOOR, null, 2 ** 44, 218, "", "producer-id-floor", "17592186044416"),
  row(EARLY_PRODUCER_IDS, null, 1000, 218, "", "early-producer-ids", "1000"),
  row(DELETED_AFTER_SWITCH, { link: "old", topic: "t" }, true, 218, "old/deleted", "topic/t", "1"),
  row(LINKED_TOPICS, "t", JSON.parse(PROMOTED_TEXT), 219, "t", "entry", PROMOTED_TEXT),
  row(LINKED_GROUPS, "g", { link: "old", state: "moved" }, 220, "g", "entry", '{"link":"old","state":"moved"}'),
  row(LINKED_PERMISSIONS, ["old", { type: 201, resource: "2:3:t", name: "n" }], "1", 225, '["old",201,"2:3:t"]', "n", "1"),
  row(
    EVENTS,
    { shelf: "incident", nodeId: 3, slot: 41, index: 0 },
    { atMs: 99, kind: "failed" },
    230,
    "incident/3",
    "41.0",
    '{"atMs":99,"kind":"failed"}',
  ),
  row(FAILURES, 3, JSON.parse(FAILURE_TEXT), 230, "failure/3", "last", FAILURE_TEXT),
  row(TABLE_POINTERS, "orders", JSON.parse(POINTER_TEXT), 231, "orders", "pointer", POINTER_TEXT),
  row(TABLE_BINDINGS, "t", JSON.parse(BINDING_TEXT), 232, "t", "binding", BINDING_TEXT),
  row(DROPPED_TABLES, "s3://b/t", { cause: "dropped", notedAtMs: 99 }, 233, "s3://b/t", "note", '{"cause":"dropped","notedAtMs":99}'),
  row(SOURCE_NAMES, "t", ["orders"], 237, "t", "sources", '["orders"]'),
  row(GROWTHS, "t", { partitionCount: 2, endOffsets: [7] }, 237, "t", "growth", '{"partitionCount":2,"endOffsets":[7]}'),
  row(FORMER_IDS, "t", ["s"], 237, "t", "former", '["s"]'),
  row(RECREATED, "t", true, 237, "t", "recreated", "true"),
  row(REPLACED, "t", true, 237, "t", "replaced", "true"),
  row(TABLE_HOLDS, ["t", 3, "retention"], [[40, 99]], 239, "t:0", "3-retention", "[[40,99]]"),
  row(TENANTS, "shop", JSON.parse(TENANT_TEXT), 240, "shop", "entry", TENANT_TEXT),
  row(CLUSTER_DEFAULTS, "rest.proxy.mode", "weir-0.2", 245, "", "rest.proxy.mode", "weir-0.2"),
  row(STOPPED_WRITES, "topic-id", "mark", 246, "", "topic-id", "mark"),
  row(PAUSED_RETENTION, "topic-id", '["1000",null]', 248, "", "topic-id", '["1000",null]'),
  row(ENDED_SESSIONS, "ann", { floorMs: 9, sessions: [["id", 99]] }, 251, "ann", "entry", '{"floorMs":9,"sessions":[["id",99]]}'),
  row(RELAY_ROUTES, "route 2 a", "1 5 SSL=19100", 252, "", "route 2 a", "1 5 SSL=19100"),
];

test.each(ROWS.map((each) => [each.stored.join(" "), each] as const))("a map writes and reads %s", (_, { table, key, value, stored }) => {
  const [type, resource, name, text] = stored;
  expect(table.record(key, value)).toEqual(recordOf(stored));
  expect([table.get(new Source(stored), key), table.get(new Source(), key)]).toEqual([value, undefined]);
  expect(table.planChanges(new Source(stored), [[key, undefined]])).toEqual([
    { resource: { kind: "other", type, name: resource }, sets: [{ name, expected: text, value: undefined }] },
  ]);
});

test("each resource type has a number of its own, and a recorded entry above", () => {
  expect([...new Set(ROWS.map(({ stored: [type] }) => type))]).toEqual(Object.values(OwnResourceType));
});

test("wall times are stored in whole milliseconds, and an election notes its epoch", () => {
  expect([
    PINS.record(["t", 0], 98.6),
    BROKER_MARKS.record([3, "slow"], { brokerEpoch: 5, untilMs: 98.6 }),
    ENDED_EPOCHS.record(5, { firstAtMs: 98.6 }),
    ...electionNotes(new Source([205, "", "controller", "4"]), 4, 6),
  ]).toMatchObject([{ value: "99" }, { value: "5;99" }, { value: "swept:99" }, recordOf([205, "", "controller", "6"])]);
});

test("values that this release cannot read", () => {
  const broker = { nodeId: 3, brokerEpoch: 5 } as BrokerState;
  const source = new Source(
    [200, "3", "empty-wal", "5.0"],
    [202, "alice", "SCRAM-SHA-512", "4096,YQ==,Yg==,Yw==,more"],
    [204, "id", "token", "{"],
    [205, "", "5", "later"],
    [206, "t:0", "0", "2,3;x;1"],
    [208, "w", "swept", "2;99;more"],
    [209, "3", "slow", "x;99"],
    [209, "3", "notice", "5;99;more"],
    [209, "3", "unreached", "5"],
    [209, "3", "later", "5"],
    [210, "t:0", "0", "soon"],
    [214, "", "a b", ""],
    [215, "addresses", "h:1", "5"],
  );
  expect(isEmptyWalNoted(source, broker)).toBe(false);
  expect(CREDENTIALS.get(source, ["alice", "SCRAM-SHA-512"])).toBeUndefined();
  expect(CREDENTIALS.change(source, "alice", [[["alice", "SCRAM-SHA-512"], undefined]]).sets[0]?.expected).toEndWith(",more");
  expect(() => TOKENS.get(source, "id")).toThrow(SyntaxError);
  expect([isAwaitingSweep(5, source), ENDED_EPOCHS.get(source, 5)?.firstAtMs]).toEqual([true, undefined]);
  expect(getAssignment(source, "t", 0, 0)).toEqual({ replicas: [2, 3] });
  expect(SWEEP_NOTES.get(source, "w")).toEqual({ belowSide: 2, firstAtMs: 99 });
  expect([readMarkEnd(source, broker, "slow"), readMarkEnd(source, broker, "notice")]).toEqual([undefined, 99]);
  expect(markRemovals(source, 3)).toEqual(["slow", "notice", "unreached", "later"].map((name) => recordOf([209, "3", name, undefined])));
  expect([isPinned(source, "t", 0, -1), isRebootOf(source, "a", "b")]).toEqual([false, true]);
  expect(QUARANTINES.get(source, "h:1")).toEqual({ brokerEpoch: 5, count: 1, bytes: 0 });
});

const COUNTS = new MetadataMap<string, number>({ type: 250, resource: (key) => key[0]!, name: String, codec: NUMBER, keepsParsed: true });

test("planned changes leave out what is stored, and a plain change keeps it as a condition", () => {
  const source = new Source([250, "a", "a1", "1"], [250, "b", "b1", "1"]);
  const edits = Object.entries({ a1: 1, a2: 2, b1: 1, b2: undefined });
  expect(COUNTS.planChanges(source, [["a2", 9], ...edits]).map(({ sets }) => sets)).toEqual([
    [{ name: "a2", expected: undefined, value: "2" }],
  ]);
  expect(COUNTS.change(source, "a", [["a1", 1]]).sets).toEqual([{ name: "a1", expected: "1", value: "1" }]);
});

test("only a stored entry is removed", () => {
  const added: MetadataRecord[] = [];
  const editor = { draft: new Source([250, "a", "a1", "1"]), add: (record: MetadataRecord) => added.push(record) };
  for (const key of ["a1", "a2"]) COUNTS.remove(editor, key);
  expect(added).toEqual([recordOf([250, "a", "a1", undefined])]);
});

test("listeners, derived values and parsed values follow the changes of their resource type only", () => {
  const image = new Source([250, "a", "a1", "1"]);
  let notify = (): void => {};
  const calls = { listener: 0, derived: 0 };
  COUNTS.onChange({ image, onChange: (listener) => (notify = listener) }, () => calls.listener++);
  const getCount = COUNTS.derive((source) => {
    calls.derived++;
    return COUNTS.get(source, "a1");
  });
  const seen = [PINS.record(["t", 0], 1), COUNTS.record("a1", 2), PINS.record(["t", 0], 2), COUNTS.record("a1", undefined)].map(
    (record) => {
      image.add(record);
      notify();
      return getCount(image);
    },
  );
  expect([seen, calls]).toEqual([[1, 2, 2, undefined], { listener: 2, derived: 3 }]);
});
