/** Real clients with one role each: `weir acl grant` gives them what they need, and no more. */
import { afterAll, beforeAll, expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, type Consumer, Kafka, logLevel, ResourcePatternTypes } from "kafkajs";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { getFreePorts } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const USERS = ["root", "shop", "billing", "vera", "olga"] as const;
type User = (typeof USERS)[number];

let folder: TemporaryFolder;
let weir: WeirProcess;
let broker = "";

beforeAll(async () => {
  if (!hasWeir) return;
  folder = new TemporaryFolder("roles");
  const [port = 0] = getFreePorts(1);
  broker = `127.0.0.1:${port}`;
  const module = "org.apache.kafka.common.security.plain.PlainLoginModule";
  weir = await WeirProcess.start({
    folder: folder.path,
    settings: {
      listeners: `SASL_PLAINTEXT://${broker}`,
      "sasl.enabled.mechanisms": "PLAIN",
      "listener.name.sasl_plaintext.plain.sasl.jaas.config": `${module} required ${USERS.map((user) => `user_${user}="${user}-pw"`).join(" ")};`,
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": "User:root",
      "audit.log": "audit.log",
    },
  });
  for (const user of USERS) {
    const login = `${module} required username="${user}" password="${user}-pw";`;
    const lines = [`bootstrap.servers=${broker}`, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", `sasl.jaas.config=${login}`];
    writeFileSync(join(folder.path, `${user}.properties`), lines.join("\n"));
  }
}, 300_000);

afterAll(async () => {
  await weir?.kill();
  folder?.[Symbol.dispose]();
});

const acl = (...args: string[]): Promise<string> =>
  mustRunTool([weirExecutable, "acl", ...args, "--command-config", join(folder.path, "root.properties")]);

const as = (user: User): Kafka =>
  new Kafka({
    brokers: [broker],
    logLevel: logLevel.NOTHING,
    retry: { retries: 2, initialRetryTime: 50 },
    sasl: { mechanism: "plain", username: user, password: `${user}-pw` },
  });

async function produce(user: User, topic: string, transactionalId?: string): Promise<void> {
  const producer = as(user).producer({ idempotent: true, maxInFlightRequests: 1, ...(transactionalId && { transactionalId }) });
  const record = { topic, messages: [{ value: "x" }] };
  await producer.connect();
  try {
    if (transactionalId === undefined) await producer.send(record);
    else {
      const transaction = await producer.transaction();
      await transaction.send(record);
      await transaction.commit();
    }
  } finally {
    await producer.disconnect();
  }
}

/** The first record, read and committed as a member of a group. */
async function consume(user: User, topic: string, groupId: string): Promise<string> {
  const consumer: Consumer = as(user).consumer({ groupId });
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  consumer.on("consumer.crash", ({ payload }) => reject(payload.error));
  await consumer.connect();
  try {
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) });
    return await promise;
  } finally {
    await consumer.disconnect();
  }
}

/** KafkaJS hides the refusal of a coordinator behind the last one. */
const NOT_AUTHORIZED = /not authorized|authorization failed|failed to find group coordinator/i;

testIf(hasWeir, weirMissing)(
  "producer, consumer, viewer and operator do their work and no other",
  async () => {
    expect(await acl("grant", "producer", "--user", "shop", "--topic-prefix", "orders", "--transactional-id", "shop-1")).toContain(
      "added: ALLOW User:shop from *: WRITE on TOPIC orders...",
    );
    await acl("grant", "consumer", "--user", "billing", "--topic", "orders", "--group", "billing");
    await acl("grant", "viewer", "--user", "vera");
    await acl("grant", "operator", "--user", "olga");
    expect(
      (await acl("roles"))
        .trimEnd()
        .split(/\s*\n/)
        .map((line) => line.split(/\s{2,}/)),
    ).toEqual([
      ["PRINCIPAL", "ROLE", "TOPICS", "GROUPS", "TRANSACTIONAL IDS"],
      ["User:billing", "consumer", "orders", "billing", "-"],
      ["User:olga", "operator", "*", "*", "*"],
      ["User:shop", "producer", "orders*", "-", "shop-1"],
      ["User:vera", "viewer", "*", "*", "*"],
    ]);

    // The first request creates the topic.
    await produce("shop", "orders");
    await produce("shop", "orders", "shop-1");
    await expect(produce("shop", "orders", "other")).rejects.toThrow(NOT_AUTHORIZED);
    await expect(produce("shop", "salaries")).rejects.toThrow(NOT_AUTHORIZED);
    await expect(consume("shop", "orders", "billing")).rejects.toThrow(NOT_AUTHORIZED);

    expect(await consume("billing", "orders", "billing")).toBe("x");
    await expect(consume("billing", "orders", "other")).rejects.toThrow(NOT_AUTHORIZED);
    await expect(produce("billing", "orders")).rejects.toThrow(NOT_AUTHORIZED);

    const viewer = as("vera").admin();
    await viewer.connect();
    expect(await viewer.listTopics()).toContain("orders");
    expect((await viewer.fetchTopicOffsets("orders")).length).toBeGreaterThan(0);
    expect((await viewer.describeGroups(["billing"])).groups[0]?.groupId).toBe("billing");
    await expect(viewer.createTopics({ topics: [{ topic: "by-vera" }] })).rejects.toThrow();
    await viewer.disconnect();
    await expect(consume("vera", "orders", "billing")).rejects.toThrow(NOT_AUTHORIZED);

    const operator = as("olga").admin();
    await operator.connect();
    await operator.createTopics({ topics: [{ topic: "by-olga" }] });
    await operator.createPartitions({ topicPartitions: [{ topic: "by-olga", count: 3 }] });
    const configEntries = [{ name: "retention.ms", value: "60000" }];
    await operator.alterConfigs({ validateOnly: false, resources: [{ type: 2, name: "by-olga", configEntries }] });
    await operator.deleteTopics({ topics: ["by-olga"] });
    await operator.resetOffsets({ groupId: "billing", topic: "orders", earliest: true });
    await operator.deleteGroups(["billing"]);
    const permissions = { resourceType: AclResourceTypes.TOPIC, resourceName: "*", resourcePatternType: ResourcePatternTypes.LITERAL };
    const self = { principal: "User:olga", host: "*", operation: AclOperationTypes.ALL, permissionType: AclPermissionTypes.ALLOW };
    await expect(operator.createAcls({ acl: [{ ...permissions, ...self }] })).rejects.toThrow(NOT_AUTHORIZED);
    await operator.disconnect();
    await expect(produce("olga", "orders")).rejects.toThrow(NOT_AUTHORIZED);

    await acl("revoke", "consumer", "--user", "billing");
    await expect(consume("billing", "orders", "billing")).rejects.toThrow(NOT_AUTHORIZED);
    expect(await acl("revoke", "consumer", "--user", "billing")).toBe("User:billing does not have the role consumer\n");

    const audit = readFileSync(join(folder.path, "audit.log"), "utf8");
    expect(audit).toMatch(
      / admin\.action "User:root" did CreateAcls: ALLOW User:shop WRITE on TOPIC orders, .*host=127\.0\.0\.1 .*result=NONE/,
    );
    expect(audit).toMatch(/ admin\.action "User:olga" did DeleteTopics: by-olga /);
    expect(audit).toMatch(/ acl\.refused "User:vera" was denied READ on GROUP "billing" .*api=/);
    expect(audit).not.toContain("-pw");
    expect(weir.log()).not.toMatch(/acl\.refused|admin\.action/);
  },
  300_000,
);

testIf(hasWeir, weirMissing)(
  "a consumer works off a queue, a viewer sees its lag, and an operator sets it up, resets it and deletes it",
  async () => {
    const run = (user: User, line: string, stdin = "") =>
      runTool([weirExecutable, ...line.split(" "), "--command-config", join(folder.path, `${user}.properties`)], { stdin });
    const done = (stdout: string | RegExp = "") => ({ exitCode: 0, stderr: "", stdout: expect.stringMatching(stdout) });
    const refused = { exitCode: 1, stderr: expect.stringContaining("group-authorization-failed") };
    await acl("grant", "consumer", "--user", "billing", "--topic", "jobs", "--group", "workers");
    await acl("grant", "viewer", "--user", "vera");
    await acl("grant", "operator", "--user", "olga");
    expect(await run("root", "produce jobs", "a\nb\n")).toMatchObject(done());
    expect(await run("olga", "config set group workers share.auto.offset.reset=earliest")).toMatchObject(done());
    expect(await run("billing", "consume jobs --share-group workers --max-messages 1")).toMatchObject(done(/^a\n$/));
    expect(await run("vera", "consume jobs --share-group workers --max-messages 1")).toMatchObject(refused);
    expect(await run("vera", "group describe workers")).toMatchObject(done(/jobs +0 +1 +2 +1 +- +0\n$/));
    expect(await run("vera", "group reset workers --to beginning")).toMatchObject(refused);
    expect(await run("olga", "group reset workers --to beginning")).toMatchObject(done(/jobs +0 +1 +0\n$/));
    expect(await run("billing", "group delete workers")).toMatchObject(refused);
    expect(await run("olga", "group delete workers")).toMatchObject(done());
  },
  300_000,
);
