/** The API for topics on two brokers with logins and ACLs, compared with what the command line says. */
import { afterAll, beforeAll, expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import type {
  DeletedTopicList,
  PartitionList,
  TopicDetail,
  TopicList,
  TopicPrice,
  TopicSettings,
} from "../../../../src/console/api/topics/topic-schemas.ts";
import { getFreePortRun } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const USERS = ["root", "shop", "nobody"] as const;
type User = (typeof USERS)[number];
const MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule";
const LONG_MAX = "9223372036854775807";

const folder = new TemporaryFolder("console-topics");
const brokers: WeirProcess[] = [];
const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);

beforeAll(async () => {
  if (!hasWeir) return;
  const args = USERS.flatMap((user) => {
    writeFileSync(join(folder.path, user), `${user}-password`, { mode: 0o600 });
    return ["--add-scram", `SCRAM-SHA-256=[name=${user},password-file=${user}]`];
  });
  for (const nodeId of [1, 2]) {
    const kafkaPort = getFreePortRun(1);
    const settings = {
      "node.id": `${nodeId}`,
      "cluster.brokers": "many",
      wal: `file:${join(folder.path, `wal-${nodeId}`)}?size=64MiB`,
      listeners: `SASL_PLAINTEXT://127.0.0.1:${kafkaPort}`,
      "sasl.enabled.mechanisms": "PLAIN",
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": "User:root",
      "audit.log": `audit-${nodeId}.log`,
      "log.retention.hours": "48",
    };
    brokers.push(await WeirProcess.start({ folder: folder.path, kafkaPort, settings, args }));
  }
  const login = `sasl.jaas.config=${MODULE} required username="root" password="root-password";`;
  const lines = [`bootstrap.servers=${brokers[0]!.bootstrap}`, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", login];
  writeFileSync(join(folder.path, "root.properties"), lines.join("\n"));
  await run("acl add --allow-principal User:shop --operation All --topic shop- --resource-pattern-type prefixed");
}, 300_000);

afterAll(async () => {
  for (const broker of brokers) await broker.kill();
  folder[Symbol.dispose]();
});

const run = (command: string) =>
  mustRunTool([weirExecutable, ...command.split(" "), "--command-config", join(folder.path, "root.properties")]);
const weir = async (command: string) => JSON.parse(await run(`${command} --output json`));

/** Broker 2 is not the controller, so changes go through another broker than the one that answers. */
async function call(request: string, body?: unknown, user: User = "root") {
  const [method = "", path] = request.split(" ");
  const answer = await fetch(`http://127.0.0.1:${brokers[1]!.httpPort}/api/v1${path}`, {
    method,
    headers: {
      authorization: `Basic ${btoa(`${user}:${user}-password`)}`,
      ...(body !== undefined && { "content-type": "application/json" }),
    },
    ...(body !== undefined && { body: JSON.stringify(body) }),
  });
  const text = await answer.text();
  return { status: answer.status, headers: answer.headers, body: text === "" ? undefined : JSON.parse(text) };
}

async function must<Answer>(request: string, body?: unknown, user?: User): Promise<Answer> {
  const answer = await call(request, body, user);
  expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
  return answer.body;
}

const kafka = (user: User = "root") =>
  new Kafka({
    brokers: [brokers[0]!.bootstrap],
    logLevel: logLevel.NOTHING,
    sasl: { mechanism: "plain", username: user, password: `${user}-password` },
  });

/** One batch for each time. */
async function produce(topic: string, partition: number, timesMs: readonly number[]): Promise<void> {
  const producer = kafka().producer();
  await producer.connect();
  for (const time of timesMs) await producer.send({ topic, messages: [{ partition, value: "x".repeat(100), timestamp: `${time}` }] });
  await producer.disconnect();
}

const names = async (query: string, user?: User) =>
  (await must<TopicList>(`GET /topics?${query}`, undefined, user)).items.map(({ name }) => name);
const setting = async (topic: string, name: string) =>
  (await must<TopicSettings>(`GET /topics/${topic}/settings`)).items.find((each) => each.name === name);
const NOW_MS = Date.now();

check("partitions, owners and offsets are those of weir topic describe, also after growth and deletion of records", async () => {
  expect(await must("POST /topics", { name: "orders", partitions: 3 })).toMatchObject({ name: "orders", partitions: 3, warning: null });
  await must("POST /topics/orders/partitions", { total: 4 });
  await produce("orders", 1, [NOW_MS - 3000, NOW_MS - 2000, NOW_MS - 1000]);
  await produce("orders", 2, [NOW_MS - 3000]);
  expect(await must<object>("POST /topics/orders/partitions/2/delete-records", { before: "1" })).toEqual({
    startOffset: "1",
    deleted: "1",
  });
  const { items } = await must<PartitionList>("GET /topics/orders/partitions");
  const [described] = await weir("topic describe orders");
  expect(items).toEqual(
    described.partitions.map((each: Record<string, number>) => ({
      partition: each.partition,
      owner: each.leaderId,
      leaderEpoch: each.leaderEpoch,
      startOffset: `${each.startOffset}`,
      endOffset: `${each.endOffset}`,
    })),
  );
  expect(items.map(({ startOffset, endOffset }) => `${startOffset}-${endOffset}`)).toEqual(["0-0", "0-3", "1-1", "0-0"]);
  expect(new Set(items.map(({ owner }) => owner))).toEqual(new Set([1, 2]));
  expect(await must<object>("GET /topics/orders/partitions?skip=1&limit=2")).toEqual({ items: items.slice(1, 3), total: 4 });
  expect(await must("GET /topics/orders")).toMatchObject({ id: described.topicId, partitions: 4, missing: [] });
});

check("a fork ends now or at a time, and has a price like every topic", async () => {
  expect(await must("POST /topics/orders/forks", { name: "orders-now" })).toMatchObject({ forkedAt: ["0", "3", "1", "0"] });
  await must("POST /topics/orders/forks", { name: "orders-then", atMs: NOW_MS - 1500 });
  expect((await must<PartitionList>("GET /topics/orders-then/partitions")).items[1]).toMatchObject({ endOffset: "2" });
  const price = await must<TopicPrice>("GET /topics/orders/price");
  expect(price.dollarsPerMonth).toBeGreaterThan(0);
  expect((await weir("cluster cost")).topics).toContainEqual(expect.objectContaining({ name: "orders", objectBytes: price.objectBytes }));
});

check("the list is searched, sorted and paged, and has internal topics only on request", async () => {
  await must("POST /topics", { name: "Audit", partitions: 7 });
  await must("POST /topics", { name: "__consumer_offsets", partitions: 1 });
  expect(await names("")).toEqual(["Audit", "orders", "orders-now", "orders-then"]);
  expect(await names("internal=true&search=_")).toEqual(["__consumer_offsets"]);
  expect(await names("search=aUD")).toEqual(["Audit"]);
  expect(await names("sort=partitions")).toEqual(["orders", "orders-now", "orders-then", "Audit"]);
  expect((await names("sort=storedBytes&order=desc")).slice(2)).toEqual(["orders-then", "Audit"]);
  expect(await must("GET /topics?order=desc&skip=1&limit=1")).toMatchObject({ items: [{ name: "orders-now" }], total: 4 });
});

check("settings are those of weir config describe, unrounded, and a reset gives the default", async () => {
  await must("PATCH /topics/orders/settings", { settings: { "retention.ms": LONG_MAX } });
  expect(await setting("orders", "retention.ms")).toMatchObject({ value: LONG_MAX, source: "topic", default: "172800000" });
  const { items } = await must<TopicSettings>("GET /topics/orders/settings");
  const essence = ({ name, value, source }: Record<string, unknown>) => ({ name, value, source });
  expect(items.map(essence)).toEqual((await weir("config describe topic orders --all")).configs.map(essence));
  expect(items.filter(({ documentation }) => /<\/?[a-z]/.test(documentation))).toEqual([]);
  await must("PATCH /topics/orders/settings", { settings: { "retention.ms": null } });
  expect(await setting("orders", "retention.ms")).toMatchObject({ value: "172800000", default: "172800000" });
  expect(await must("PATCH /topics/Audit/settings", { settings: { "weir.zone": "<b>" } })).toMatchObject({
    warning: expect.stringContaining("no running broker"),
  });
});

check("an error names the field at fault", async () => {
  const cases: [string, unknown, number, string][] = [
    ["POST /topics", { name: "orders" }, 409, "name"],
    ["POST /topics", { name: "a b" }, 400, "name"],
    ["POST /topics", { name: ".." }, 400, "name"],
    ["POST /topics", { name: "a", partitions: 10_001 }, 400, "partitions"],
    ["POST /topics", { name: "a", settings: { "retention.ms": "1ms", "segment.ms": "retention.ms" } }, 400, "settings.segment.ms"],
    ["POST /topics", { name: "a", settings: { "retention.ms": "1ms", retention: "1" } }, 400, "settings.retention"],
    ["POST /topics", { name: "a", settings: { "retention.ms": "30" } }, 400, "settings.retention.ms"],
    ["PATCH /topics/orders/settings", { settings: { "retention.ms": "604800" } }, 400, "settings.retention.ms"],
    ["POST /topics/orders/forks", { name: "Audit" }, 409, "name"],
    ["POST /topics/orders/partitions", { total: 2 }, 400, "total"],
    ["POST /topics/orders/partitions/1/delete-records", { before: "4" }, 400, "before"],
    ["POST /topics/orders/partitions/1/delete-records", { before: "-1" }, 400, "before"],
    ["PATCH /topics/orders/settings", { settings: { "retention.ms": "9223372036854775808" } }, 400, "settings.retention.ms"],
    ["PATCH /topics/orders/settings", { settings: { "cleanup.policy": "€".repeat(8000) } }, 400, "settings.cleanup.policy"],
  ];
  for (const [request, body, status, field] of cases) expect(await call(request, body), request).toMatchObject({ status, body: { field } });
  expect((await call("POST /topics/orders/partitions/4/delete-records", { before: "0" })).status).toBe(404);
  expect((await call("GET /topics/absent")).status).toBe(404);
});

check("a user sees only the own topics, and cannot tell a hidden topic from a missing one", async () => {
  await must("POST /topics", { name: "shop-carts" }, "shop");
  for (const query of ["internal=true", "sort=storedBytes"]) {
    expect(await must<object>(`GET /topics?${query}`, undefined, "nobody")).toEqual({ items: [], total: 0, missing: [] });
    expect(await must(`GET /topics?${query}`, undefined, "shop")).toMatchObject({ items: [{ name: "shop-carts" }], total: 1 });
  }
  expect((await must<TopicDetail>("GET /topics/shop-carts", undefined, "shop")).allowed).toMatchObject({ delete: true, price: false });
  expect((await call("GET /topics/shop-carts/price", undefined, "shop")).status).toBe(403);
  const requests: [string, unknown?][] = [
    ["GET /topics/NAME"],
    ["GET /topics/NAME/partitions"],
    ["GET /topics/NAME/settings"],
    ["GET /topics/NAME/price"],
    ["PATCH /topics/NAME/settings", { settings: { "retention.ms": "1ms" } }],
    ["POST /topics/NAME/partitions", { total: 9 }],
    ["POST /topics/NAME/partitions/99/delete-records", { before: "1" }],
    ["POST /topics/NAME/forks", { name: "shop-loot" }],
    ["DELETE /topics/NAME"],
  ];
  const askAbout = (name: string) =>
    Promise.all(
      requests.map(async ([request, body]) => {
        const answer = await call(request.replace("NAME", name), body, "shop");
        return { request, status: answer.status, text: JSON.stringify(answer.body).replaceAll(name, "NAME") };
      }),
    );
  const [hidden, missing] = await Promise.all([askAbout("orders"), askAbout("absent")]);
  expect(hidden.filter(({ status }) => status !== 403)).toEqual([]);
  expect(hidden).toEqual(missing);
});

check("each change is in the audit log under the user's name", async () => {
  await must("PATCH /topics/shop-carts/settings", { settings: { "retention.ms": "60000" } }, "shop");
  await must("POST /topics/shop-carts/partitions", { total: 2 }, "shop");
  await must("POST /topics/shop-carts/partitions/0/delete-records", { before: "0" }, "shop");
  await must("POST /topics/shop-carts/forks", { name: "shop-copy" }, "shop");
  await must("DELETE /topics/shop-carts", undefined, "shop");
  expect(await names("", "shop")).toEqual(["shop-copy"]);
  const readDeeds = () =>
    [1, 2]
      .flatMap((nodeId) => readFileSync(join(folder.path, `audit-${nodeId}.log`), "utf8").split("\n"))
      .flatMap((line) => /User:shop\W+ did (\w+: [\w-]+)/.exec(line)?.[1] ?? []);
  while (readDeeds().length < 6) await Bun.sleep(10);
  expect(readDeeds().sort()).toEqual([
    "CreatePartitions: shop-carts",
    "CreateTopics: shop-carts",
    "CreateTopics: shop-copy",
    "DeleteRecords: shop-carts-0",
    "DeleteTopics: shop-carts",
    "IncrementalAlterConfigs: shop-carts",
  ]);
});

check("a topic that a client deletes right after a write comes back from both owners, with the offsets of its group", async () => {
  const admin = kafka().admin();
  await admin.connect();
  await run("topic create mistake --partitions 2 --config retention.ms=7d");
  const owners = (await must<PartitionList>("GET /topics/mistake/partitions")).items.map(({ owner }) => owner);
  expect(owners.sort()).toEqual([1, 2]);
  await must("PUT /groups/readers/offsets", { offsets: [{ topic: "mistake", partition: 0, offset: "0" }] });
  await Promise.all([0, 1].map((partition) => produce("mistake", partition, [NOW_MS, NOW_MS])));
  await admin.deleteTopics({ topics: ["mistake"] });
  const [deleted] = await weir("topic list --deleted");
  expect(deleted).toMatchObject({ name: "mistake", partitions: 2, cause: "deletion" });
  const undeleted = await weir("topic undelete mistake");
  expect(undeleted).toMatchObject({ topic: "mistake", sourceId: deleted.topicId });
  expect(undeleted.topicId).not.toBe(deleted.topicId);
  expect((await run("consume mistake --from beginning --until-end")).trim().split("\n")).toEqual(Array(4).fill("x".repeat(100)));
  expect(await setting("mistake", "retention.ms")).toMatchObject({ value: "604800000", source: "topic" });
  const [committed] = await admin.fetchOffsets({ groupId: "readers", topics: ["mistake"] });
  expect(committed!.partitions.map(({ offset }) => offset)).toEqual(["0", "-1"]);
  await admin.disconnect();
});

check("only those who may read a deleted topic's name can see and undelete it, and a purge needs the permission to delete", async () => {
  const listDeleted = async (user?: User) => (await must<DeletedTopicList>("GET /deleted-topics", undefined, user)).items;
  expect((await call("DELETE /topics/mistake")).headers.get("weir-undelete-ms")).toBe("86400000");
  const [secret] = await listDeleted();
  const [own, ...others] = await listDeleted("shop");
  expect([secret!.name, own!.name, others]).toEqual(["mistake", "shop-carts", []]);
  const admin = kafka("shop").admin();
  await admin.connect();
  const topics = [{ topic: "shop-loot", configEntries: [{ name: "weir.undelete.source", value: "mistake" }] }];
  await expect(admin.createTopics({ topics })).rejects.toMatchObject({ errors: [{ type: "TOPIC_AUTHORIZATION_FAILED" }] });
  await admin.disconnect();
  expect((await call(`POST /deleted-topics/shop-carts/${own!.id}/undelete`, { name: "foreign" }, "shop")).status).toBe(403);
  await run("acl add --allow-principal User:shop --operation Describe --topic mistake");
  while ((await listDeleted("shop")).length < 2) await Bun.sleep(10);
  expect((await call(`DELETE /deleted-topics/mistake/${secret!.id}`, undefined, "shop")).status).toBe(403);
  expect((await call("DELETE /topics/mistake?purge=true", undefined, "shop")).status).toBe(403);
  await must(`POST /deleted-topics/shop-carts/${own!.id}/undelete`, { name: "shop-back" }, "shop");
  await must("DELETE /topics/shop-back?purge=true", undefined, "shop");
  expect(await run(`topic delete mistake --purge --id ${secret!.id}`)).toBe("purged topic mistake\n");
  expect((await listDeleted()).filter(({ name }) => /^(shop-|mistake)/.test(name))).toEqual([]);
  const readAudit = () => [1, 2].map((nodeId) => readFileSync(join(folder.path, `audit-${nodeId}.log`), "utf8")).join("");
  while (!["shop-back (undelete shop-carts)", "shop-back (purge)"].every((deed) => readAudit().includes(deed))) await Bun.sleep(10);
});

check("a user above the quota for partitions is told when to come back", async () => {
  await must("PUT /access/quotas", { entity: { user: "shop" }, values: { controller_mutation_rate: 0.01 } });
  let answer = await call("POST /topics", { name: "shop-0", partitions: 5 }, "shop");
  // The controller may learn of the quota a moment later.
  for (let index = 1; answer.status === 201 && index < 50; index++) {
    answer = await call("POST /topics", { name: `shop-${index}`, partitions: 5 }, "shop");
  }
  expect(answer).toMatchObject({ status: 429, body: { code: "throttling-quota-exceeded" } });
  expect(Number(answer.headers.get("retry-after"))).toBeGreaterThan(1);
});

const attempt = (command: string) =>
  runTool([weirExecutable, ...command.split(" "), "--command-config", join(folder.path, "root.properties")]);

check("a key is deleted in each partition that has it, and a compacted topic is emptied up to an open transaction", async () => {
  const topic = "accounts";
  await must("POST /topics", { name: topic, partitions: 4, settings: { "cleanup.policy": "compact" } });
  const [producer, transactional] = [
    kafka().producer(),
    kafka().producer({ transactionalId: "accounts", retry: { initialRetryTime: 30, retries: 20 } }),
  ];
  await Promise.all([producer.connect(), transactional.connect()]);
  const number = Buffer.from([0, 0, 0, 42]);
  const send = (partition: number, key: string | Buffer, value: string | null) =>
    producer.send({ topic, messages: [{ partition, key, value }] });
  await Promise.all([send(0, "a", "1"), send(1, "a", "1").then(() => send(1, "a", null)), send(2, "a", "1"), send(3, number, "1")]);
  // Neither its tombstone nor its value is decided.
  const open = await transactional.transaction();
  await open.send({
    topic,
    messages: [
      { partition: 2, key: "a", value: null },
      { partition: 3, key: "a", value: "2" },
    ],
  });

  const tombstones = [0, 2, 3].map((partition) => ({ partition, keyBase64: btoa("a") }));
  const [dryRun, asText, uncompacted, listed] = await Promise.all([
    weir("topic delete-key accounts a --dry-run"),
    attempt("topic delete-key accounts 42"),
    attempt("topic delete-key orders a"),
    weir("topic list"),
  ]);
  expect(dryRun).toEqual({ topic, tombstones, dryRun: true });
  expect(asText).toMatchObject({ exitCode: 1, stderr: expect.stringContaining("add --key-decoder int32") });
  expect(uncompacted).toMatchObject({ exitCode: 2, stderr: expect.stringContaining("a tombstone removes nothing") });
  expect(listed).toContainEqual(expect.objectContaining({ name: topic, records: 7, cleanupPolicy: "compact" }));
  expect(listed).toContainEqual(expect.objectContaining({ name: "orders", records: 3, cleanupPolicy: "delete" }));
  expect((await must<TopicList>("GET /topics?sort=records&order=desc")).items[0]).toMatchObject({ name: topic, records: "7" });

  expect(await weir("topic delete-key accounts a")).toEqual({ topic, tombstones, dryRun: false });
  expect(await run("topic delete-key accounts 42 --key-decoder int32")).toBe("wrote a tombstone to partition 3 of topic accounts\n");
  const lines = (await run("consume accounts --from beginning --until-end --isolation read_uncommitted --format json")).trim().split("\n");
  const deletions = lines.map((line) => JSON.parse(line)).filter(({ value }) => value === null);
  expect(deletions.map(({ partition, offset }) => `${partition}:${offset}`).sort()).toEqual(["0:1", "1:1", "2:1", "2:2", "3:2", "3:3"]);

  expect((await call("POST /topics/accounts/partitions/0/delete-records", { before: "1" })).body.code).toBe("policy-violation");
  expect(await must<object>("POST /topics/accounts/empty", { dryRun: true })).toEqual({ deleted: "6", kept: "5" });
  expect(await attempt("topic empty accounts")).toMatchObject({
    exitCode: 1,
    stdout: "deleted 6 records of topic accounts\n",
    stderr: expect.stringContaining("keeps 5 more, from an open transaction on"),
  });
  await open.commit();
  while ((await must<{ kept: string }>("POST /topics/accounts/empty", {})).kept !== "0") await Bun.sleep(10);
  const { items } = await must<PartitionList>("GET /topics/accounts/partitions");
  expect(items.map(({ startOffset, endOffset }) => `${startOffset}-${endOffset}`)).toEqual(["2-2", "2-2", "4-4", "5-5"]);
  await Promise.all([producer.disconnect(), transactional.disconnect()]);
});

check("emptying needs DELETE and spares internal topics and schemas, and the policy needs DESCRIBE_CONFIGS", async () => {
  await run("acl add --allow-principal User:nobody --operation Read --topic orders");
  while ((await names("", "nobody")).length === 0) await Bun.sleep(10);
  expect(await must("GET /topics/orders", undefined, "nobody")).toMatchObject({
    records: "3",
    cleanupPolicy: null,
    allowed: { empty: false },
  });
  expect((await call("POST /topics/orders/empty", {}, "nobody")).status).toBe(403);
  expect((await call("POST /topics/__consumer_offsets/empty", {})).body.message).toContain("is internal");
  const registered = await fetch(`http://127.0.0.1:${brokers[1]!.httpPort}/registry/subjects/orders-value/versions`, {
    method: "POST",
    headers: { authorization: `Basic ${btoa("root:root-password")}` },
    body: JSON.stringify({ schema: '"string"' }),
  });
  expect(registered.status).toBe(200);
  expect((await call("POST /topics/_schemas/empty", {})).body.code).toBe("policy-violation");
  expect(await attempt("topic empty _schemas --dry-run")).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining("(policy-violation)"),
  });
  expect(
    await attempt('topic delete-key _schemas {"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1} --dry-run'),
  ).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining("(policy-violation)"),
  });
  expect((await must<TopicDetail>("GET /topics/_schemas")).allowed).toMatchObject({ empty: false, delete: false, write: false });
});

check("a tombstone keeps the header with its key's schema id, and a key that cannot be decoded ends the search", async () => {
  await must("POST /topics", { name: "typed", partitions: 1, settings: { "cleanup.policy": "compact" } });
  const producer = kafka().producer();
  await producer.connect();
  // The test above has registered the schema "string" with the id 1.
  const [key, id] = [Buffer.from("\x02a"), Buffer.from([0, 0, 0, 0, 1])];
  await producer.send({ topic: "typed", messages: [{ key, value: "1", headers: { __key_schema_id: id, other: "x" } }] });
  await run("topic delete-key typed a --key-decoder schema");
  const tombstone = JSON.parse(await run("consume typed --from 1 --until-end --format json"));
  expect(tombstone).toMatchObject({ key: "\x02a", value: null, headers: [{ key: "__key_schema_id", value: id.toString() }] });
  await producer.send({ topic: "typed", messages: [{ key: Buffer.from("\0\0\0\0\x09\x02a"), value: "1" }] });
  await producer.disconnect();
  expect(await attempt("topic delete-key typed a --key-decoder schema")).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining("offset 2 cannot be decoded"),
  });
});
