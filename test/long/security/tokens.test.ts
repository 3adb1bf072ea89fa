/** Real clients log in at the executable by OAUTHBEARER, with tokens of an issuer of the test's own, and are refused with others. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel, type OauthbearerProviderResponse } from "kafkajs";
import { hasKafkaTools, noKafkaTools, prepareGo, runKafkaTool } from "../../conformance/support/clients.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { readSection } from "../../support/manual.ts";
import { getFreePorts } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";
import { hasTool, mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

let folder: TemporaryFolder;
let issuer: TokenIssuer;
let weir: WeirProcess;
let secure = "";
let caFile = "";
let storeFile = "";

beforeAll(async () => {
  if (!hasWeir) return;
  folder = new TemporaryFolder("tokens");
  issuer = await TokenIssuer.start();
  const [port = 0] = getFreePorts(1);
  secure = `localhost:${port}`;
  const authority = new TestAuthority();
  const { cert, key } = authority.issue("localhost");
  caFile = join(folder.path, "ca.pem");
  writeFileSync(caFile, authority.cert);
  storeFile = join(folder.path, "broker.pem");
  writeFileSync(storeFile, key + cert);
  weir = await WeirProcess.start({
    folder: folder.path,
    settings: {
      listeners: `SASL_SSL://127.0.0.1:${port}`,
      "advertised.listeners": `SASL_SSL://${secure}`,
      "sasl.enabled.mechanisms": "OAUTHBEARER",
      "sasl.oauthbearer.jwks.endpoint.url": issuer.keysUrl,
      "sasl.oauthbearer.expected.issuer": issuer.name,
      "sasl.oauthbearer.expected.audience": issuer.audience,
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users": clients.map(([name]) => `User:${name}`).join(";"),
      "ssl.keystore.location": storeFile,
    },
  });
}, 300_000);

afterAll(async () => {
  await weir?.kill();
  await issuer?.[Symbol.asyncDispose]();
  folder?.[Symbol.dispose]();
});

/** With a token that the issuer gives now; its user has the client's name. Rejects when the login fails. */
type LogIn = (topic: string) => Promise<unknown>;

const OF_KAFKA = "org.apache.kafka.common.security.oauthbearer";
const LOGIN_MODULE = `${OF_KAFKA}.OAuthBearerLoginModule`;

/** The settings of Kafka's clients, in a file. */
function writeClientSettings(client: string, tokenUrl = issuer.tokenUrl): string {
  const file = join(folder.path, `${client}.properties`);
  const lines = [
    "security.protocol=SASL_SSL",
    "ssl.truststore.type=PEM",
    `ssl.truststore.location=${caFile}`,
    "sasl.mechanism=OAUTHBEARER",
    `sasl.login.callback.handler.class=${OF_KAFKA}.OAuthBearerLoginCallbackHandler`,
    `sasl.jaas.config=${LOGIN_MODULE} required;`,
    `sasl.oauthbearer.token.endpoint.url=${tokenUrl}`,
    `sasl.oauthbearer.client.credentials.client.id=${client}`,
    `sasl.oauthbearer.client.credentials.client.secret=${issuer.clientSecret}`,
  ];
  writeFileSync(file, lines.join("\n"));
  return file;
}

const java: LogIn = async (topic) => {
  const file = writeClientSettings("Java");
  const args = ["--bootstrap-server", secure, "--command-config", file, "--create", "--topic", topic];
  const allowed = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${issuer.tokenUrl}`;
  const { exitCode, stdout, stderr } = await runKafkaTool("topics", args, { jvmOptions: allowed });
  if (exitCode !== 0) throw new Error(stdout + stderr);
};

const librdkafka: LogIn = async (topic) => {
  const program = join(import.meta.dir, "../../conformance/support/clients/python/token_login.py");
  await mustRunTool([python, program, secure, topic, issuer.tokenUrl, "librdkafka", issuer.clientSecret, caFile]);
};

const go = (library: string): LogIn => {
  return async (topic) => {
    const token = await issuer.issue({ sub: library });
    await mustRunTool([await prepareGo(), library.toLowerCase(), "login", secure, topic, "OAUTHBEARER", "", token, caFile]);
  };
};

const connectKafkaJs = (oauthBearerProvider: () => Promise<OauthbearerProviderResponse>): Kafka =>
  new Kafka({
    brokers: [secure],
    logLevel: logLevel.NOTHING,
    retry: { retries: 0 },
    // It shows a new token when the old one lasts less than this.
    reauthenticationThreshold: 2500,
    ssl: { ca: readFileSync(caFile) },
    sasl: { mechanism: "oauthbearer", oauthBearerProvider },
  });

const kafkajs: LogIn = async (topic) => {
  const admin = connectKafkaJs(async () => ({ value: await issuer.issue({ sub: "KafkaJS" }) })).admin();
  try {
    await admin.connect();
    await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] });
  } finally {
    await admin.disconnect();
  }
};

const noGo = hasTool("go") ? undefined : "needs Go";
const ownVerbs: LogIn = async (topic) => {
  await mustRunTool([
    weirExecutable,
    "topic",
    "create",
    topic,
    "--bootstrap-server",
    secure,
    "--command-config",
    writeClientSettings("weir"),
  ]);
};

const refused = /Authentication failed: the token is for another audience/;
const clients: readonly [name: string, logIn: LogIn, refusal: RegExp, missing: string | undefined][] = [
  ["Java", java, refused, hasKafkaTools ? undefined : noKafkaTools],
  ["librdkafka", librdkafka, refused, whyNoPythonClient("confluent-kafka")],
  ["franz-go", go("franz-go"), refused, noGo],
  ["Sarama", go("Sarama"), refused, noGo],
  // It takes the challenge for a success, and the connection ends with its next request.
  ["KafkaJS", kafkajs, /Closed connection/, undefined],
  ["weir", ownVerbs, refused, undefined],
];

for (const [name, logIn, refusal, missing] of clients) {
  testIf(hasWeir && missing === undefined, missing ?? weirMissing)(
    `${name} logs in with a token, and is refused with one for another service`,
    async () => {
      await logIn(`${name}-topic`);
      issuer.audience = "payments";
      try {
        expect(await logIn("never").then(String, String)).toMatch(refusal);
      } finally {
        issuer.audience = "weir";
      }
    },
    300_000,
  );
}

testIf(hasWeir, weirMissing)("weir takes a token from a file, and says why there is none", async () => {
  const tokenFile = join(folder.path, "token");
  const list = (tokenUrl: string) =>
    runTool([weirExecutable, "topic", "list", "--bootstrap-server", secure, "--command-config", writeClientSettings("weir", tokenUrl)]);
  writeFileSync(tokenFile, `${await issuer.issue({ sub: "weir" })}\n`);
  expect(await list(`file://${tokenFile}`)).toMatchObject({ exitCode: 0, stderr: "" });
  expect((await list(`file://${tokenFile}s`)).stderr).toContain("there is no token from file:");
  expect((await list(`${issuer.tokenUrl}s`)).stderr).toMatch(/status 401.*check sasl.oauthbearer.token.endpoint.url/);
});

testIf(hasWeir, weirMissing)("a token opens /metrics too, and one for another service does not", async () => {
  const scrape = async (token: string) =>
    fetch(`http://127.0.0.1:${weir.httpPort}/metrics`, { headers: { authorization: `Bearer ${token}` } });
  const metrics = await scrape(await issuer.issue({ sub: "weir" }));
  expect([metrics.status, await metrics.text()]).toEqual([200, expect.stringContaining("weir_connections ")]);
  const refusal = await scrape(await issuer.issue({ sub: "weir", aud: "payments" }));
  expect([refusal.status, await refusal.text()]).toEqual([401, expect.stringContaining("the token is for another audience")]);
});

testIf(hasWeir, weirMissing)(
  "a client that shows new tokens in time keeps its connection",
  async () => {
    let tokens = 0;
    const oauthBearerProvider = async () => {
      tokens++;
      return { value: await issuer.issue({ sub: "KafkaJS", lifetimeS: 5 }) };
    };
    const producer = connectKafkaJs(oauthBearerProvider).producer({ idempotent: false });
    let disconnects = 0;
    producer.on("producer.disconnect", () => disconnects++);
    await producer.connect();
    while (tokens < 3) await producer.send({ topic: "renewed", messages: [{ value: "x" }] });
    expect(disconnects).toBe(0);
    await producer.disconnect();
  },
  300_000,
);

testIf(hasWeir, weirMissing)("the settings in docs/security.md let a client of Keycloak in", async () => {
  using place = new TemporaryFolder("tokens-page");
  const page = readSection("security.md", "### OAUTHBEARER");
  const [forBroker = "", forClient = ""] = [...page.matchAll(/^```properties\n([\s\S]*?)^```$/gm)].map(([, text = ""]) =>
    text.replaceAll("https://keycloak.example.com", new URL(issuer.name).origin).replace("SECRET", issuer.clientSecret),
  );
  const [port = 0] = getFreePorts(1);
  const [brokerFile, clientFile] = [join(place.path, "broker.properties"), join(place.path, "client.properties")];
  writeFileSync(brokerFile, forBroker);
  writeFileSync(clientFile, `${forClient}ssl.truststore.location=${caFile}\n`);
  const settings = { listeners: `SASL_SSL://localhost:${port}`, "ssl.keystore.location": storeFile };
  await using broker = await WeirProcess.start({ folder: place.path, args: ["--config", brokerFile], settings });
  const create = ["topic", "create", "orders", "--bootstrap-server", `localhost:${port}`, "--command-config", clientFile];
  expect(await runTool([weirExecutable, ...create])).toMatchObject({ exitCode: 0, stderr: "" });
  expect(broker.log()).not.toContain("no effect");
});

testIf(hasWeir, weirMissing)(
  "an issuer that is down at the start refuses its own listener's clients only, until its keys can be read",
  async () => {
    using place = new TemporaryFolder("tokens-down");
    const authority = new TestAuthority("Authority of the issuer");
    await using late = await TokenIssuer.start(authority.issue("localhost"));
    late.isUp = false;
    const [tokens = 0, plain = 0] = getFreePorts(2);
    writeFileSync(join(place.path, "issuer-ca.pem"), authority.cert);
    await using broker = await WeirProcess.start({
      folder: place.path,
      isImpaired: true,
      settings: {
        listeners: `TOKENS://127.0.0.1:${tokens},PLAINTEXT://127.0.0.1:${plain}`,
        "listener.security.protocol.map": "TOKENS:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
        "console.access": "open",
        "listener.name.tokens.sasl.enabled.mechanisms": "OAUTHBEARER",
        "listener.name.tokens.oauthbearer.sasl.oauthbearer.jwks.endpoint.url": late.keysUrl,
        "listener.name.tokens.oauthbearer.sasl.oauthbearer.expected.issuer": late.name,
        "listener.name.tokens.oauthbearer.sasl.oauthbearer.expected.audience": late.audience,
        "listener.name.tokens.oauthbearer.sasl.jaas.config": `${LOGIN_MODULE} required ssl.truststore.location="issuer-ca.pem";`,
      },
    });
    const tokenFile = join(place.path, "token");
    writeFileSync(tokenFile, await late.issue());
    const properties = { "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER" };
    const login = { ...properties, "sasl.oauthbearer.token.endpoint.url": `file://${tokenFile}` };
    const list = (port: number, settings = {}) => {
      const given = Object.entries(settings).flatMap(([key, value]) => ["--command-property", `${key}=${value}`]);
      return runTool([weirExecutable, "topic", "list", "--bootstrap-server", `127.0.0.1:${port}`, ...given]);
    };
    await broker.waitForLog("oauth.keys-failed");
    expect((await list(plain)).exitCode).toBe(0);
    expect((await list(tokens, { ...login, retries: 0 })).stderr).toContain("the issuer's keys could not be read yet");
    expect({ serves: await broker.isReady(""), isWhole: await broker.isReady("strict") }).toEqual({ serves: true, isWhole: false });
    expect(await broker.readMetric("weir_oauth_keys_failed")).toBe(1);
    late.isUp = true;
    await broker.waitForLog("oauth.keys-loaded");
    expect(await list(tokens, login)).toMatchObject({ exitCode: 0, stderr: "" });
    expect(await broker.readMetric("weir_oauth_keys_failed")).toBe(0);
    expect(await broker.isReady("strict")).toBe(true);
  },
  300_000,
);

test("tokens that are refused are logged once, with the user, and never shown", () => {
  if (!hasWeir) return;
  const failures = weir
    .log()
    .split("\n")
    .filter((line) => line.includes("login.failed") && line.includes("listener=SASL_SSL"));
  expect(failures).toEqual([expect.stringContaining('reason="the token is for another audience (sasl.oauthbearer.expected.audience)"')]);
  expect(weir.log()).not.toContain("eyJ");
});
