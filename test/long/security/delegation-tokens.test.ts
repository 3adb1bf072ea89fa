/**
 * Delegation tokens on the executable: answers beside those of Apache Kafka 4.4 (test/fixtures/token-answers.json), real clients that log in with one, and what becomes of
 * their connections.
 */
import { afterAll, beforeAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { ConfigResourceType } from "../../../src/protocol/config-resource.ts";
import { createDelegationTokenApi, newCreateDelegationTokenRequest } from "../../../src/protocol/messages/create-delegation-token.ts";
import {
  describeConfigsApi,
  newDescribeConfigsRequest,
  newDescribeConfigsResource,
} from "../../../src/protocol/messages/describe-configs.ts";
import { describeDelegationTokenApi, newDescribeDelegationTokenRequest } from "../../../src/protocol/messages/describe-delegation-token.ts";
import { expireDelegationTokenApi, newExpireDelegationTokenRequest } from "../../../src/protocol/messages/expire-delegation-token.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { askOverConnections, openAs } from "../../conformance/kafka/security/acl-requests.ts";
import { askAboutTokens, tokenAnswersPath } from "../../conformance/kafka/security/token-requests.ts";
import { hasKafkaTools, noKafkaTools, runKafkaTool } from "../../conformance/support/clients.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { getFreePorts } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const SECRET = "a key that nobody may see";
const USERS = ["admin", "alice", "bob", "carol", "dave"];
const JAAS = `org.apache.kafka.common.security.plain.PlainLoginModule required ${USERS.map((user) => `user_${user}="${user}"`).join(" ")};`;
const TOOLS_TIMEOUT_MS = 300_000;

let folder: TemporaryFolder;
let weir: WeirProcess;
let loginPort = 0;

beforeAll(async () => {
  if (!hasWeir) return;
  folder = new TemporaryFolder("tokens");
  const [openPort = 0, port = 0] = getFreePorts(2);
  loginPort = port;
  const configFile = join(folder.path, "secret.properties");
  writeFileSync(configFile, `delegation.token.secret.key=${SECRET}\n`, { mode: 0o600 });
  weir = await WeirProcess.start({
    folder: folder.path,
    kafkaPort: openPort,
    args: ["--config", configFile],
    settings: {
      listeners: `PLAINTEXT://127.0.0.1:${openPort},LOGIN://127.0.0.1:${loginPort}`,
      "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
      "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
      "listener.name.login.plain.sasl.jaas.config": JAAS,
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": "User:admin",
    },
  });
}, 300_000);

afterAll(async () => {
  await weir?.kill();
  folder?.[Symbol.dispose]();
});

testIf(hasWeir, weirMissing)("every step of a token's life is answered as by Kafka, and at once in force", async () => {
  const open = (user: string) => (user === "nobody" ? KafkaConnection.open(weir.kafkaPort) : openAs(loginPort, user, user));
  const lines = await askAboutTokens({
    as: (user) => askOverConnections(() => open(user)),
    byToken: ({ tokenId, hmac }) => askOverConnections(() => openAs(loginPort, tokenId, Buffer.from(hmac).toString("base64"), "token")),
    settle: () => Promise.resolve(),
  });
  expect(lines).toEqual(await Bun.file(tokenAnswersPath).json());
});

/** Client settings of a user, or of a token. */
function writeSettings(name: string, mechanism: string, options: string): string {
  const path = join(folder.path, `${name}.properties`);
  const loginModule = mechanism === "PLAIN" ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
  const jaas = `sasl.jaas.config=org.apache.kafka.common.security.${loginModule} required ${options};`;
  writeFileSync(path, ["security.protocol=SASL_PLAINTEXT", `sasl.mechanism=${mechanism}`, jaas].join("\n"));
  return path;
}

testIf(hasWeir && hasKafkaTools && hasTool("kcat"), hasKafkaTools ? "needs kcat" : noKafkaTools)(
  "Kafka's tool makes a token, Java, librdkafka and weir log in with it, and its connections end with it",
  async () => {
    const bootstrap = `127.0.0.1:${loginPort}`;
    const admin = writeSettings("admin", "PLAIN", 'username="admin" password="admin"');
    const tokens = async (...args: string[]) =>
      (await runKafkaTool("delegation-tokens", ["--bootstrap-server", bootstrap, "--command-config", admin, ...args])).stdout;
    const created = await tokens("--create", "--max-life-time-period", "-1", "--renewer-principal", "User:bob");
    const [, tokenId = "", hmac = ""] = /^(\S{22})\s+(\S{88})\s+User:admin\s+User:admin\s+\[User:bob\]/m.exec(created) ?? [];
    expect(tokenId).not.toBe("");
    expect(await tokens("--describe", "--owner-principal", "User:admin")).toContain(hmac);

    const settings = writeSettings("token", "SCRAM-SHA-256", `username="${tokenId}" password="${hmac}" tokenauth="true"`);
    const java = await runKafkaTool(
      "console-producer",
      ["--bootstrap-server", bootstrap, "--command-config", settings, "--topic", "by-token"],
      { stdin: "java\n" },
    );
    expect(java.exitCode).toBe(0);
    const user = [
      "-X",
      "security.protocol=SASL_PLAINTEXT",
      "-X",
      "sasl.mechanism=SCRAM-SHA-256",
      "-X",
      `sasl.username=${tokenId}`,
      "-X",
      `sasl.password=${hmac}`,
    ];
    await mustRunTool(["kcat", "-P", "-b", bootstrap, "-t", "by-token", ...user], { stdin: "librdkafka\n" });
    const read = await mustRunTool([
      weirExecutable,
      "consume",
      "by-token",
      "--from",
      "beginning",
      "--until-end",
      "--bootstrap-server",
      bootstrap,
      "--command-config",
      settings,
    ]);
    expect(read).toBe("java\nlibrdkafka\n");

    expect(await tokens("--renew", "--renew-time-period", "3600000", "--hmac", hmac)).toContain("Completed renew operation");
    const connection = await openAs(loginPort, tokenId, hmac, "token");
    expect((await connection.request(metadataApi, 12, newMetadataRequest({ topics: [] }))).brokers).toHaveLength(1);
    expect(await tokens("--expire", "--expiry-time-period", "-1", "--hmac", hmac)).toContain("Completed expire operation");
    await connection.closed;
    expect(await openAs(loginPort, tokenId, hmac, "token").catch(String)).toContain("invalid credentials");
  },
  TOOLS_TIMEOUT_MS,
);

testIf(hasWeir, weirMissing)("weir creates, lists, renews and removes tokens", async () => {
  const settings = writeSettings("verbs", "PLAIN", 'username="admin" password="admin"');
  const bootstrap = `127.0.0.1:${loginPort}`;
  const token = (...args: string[]) =>
    runTool([weirExecutable, "token", ...args, "--bootstrap-server", bootstrap, "--command-config", settings]);
  const mine = ["--owner-principal", "User:carol"];
  const created = await token("create", ...mine, "--renewer-principal", "User:admin", "--max-life-time-period", "7200000");
  const [, id = ""] = /^(\S{22}) {2}\S{88} {2}User:carol {2}User:admin {2}\S+Z {2}\S+Z$/m.exec(created.stdout) ?? [];
  const list = async () =>
    JSON.parse((await token("list", ...mine, "--output", "json")).stdout).tokens as { token: string; expires: string }[];
  const [before] = (await list()).filter((each) => each.token === id);
  expect((await token("renew", id, "--renew-time-period", "3600000")).exitCode).toBe(0);
  const [after] = (await list()).filter((each) => each.token === id);
  expect(Date.parse(after?.expires ?? "")).toBeLessThan(Date.parse(before?.expires ?? ""));
  expect((await token("remove", id)).stdout).toBe(`removed: ${id}\n`);
  const { exitCode, stderr } = await token("remove", id);
  expect([exitCode, stderr]).toEqual([1, expect.stringContaining("delegation-token-not-found")]);
  const open = await runTool([weirExecutable, "token", "list", "--bootstrap-server", weir.bootstrap]);
  expect(open.stderr).toContain("delegation-token-request-not-allowed");
});

testIf(hasWeir, weirMissing)("the connection of a token ends when it expires", async () => {
  const connection = await openAs(loginPort, "bob", "bob");
  const { tokenId, hmac } = await connection.request(
    createDelegationTokenApi,
    3,
    newCreateDelegationTokenRequest({ maxLifetimeMs: 1500n }),
  );
  const byToken = await openAs(loginPort, tokenId, Buffer.from(hmac).toString("base64"), "token");
  await byToken.closed;
  const { tokens } = await connection.request(describeDelegationTokenApi, 3, newDescribeDelegationTokenRequest({ owners: null }));
  expect(Number(tokens.find((token) => token.tokenId === tokenId)?.expiryTimestamp)).toBeLessThan(Date.now());
});

testIf(hasWeir, weirMissing)(
  "a token is good and ends on every broker, and one with another key says so",
  async () => {
    using folder = new TemporaryFolder("token-brokers");
    const start = (nodeId: number, key: string, port: number) =>
      WeirProcess.start({
        folder: folder.path,
        kafkaPort: port,
        environment: { WEIR_DELEGATION_TOKEN_SECRET_KEY: key },
        settings: {
          "node.id": `${nodeId}`,
          "cluster.brokers": "many",
          wal: `file:${join(folder.path, `wal-${nodeId}`)}?size=64MiB`,
          listeners: `SASL_PLAINTEXT://127.0.0.1:${port}`,
          "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
          "listener.name.sasl_plaintext.plain.sasl.jaas.config": JAAS,
        },
      });
    const [first = 0, second = 0] = getFreePorts(2);
    await using one = await start(1, "same", first);
    // A broker compares when it has stored the mark of its key. Until then the first one could rightly report the wrong one too.
    while ((await Bun.$`grep -r -q -F token-key ${join(folder.path, "store")}`.nothrow().quiet()).exitCode !== 0) await Bun.sleep(20);
    const wrong = await start(2, "other", second);
    await wrong.waitForLog("token.key-differs");
    expect(wrong.log()).toMatch(/token\.key-differs .* brokers=1/);
    await wrong.stop();
    await using two = await start(2, "same", second);

    const alice = await openAs(first, "alice", "alice");
    const { tokenId, hmac } = await alice.request(createDelegationTokenApi, 3, newCreateDelegationTokenRequest());
    const byToken = await openAs(second, tokenId, Buffer.from(hmac).toString("base64"), "token");
    await alice.request(expireDelegationTokenApi, 2, newExpireDelegationTokenRequest({ hmac, expiryTimePeriodMs: -1n }));
    await byToken.closed;
    for (const broker of [one, two]) expect(broker.log()).not.toContain("token.key-differs");
    alice.close();
  },
  TOOLS_TIMEOUT_MS,
);

testIf(hasWeir, weirMissing)("the secret key is shown nowhere", async () => {
  const admin = await openAs(loginPort, "admin", "admin");
  const resource = newDescribeConfigsResource({ resourceType: ConfigResourceType.BROKER, resourceName: "1", configurationKeys: null });
  const { results } = await admin.request(describeConfigsApi, 4, newDescribeConfigsRequest({ resources: [resource] }));
  admin.close();
  const described = results[0]?.configs.find(({ name }) => name === "delegation.token.secret.key");
  expect(described).toMatchObject({ value: null, isSensitive: true });
  const commandLine = await Bun.file(`/proc/${weir.child.pid}/cmdline`).text();
  expect(weir.log() + commandLine).not.toContain(SECRET);
  expect(await Bun.$`grep -r -l -F ${SECRET} ${folder.path}`.nothrow().text()).toBe(`${join(folder.path, "secret.properties")}\n`);
});
