/** Groups over HTTP, compared with `weir group describe`. Kafka's listener needs no login here, and HTTP does. */
import { afterAll, beforeAll, expect } from "bun:test";
import { decodeRecords } from "../../../../src/client/consumer.ts";
import type { DeadLetters, GroupResetPlan, LetterStep } from "../../../../src/console/api/groups/change-schemas.ts";
import type { GroupDetail, GroupList, GroupMemberList, GroupPartitionList } from "../../../../src/console/api/groups/group-schemas.ts";
import { loadAddon } from "../../../../src/native/load-addon.ts";
import { alterClientQuotasApi } from "../../../../src/protocol/messages/alter-client-quotas.ts";
import { createAclsApi, newAclCreation } from "../../../../src/protocol/messages/create-acls.ts";
import { fetchApi } from "../../../../src/protocol/messages/fetch.ts";
import {
  newStreamsGroupHeartbeatRequest,
  newSubtopology,
  newTopology,
  streamsGroupHeartbeatApi,
} from "../../../../src/protocol/messages/streams-group-heartbeat.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import {
  commitRaw,
  encodeRecords,
  fillDeadLetters,
  fillTopic,
  groupPathOf,
  joinConsumerGroup,
  ODD_GROUP_IDS,
} from "../../../support/group-scenes.ts";
import type { KafkaConnection } from "../../../support/kafka-connection.ts";
import { connectTo } from "../../../support/queues.ts";
import { deleteRecordsRaw, fetchAll, fetchRequest, fetchVersion, listOffset, produceBatch } from "../../../support/raw-client.ts";
import { basicLogin, SecuredBroker } from "../../../support/secured-broker.ts";
import { mustRunTool, testIf } from "../../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const LARGEST = "9223372036854775807";
const LETTERS = 620;
const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
let broker: SecuredBroker;
let kafka: KafkaConnection;

beforeAll(async () => {
  if (!hasWeir) return;
  broker = await SecuredBroker.start(["nobody", "olga"], {
    "listener.security.protocol.map": "SASL_PLAINTEXT:PLAINTEXT",
    "super.users": "User:root;User:ANONYMOUS",
  });
  kafka = await connectTo(broker.weir.bootstrap);
  await fillTopic(kafka, "orders", 2, 10);
  await fillTopic(kafka, "secret", 1, 1000);
  await commitRaw(kafka, "billing", "orders", [3n, 8n]);
  await commitRaw(kafka, "billing", "secret", [100n]);
  await commitRaw(kafka, "live", "orders", [9n]);
  await joinConsumerGroup(kafka, "live", ["orders", "secret"]);
  const topology = newTopology({ subtopologies: [newSubtopology({ subtopologyId: "0", sourceTopics: ["orders"] })] });
  const member = {
    memberId: "thread",
    processId: "process",
    rebalanceTimeoutMs: 60_000,
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
  };
  await kafka.request(streamsGroupHeartbeatApi, 0, newStreamsGroupHeartbeatRequest({ groupId: "counter", topology, ...member }));
  await fillDeadLetters(broker.weir.bootstrap, "workers", "jobs", LETTERS);
}, 300_000);
afterAll(async () => {
  kafka?.[Symbol.dispose]();
  await broker?.[Symbol.asyncDispose]();
});

const get = <Answer>(path: string, user = "root") => broker.must<Answer>("GET", path, undefined, basicLogin(user));
const names = async (query: string) => (await get<GroupList>(`/groups?${query}`)).items.map(({ group }) => group);
const offsetsOf = async (group: string) =>
  (await get<GroupPartitionList>(`${groupPathOf(group)}/partitions`)).items.map(({ offset }) => offset);
const commit = (group: string, offset: string, partition = 0) =>
  call("PUT", `${groupPathOf(group)}/offsets`, { offsets: [{ topic: "orders", partition, offset }] });

async function call(method: string, path: string, body?: unknown, user = "root"): Promise<string> {
  const answer = await broker.fetch(method, path, body, basicLogin(user));
  return answer.ok ? String(answer.status) : `${answer.status} ${((await answer.json()) as { code: string }).code}`;
}

check("the list has all four types, and is searched, filtered, sorted and paged", async () => {
  expect((await get<GroupList>("/groups")).items).toMatchObject([
    { group: "billing", type: "classic", state: "Empty", members: 0, lag: "909", topics: ["orders", "secret"] },
    { group: "counter", type: "streams", members: 1, lag: null, topics: ["orders"] },
    { group: "live", type: "consumer", members: 1, lag: "1" },
    { group: "workers", type: "share", members: 0, topics: ["jobs"] },
  ]);
  expect(await names("search=ILL")).toEqual(["billing"]);
  expect(await names("type=share")).toEqual(["workers"]);
  expect(await names("state=empty")).toEqual(["billing", "workers"]);
  expect(await names("topic=secret")).toEqual(["billing", "live"]);
  expect(await names("topic=orders&sort=lag")).toEqual(["live", "billing", "counter"]);
  expect(await get<GroupList>("/groups?sort=lag&order=desc&skip=1&limit=1")).toMatchObject({ items: [{ group: "live" }], total: 4 });
  expect((await get<GroupMemberList>("/groups/live/members")).items[0]?.assigned).toEqual([
    { name: "orders", partitions: [0, 1] },
    { name: "secret", partitions: [0] },
  ]);
  expect((await get<GroupMemberList>("/groups/counter/members")).items).toMatchObject([
    { member: "thread", tasks: { process: "process" } },
  ]);
});

check("a user sees only the groups and the topics that ACLs allow, also in sums and in the trend", async () => {
  expect(await get<GroupList>("/groups?sort=lag", "nobody")).toEqual({ items: [], total: 0, isComplete: true, allowed: { create: false } });
  for (const path of ["billing", "missing", "billing/partitions", "billing/history", "live/members", "workers/dead-letters"]) {
    expect(await call("GET", `/groups/${path}`, undefined, "nobody")).toBe("403 group-authorization-failed");
  }
  expect(await call("DELETE", "/groups/billing", undefined, "nobody")).toBe("403 group-authorization-failed");
  const grant = ["acl", "grant", "consumer", "--user", "olga", "--topic", "orders", "--group", "billing", "--group", "live"];
  await mustRunTool([weirExecutable, ...grant, "--bootstrap-server", broker.weir.bootstrap]);
  expect((await get<GroupDetail>("/groups/billing")).trend.at(-1)).toMatchObject({ lag: "909" });
  const paths = ["", "?topic=secret", "/billing", "/live", "/live/partitions", "/live/members"];
  const seen = await Promise.all(paths.map((path) => get(`/groups${path}`, "olga")));
  expect(seen.slice(0, 4)).toMatchObject([
    {
      total: 2,
      items: [
        { lag: "9", topicCount: 1 },
        { lag: "1", members: null },
      ],
    },
    { total: 0 },
    { lag: "9", allowed: { reset: true, copy: true, delete: false } },
    { type: "consumer", lag: "1", members: null },
  ]);
  expect((seen[2] as GroupDetail).trend.at(-1)?.lag).toBe("9");
  expect(JSON.stringify(seen)).not.toContain("secret");
  expect(await call("POST", "/groups/billing/reset", { to: { kind: "latest" }, topics: [{ name: "secret" }] }, "olga")).toBe(
    "403 topic-authorization-failed",
  );
});

check("a reset is a dry run by default, stays within the log, and is refused while the group has members", async () => {
  const reset = async (to: object, more: object = {}) =>
    (await broker.must<GroupResetPlan>("POST", "/groups/billing/reset", { to, ...more })).partitions.map(
      (each) => `${each.from}>${each.to}`,
    );
  expect(await reset({ kind: "earliest" })).toEqual(["3>0", "8>0", "100>0"]);
  expect(await reset({ kind: "latest" })).toEqual(["3>10", "8>10", "100>1000"]);
  expect(await reset({ kind: "time", timeMs: 0 })).toEqual(["3>0", "8>0", "100>0"]);
  expect(await reset({ kind: "time", timeMs: 8e15 })).toEqual(["3>10", "8>10", "100>1000"]);
  expect(await reset({ kind: "offset", offset: "50" })).toEqual(["3>10", "8>10", "100>50"]);
  expect(await reset({ kind: "shift", by: "-5" })).toEqual(["3>0", "8>3", "100>95"]);
  expect(await reset({ kind: "shift", by: "1" }, { dryRun: false, topics: [{ name: "orders", partitions: [1] }] })).toEqual(["8>9"]);
  expect(await offsetsOf("billing")).toEqual(["3", "9", "100"]);
  expect(await call("POST", "/groups/live/reset", { to: { kind: "latest" } })).toBe("409 non-empty-group");
  expect([await commit("live", "0"), await call("DELETE", "/groups/live")]).toEqual(["409 non-empty-group", "409 non-empty-group"]);
  expect([await commit("billing", "0", 2), await commit("billing", "9223372036854775808")]).toEqual([
    "404 unknown-topic-or-partition",
    "400 invalid-request",
  ]);
});

check("offsets are created, copied and deleted after a dry run, unless they have changed since", async () => {
  const creation = { group: "fresh", to: { kind: "offset", offset: "4" }, topics: [{ name: "orders" }] };
  expect([await call("POST", "/groups", creation), await call("GET", "/groups/fresh")]).toEqual(["200", "404 group-id-not-found"]);
  await broker.must("POST", "/groups", { ...creation, dryRun: false });
  expect(await offsetsOf("fresh")).toEqual(["4", "4"]);
  expect(await call("POST", "/groups", creation)).toBe("409 group-already-exists");
  const copy = { target: "fresh", topics: [{ name: "orders" }], dryRun: false };
  expect(await call("POST", "/groups/billing/copy", copy)).toBe("409 offsets-exist");
  await broker.must("POST", "/groups/billing/copy", { ...copy, overwrite: true });
  const put = (offset: string, expected: string | null) =>
    call("PUT", "/groups/fresh/offsets", { offsets: [{ topic: "orders", partition: 0, offset, expected }] });
  expect([await put("1", null), await put("1", "3"), await put("1", "3")]).toEqual(["409 offsets-changed", "204", "204"]);
  const remove = (offset: string) =>
    call("POST", "/groups/fresh/delete-offsets", { topic: "orders", partitions: [0], expected: [{ partition: 0, offset }], dryRun: false });
  expect([await remove("3"), await remove("1"), await remove("1")]).toEqual(["409 offsets-changed", "200", "409 no-offsets"]);
  expect(await offsetsOf("fresh")).toEqual([(await offsetsOf("billing"))[1]!]);
  await broker.must("DELETE", "/groups/fresh");
});

check("a copy that is rejected for one topic names the offsets that it has changed", async () => {
  await broker.must("POST", "/access/acls", { resource: "GROUP", name: "half", principal: "User:olga", operation: "READ" });
  await broker.must("POST", "/access/acls", { resource: "TOPIC", name: "secret", principal: "User:olga", operation: "DESCRIBE" });
  const response = await broker.fetch("POST", "/groups/billing/copy", { target: "half", dryRun: false }, basicLogin("olga"));
  expect([response.status, await response.json()]).toMatchObject([
    403,
    { message: expect.stringContaining("only the offsets in orders:0-1 were changed"), remedy: expect.stringContaining("topic secret") },
  ]);
  await broker.must("DELETE", "/groups/half");
});

check("any group id and the largest offset survive", async () => {
  for (const group of ODD_GROUP_IDS) {
    expect([group, await commit(group, LARGEST)]).toEqual([group, "204"]);
    expect(await names("")).toContain(group);
    expect(await get<GroupDetail>(groupPathOf(group))).toMatchObject({ group, lag: "0" });
    expect(await offsetsOf(group)).toEqual([LARGEST]);
    expect(await call("GET", groupPathOf(group), undefined, "nobody")).toStartWith("403");
    expect([await call("DELETE", groupPathOf(group)), await call("GET", groupPathOf(group))]).toEqual(["204", "404 group-id-not-found"]);
  }
});

check("dead letters go back once and with their headers, also if requests are repeated or race", async () => {
  const path = "/groups/workers/dead-letters";
  const letter = (group: string, topic: string, offset: number) => ({
    value: `job-${offset}`,
    headers: {
      "__dlq.errors.group": group,
      "__dlq.errors.topic": topic,
      "__dlq.errors.partition": "0",
      "__dlq.errors.offset": String(offset),
    },
  });
  const more = [
    letter("other", "jobs", 5),
    letter("workers", "orders", 5),
    letter("workers", "jobs", LETTERS - 1),
    letter("workers", "jobs", 0),
  ];
  await produceBatch(kafka, "dlq.jobs", 0, encodeRecords(more));
  await deleteRecordsRaw(kafka, "jobs", 2);
  expect(await get<DeadLetters>(path)).toMatchObject({ topic: "dlq.jobs", waiting: String(LETTERS + 4), allowed: { sendBack: true } });
  const plan = await broker.must<LetterStep>("POST", `${path}/return`, { dryRun: true });
  expect(plan).toMatchObject({ sent: [{ topic: "jobs", letters: 498 }], skipped: { gone: 2 }, remaining: "124" });
  await produceBatch(kafka, "dlq.jobs", 0, encodeRecords([letter("workers", "jobs", 7)]));
  const step = { dryRun: false, until: plan.until };
  const raced = await Promise.all([1, 2, 3, 4].map(() => call("POST", `${path}/return`, step)));
  expect(raced.filter((answer) => answer !== "200" && answer !== "409 return-in-progress")).toEqual([]);
  for (let click = 0; click < 3; click++) await broker.must("POST", `${path}/return`, step);
  const fetched = (await kafka.request(fetchApi, fetchVersion, fetchRequest("jobs", 0, LETTERS))).responses[0]?.partitions[0]?.records;
  const returned = decodeRecords(fetched as Uint8Array, loadAddon()).records;
  const show = (bytes: Uint8Array | null | undefined) => Buffer.from(bytes ?? []).toString();
  const originals = Array.from({ length: LETTERS - 2 }, (_, index) => `job-${index + 2} ${index + 2}`);
  expect(returned.map(({ value, headers }) => `${show(value)} ${show(headers[0]?.value)}`)).toEqual([...originals, "job-0 "]);
  expect(await fetchAll(kafka, "orders", 0)).toHaveLength(10);
  expect((await get<DeadLetters>(path)).waiting).toBe("1");
  expect(await names("search=workers")).toEqual(["workers", "workers.dead-letters"]);
  const leave = await joinConsumerGroup(kafka, "workers.dead-letters.lock", []);
  expect(await call("POST", `${path}/return`, step)).toBe("409 return-in-progress");
  await leave();
  expect(await call("POST", "/groups/billing/dead-letters/return", { dryRun: true })).toBe("409 no-dead-letter-topic");
});

check("offsets and lag equal those of weir group describe", async () => {
  const start = (offset: string) => call("PUT", "/groups/workers/offsets", { offsets: [{ topic: "jobs", partition: 0, offset }] });
  expect(await start(LARGEST)).toBe("400 invalid-offset");
  expect(await start("600")).toBe("204");
  for (const group of ["billing", "live", "workers"]) {
    const printed = await mustRunTool([
      weirExecutable,
      "group",
      "describe",
      group,
      "--output",
      "json",
      "--bootstrap-server",
      broker.weir.bootstrap,
    ]);
    const rows: Record<string, unknown>[] = JSON.parse(printed).partitions;
    const { items } = await get<GroupPartitionList>(`/groups/${group}/partitions`);
    expect(items.map((row) => [row.topic, row.partition, row.offset, row.end, row.lag].join())).toEqual(
      rows.map((row) => [row.topic, row.partition, row.committed ?? row.start, row.end, row.lag].join()),
    );
    const lag = String(rows.reduce((sum, row) => sum + Number(row.lag), 0));
    expect([(await get<GroupDetail>(`/groups/${group}`)).lag, (await get<GroupList>(`/groups?search=${group}`)).items[0]?.lag]).toEqual([
      lag,
      lag,
    ]);
  }
  expect((await get<GroupDetail>("/groups/workers")).lag).toBe(String(2 * LETTERS - 1 - 600));
});

check("a step sends nothing that it cannot record, keeps its progress after a refusal, and honours a quota", async () => {
  const path = "/groups/workers/dead-letters";
  const verb = (...words: string[]) => mustRunTool([weirExecutable, ...words, "--bootstrap-server", broker.weir.bootstrap]);
  const countJobs = async () => Number((await listOffset(kafka, "jobs", 0, -1n)).offset);
  const headers = (group: string, offset: number) => ({
    "__dlq.errors.group": group,
    "__dlq.errors.topic": "jobs",
    "__dlq.errors.partition": "0",
    "__dlq.errors.offset": String(offset),
  });
  // After the letter that still waits. A foreign letter ends a batch.
  const records = [
    { value: "foreign", headers: headers("other", 0) },
    { value: "x".repeat(200_000), headers: headers("workers", 0) },
    { value: "foreign", headers: headers("other", 0) },
    { value: "last", headers: headers("workers", 1) },
  ];
  await produceBatch(kafka, "dlq.jobs", 0, encodeRecords(records));
  const before = await countJobs();
  const step = { dryRun: false, until: (await broker.must<LetterStep>("POST", `${path}/return`, { dryRun: true })).until };
  const send = async (user = "root") => [await call("POST", `${path}/return`, step, user), (await countJobs()) - before];
  const allow = (operation: number, resourceType: number, resourceName: string) =>
    newAclCreation({ operation, resourceType, resourceName, resourcePatternType: 3, permissionType: 3, principal: "User:olga", host: "*" });
  const creations = [
    allow(Operation.ALL, AclResource.TOPIC, "*"),
    allow(Operation.ALL, AclResource.GROUP, "workers"),
    allow(Operation.ALL, AclResource.GROUP, "workers.dead-letters.lock"),
    allow(Operation.DESCRIBE, AclResource.GROUP, "workers.dead-letters"),
  ];
  await kafka.request(createAclsApi, 3, { creations });
  expect(await call("POST", `${path}/return`, { dryRun: true }, "olga")).toBe("200");
  expect(await send("olga")).toEqual(["403 group-authorization-failed", 0]);
  expect((await get<DeadLetters>(path, "olga")).allowed).toEqual({ read: true, sendBack: false });
  await verb("config", "set", "topic", "jobs", "max.message.bytes=1000");
  expect([await send(), await send()]).toEqual([
    ["413 message-too-large", 1],
    ["413 message-too-large", 1],
  ]);
  await verb("config", "set", "topic", "jobs", "max.message.bytes=1000000");
  const entity = [{ entityType: "user", entityName: "root" }];
  await kafka.request(alterClientQuotasApi, 1, {
    entries: [{ entity, ops: [{ key: "producer_byte_rate", value: 100, remove: false }] }],
    validateOnly: false,
  });
  expect([await send(), await send()]).toEqual([
    ["200", 2],
    ["429 quota-exceeded", 2],
  ]);
});
