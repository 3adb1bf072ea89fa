/**
 * Real clients log in at the executable by each mechanism, over TLS, with a right and a wrong password; and what becomes of their connections when users change.
 * Sarama uses the old form of the login (SaslHandshake 0). KafkaJS takes its mechanism in lower case.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel, type SASLOptions } from "kafkajs";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import { ClientConnection } from "../../../src/client/client-connection.ts";
import { passwordLogin } from "../../../src/client/client-mechanisms.ts";
import {
  alterUserScramCredentialsApi,
  newAlterUserScramCredentialsRequest,
  newScramCredentialDeletion,
  newScramCredentialUpsertion,
} from "../../../src/protocol/messages/alter-user-scram-credentials.ts";
import { apiVersionsApi, newApiVersionsRequest } from "../../../src/protocol/messages/api-versions.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { saltPassword } from "../../../src/security/scram.ts";
import { BunTransport } from "../../../src/server/bun-transport.ts";
import { askBeforeLogin, loginAnswersPath } from "../../conformance/kafka/security/acl-requests.ts";
import { hasKafkaTools, noKafkaTools, prepareGo, runKafkaTool } from "../../conformance/support/clients.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { LineProgram } from "../../support/line-program.ts";
import { getFreePorts } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] as const;
const PASSWORD = "s3cret, with = and ü";
const hasAll = hasWeir && hasTool("openssl");
const missing = hasWeir ? "needs openssl" : weirMissing;

let folder: TemporaryFolder;
let weir: WeirProcess;
let secure = "";
let open = "";
/** Where a login lasts a second. */
let short = "";
let caFile = "";

beforeAll(async () => {
  if (!hasAll) return;
  folder = new TemporaryFolder("logins");
  const [securePort = 0, openPort = 0, shortPort = 0] = getFreePorts(3);
  [secure, open, short] = [`localhost:${securePort}`, `127.0.0.1:${openPort}`, `127.0.0.1:${shortPort}`];
  caFile = join(folder.path, "cert.pem");
  const keyFile = join(folder.path, "key.pem");
  const subject = ["-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"];
  const curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"];
  await mustRunTool(["openssl", "req", "-x509", ...curve, "-nodes", "-days", "2", ...subject, "-keyout", keyFile, "-out", caFile]);
  const storeFile = join(folder.path, "broker.pem");
  writeFileSync(storeFile, (await Bun.file(keyFile).text()) + (await Bun.file(caFile).text()));
  const passwordFile = join(folder.path, "password");
  writeFileSync(passwordFile, `${PASSWORD}\n`);
  const users = ["SCRAM-SHA-256", "SCRAM-SHA-512"].map((mechanism) => `${mechanism}=[name=alice,password-file=${passwordFile}]`);
  weir = await WeirProcess.start({
    folder: folder.path,
    args: users.flatMap((user) => ["--add-scram", user]),
    settings: {
      listeners: `SECURE://127.0.0.1:${securePort},OPEN://127.0.0.1:${openPort},SHORT://${short}`,
      "advertised.listeners": `SECURE://${secure},OPEN://${open},SHORT://${short}`,
      "listener.security.protocol.map": "SECURE:SASL_SSL,OPEN:SASL_PLAINTEXT,SHORT:SASL_PLAINTEXT",
      "listener.name.short.connections.max.reauth.ms": "1000",
      "sasl.enabled.mechanisms": MECHANISMS.join(","),
      "ssl.keystore.type": "PEM",
      "ssl.keystore.location": storeFile,
      "console.access": "open",
    },
  });
}, 300_000);

afterAll(async () => {
  await weir?.kill();
  folder?.[Symbol.dispose]();
});

/** Rejects when the login fails. */
type LogIn = (mechanism: string, password: string, topic: string) => Promise<unknown>;

const kcat: LogIn = async (mechanism, password, topic) => {
  const login = ["-X", "security.protocol=SASL_SSL", "-X", `ssl.ca.location=${caFile}`, "-X", `sasl.mechanism=${mechanism}`];
  const user = ["-X", "sasl.username=alice", "-X", `sasl.password=${password}`];
  const { exitCode, stderr } = await runTool(["kcat", "-P", "-b", secure, "-t", topic, ...login, ...user, "-l", caFile]);
  if (exitCode !== 0) throw new Error(stderr);
};

const kafkajs: LogIn = async (mechanism, password, topic) => {
  const admin = new Kafka({
    brokers: [secure],
    logLevel: logLevel.NOTHING,
    retry: { retries: 0 },
    ssl: { ca: await Bun.file(caFile).text() },
    sasl: { mechanism: mechanism.toLowerCase(), username: "alice", password } as SASLOptions,
  }).admin();
  try {
    await admin.connect();
    await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] });
  } finally {
    await admin.disconnect();
  }
};

const go = (library: string): LogIn => {
  return async (mechanism, password, topic) =>
    mustRunTool([await prepareGo(), library, "login", secure, topic, mechanism, "alice", password, caFile]);
};

const java: LogIn = async (mechanism, password, topic) => {
  const module = mechanism === "PLAIN" ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
  const file = join(folder.path, `${topic}.properties`);
  const lines = [
    "security.protocol=SASL_SSL",
    `sasl.mechanism=${mechanism}`,
    `sasl.jaas.config=org.apache.kafka.common.security.${module} required username="alice" password="${password}";`,
    "ssl.truststore.type=PEM",
    `ssl.truststore.location=${caFile}`,
  ];
  // Java reads properties files as ISO 8859-1.
  writeFileSync(file, lines.join("\n"), "latin1");
  const args = ["--bootstrap-server", secure, "--command-config", file, "--create", "--topic", topic];
  const { exitCode, stdout, stderr } = await runKafkaTool("topics", args);
  if (exitCode !== 0) throw new Error(stdout + stderr);
};

const clients: readonly [name: string, logIn: LogIn, mechanisms: readonly string[], missing: string | undefined][] = [
  ["Java", java, MECHANISMS, hasKafkaTools ? undefined : noKafkaTools],
  ["librdkafka", kcat, MECHANISMS, hasTool("kcat") ? undefined : "needs kcat"],
  ["franz-go", go("franz-go"), MECHANISMS, hasTool("go") ? undefined : "needs Go"],
  ["Sarama", go("sarama"), ["PLAIN"], hasTool("go") ? undefined : "needs Go"],
  ["KafkaJS", kafkajs, MECHANISMS, undefined],
];

for (const [name, logIn, mechanisms, lacking] of clients) {
  for (const mechanism of mechanisms) {
    testIf(hasAll && lacking === undefined, lacking ?? missing)(
      `${name} logs in by ${mechanism}`,
      async () => {
        await logIn(mechanism, PASSWORD, `${name}-${mechanism}`);
      },
      300_000,
    );
  }
  testIf(hasAll && lacking === undefined, lacking ?? missing)(
    `${name} is refused with a wrong password`,
    async () => {
      const mechanism = mechanisms.at(-1) ?? "";
      const error = await logIn(mechanism, "wrong", "never").then(
        () => undefined,
        (reason: unknown) => String(reason),
      );
      // The old form of the login has no answer for a refusal: the connection ends, as with Kafka.
      expect(error).toMatch(/authenti|SASL|credentials|brokers to talk to: EOF/i);
    },
    300_000,
  );
}

const connect = (user: string, password: string): Promise<ClientConnection> => {
  const [host = "", port] = open.split(":");
  return ClientConnection.open(
    { host, port: Number(port) },
    {
      transport: new BunTransport((error) => {
        throw error;
      }),
      clock: new SystemClock(),
      random: new SystemRandom(),
      login: passwordLogin({ mechanism: "SCRAM-SHA-256", user, password }),
      clientId: "logins",
      softwareVersion: "1",
      connectTimeoutMs: 10_000,
      requestTimeoutMs: 10_000,
    },
  );
};

testIf(hasAll, missing)("every API and version is answered before a login as by Apache Kafka 4.4", async () => {
  const port = Number(open.split(":")[1]);
  using connection = await KafkaConnection.open(port);
  const { apiKeys } = await connection.request(apiVersionsApi, 0, newApiVersionsRequest());
  const served = apiKeys.map(({ apiKey, minVersion, maxVersion }) => ({ key: apiKey, minVersion, maxVersion }));
  const recorded: Readonly<Record<string, string>> = await Bun.file(loginAnswersPath).json();
  // Old versions of Produce are advertised and not served.
  const answers = Object.entries(await askBeforeLogin(served, port)).filter(([row]) => !/^Produce v[0-2]$/.test(row));
  // Without a SaslHandshake Kafka closes the connection, and Weir says why (ILLEGAL_SASL_STATE) before it does.
  const explained = Object.fromEntries([0, 1, 2].map((version) => [`SaslAuthenticate v${version}`, "34"]));
  expect(Object.fromEntries(answers)).toEqual({ ...recorded, ...explained });
});

testIf(hasAll, missing)("a changed password closes no connection, and a deleted user loses all", async () => {
  const admin = await connect("alice", PASSWORD);
  const salt = Buffer.from("salt");
  const setPassword = async (password: string) => {
    const saltedPassword = await saltPassword("SCRAM-SHA-256", password, salt, 4096);
    const upsertion = newScramCredentialUpsertion({ name: "bob", mechanism: 1, iterations: 4096, salt, saltedPassword });
    const { results } = await admin.request(alterUserScramCredentialsApi, newAlterUserScramCredentialsRequest({ upsertions: [upsertion] }));
    expect(results.map(({ errorCode }) => errorCode)).toEqual([0]);
  };
  await setPassword("one");
  const bob = await connect("bob", "one");
  await setPassword("two");
  expect((await bob.request(metadataApi, newMetadataRequest({ topics: [] }))).brokers.length).toBe(1);
  const deletions = [newScramCredentialDeletion({ name: "bob", mechanism: 1 })];
  await admin.request(alterUserScramCredentialsApi, newAlterUserScramCredentialsRequest({ deletions }));
  await expect(bob.request(metadataApi, newMetadataRequest({ topics: [] }))).rejects.toMatchObject({ code: "broker-unreachable" });
  await expect(connect("bob", "two")).rejects.toMatchObject({ code: "sasl-authentication-failed" });
  admin.close();
});

testIf(hasAll, missing)(
  "a long verb of weir logs in again whenever its session ends",
  async () => {
    const settings = join(folder.path, "short.properties");
    const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="${PASSWORD}";`;
    const lines = [
      `bootstrap.servers=${short}`,
      "security.protocol=SASL_PLAINTEXT",
      "sasl.mechanism=SCRAM-SHA-256",
      `sasl.jaas.config=${jaas}`,
    ];
    writeFileSync(settings, lines.join("\n"));
    const produce = (stdin: string) => mustRunTool([weirExecutable, "produce", "short", "--command-config", settings], { stdin });
    await produce("one\n");
    const found: string[] = [];
    const second = Promise.withResolvers<void>();
    const consumer = new LineProgram([weirExecutable, "consume", "short", "--from", "beginning", "--command-config", settings], (line) => {
      if (found.push(line) === 2) second.resolve();
    });
    const countLogins = async () => (await weir.readMetric("weir_logins_total")) ?? 0;
    const before = await countLogins();
    while ((await countLogins()) < before + 4) {
      if (consumer.hasExited) throw new Error(consumer.errors);
      await Bun.sleep(10);
    }
    await produce("two\n");
    await second.promise;
    expect(found).toEqual(["one", "two"]);
    await consumer.stop(10_000);
    expect(consumer.errors).toBe("");
    expect(weir.log()).not.toContain("after its SASL session had expired");
  },
  300_000,
);

test("no password is written to the log", () => {
  if (!hasAll) return;
  expect(weir.log()).toContain("login.failed");
  expect(weir.log()).not.toContain("s3cret");
});
