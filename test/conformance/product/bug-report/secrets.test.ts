/** Real brokers get every kind of secret and a record, and fail around them. The file of `weir cluster report` has none of them. */
import { expect, test } from "bun:test";
import { createPrivateKey } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SETTINGS } from "../../../../src/config/settings.ts";
import { findBrokerSetting } from "../../../../src/config/sources/harmless-values.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../../src/protocol/messages/offset-commit.ts";
import { TestAuthority } from "../../../support/certificates.ts";
import { FakeConnect } from "../../../support/fake-connect.ts";
import { FakeS3, xml } from "../../../support/fake-s3.ts";
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { askUntil, LocalBrokers } from "../../../support/local-brokers.ts";
import { PlantedSecrets } from "../../../support/planted-secrets.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { basicLogin, passwordOf, ROOT, SecuredBroker } from "../../../support/secured-broker.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { TokenMint } from "../../../support/token-issuer.ts";
import { runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const TEST_MS = 300_000;
const MODULES = "org.apache.kafka.common.security";

function plantSettings(secrets: PlantedSecrets): Record<string, string> {
  const authority = new TestAuthority();
  const { cert, key } = authority.issue("localhost");
  const passphrase = secrets.plant("ssl.key.password");
  const locked = createPrivateKey(key).export({ type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase }).toString();
  secrets.add("the private key", key);
  const plain = [
    "delegation.token.secret.key",
    "sasl.oauthbearer.assertion.private.key.passphrase",
    "sasl.oauthbearer.client.credentials.client.secret",
    "ssl.keystore.password",
    "ssl.truststore.password",
    "console.connect.password",
    "console.connect.truststore.password",
    "console.oidc.client.secret",
    "table.catalog.credential",
  ];
  return {
    ...Object.fromEntries(plain.map((name) => [name, secrets.plant(name)])),
    "listener.name.sasl_ssl.plain.sasl.jaas.config": `${MODULES}.plain.PlainLoginModule required user_a="${secrets.plant("sasl.jaas.config")}";`,
    "ssl.key.password": passphrase,
    "ssl.keystore.key": secrets.add("ssl.keystore.key", locked),
    "ssl.keystore.certificate.chain": secrets.add("ssl.keystore.certificate.chain", cert),
    "ssl.truststore.certificates": secrets.add("ssl.truststore.certificates", authority.cert),
  };
}

test("every sensitive setting is planted", () => {
  const sensitive = [...SETTINGS.values()].filter(({ type }) => type === "password").map(({ name }) => name);
  const planted = Object.keys(plantSettings(new PlantedSecrets())).map((name) => findBrokerSetting(name)?.name);
  expect(planted.sort()).toEqual(sensitive.sort());
});

test("the search finds a secret in each encoding, at each offset, and when it is cut off", () => {
  const secrets = new PlantedSecrets();
  const secret = secrets.plant("one");
  const hex = Buffer.from(secret).toHex();
  const inBase64 = ["", "a", "ab"].map((before) => Buffer.from(before + secret).toBase64());
  for (const text of [secret, secret.slice(0, 13), hex, hex.replace(/../g, "%$&"), ...inBase64])
    expect(secrets.findIn(`x ${text} y`)).toEqual(["one"]);
  expect(secrets.findIn("nothing")).toEqual([]);
});

/** A catalog and an issuer of tokens that reject each request, and quote it. */
function startQuotingServer() {
  const quote = ({ url, headers }: Request) => `rejected ${url} ${headers.get("authorization")}`;
  const fetch = (request: Request) => Response.json({ error: { message: quote(request), type: "Bad", code: 400 } }, { status: 400 });
  return Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
}

async function failLogins(broker: SecuredBroker, secrets: PlantedSecrets, folder: string): Promise<void> {
  await expect(broker.run(["topic", "list"], { password: secrets.plant("a wrong password") })).rejects.toThrow();
  for (const mechanism of ["SCRAM-SHA-512", "PLAIN"]) {
    const user = secrets.plant(`a password as the user name of ${mechanism}`);
    await expect(broker.run(["topic", "list"], { user, password: "root", mechanism })).rejects.toThrow();
  }
  await broker.fetch("GET", "/topics", undefined, basicLogin(secrets.plant("a password as the user name of HTTP"), "root"));
  const mint = new TokenMint();
  await mint.addKey();
  const token = secrets.add("a bearer token", await mint.issue());
  await broker.fetch("GET", "/topics", undefined, `Bearer ${token}`);
  writeFileSync(join(folder, "token"), token);
  const properties = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER"];
  properties.push(`sasl.oauthbearer.token.endpoint.url=file://${join(folder, "token")}`);
  const flags = properties.flatMap((property) => ["--command-property", property]);
  expect((await runTool([weirExecutable, "topic", "list", "--bootstrap-server", broker.weir.bootstrap, ...flags])).exitCode).toBe(1);
}

async function makeCredentials(broker: SecuredBroker, secrets: PlantedSecrets): Promise<void> {
  await broker.run(["user", "create", "alice"], { stdin: secrets.plant("a SCRAM password") });
  const token = await broker.run(["token", "create", "--output", "json"]);
  secrets.add("a delegation token", /"hmac":"([^"]+)"/.exec(token)![1]!);
  const login = await broker.fetch("POST", "/session", { user: ROOT, password: passwordOf(ROOT) }, null);
  secrets.add("a session cookie", /=([^;]+)/.exec(login.headers.get("set-cookie")!)![1]!);
}

testIf(hasWeir, weirMissing)(
  "a report has no secret, also while the bucket, a catalog, an issuer and a link fail",
  async () => {
    const secrets = new PlantedSecrets();
    using folder = new TemporaryFolder("report");
    const write = (name: string, text: string): string => {
      writeFileSync(join(folder.path, name), text, { mode: 0o600 });
      return join(folder.path, name);
    };
    await using s3 = new FakeS3();
    await using quoting = startQuotingServer();
    await using connect = new FakeConnect();
    const trace = `org.example.SinkException: login ${secrets.plant("a secret in a trace")} failed\nCaused by: java.sql.SQLException: no`;
    connect.add("sink", { "connection.password": secrets.plant("a connector's password"), topics: "orders" }, trace);
    await using source = await SecuredBroker.start();
    await source.run(["topic", "create", "copied"]);
    secrets.add("the password of the link and of the command", passwordOf(ROOT));
    const jaas = `${MODULES}.scram.ScramLoginModule required username="${ROOT}" password="${passwordOf(ROOT)}";`;
    const login = `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=${jaas}\n`;
    write("old.properties", `bootstrap.servers=${source.weir.bootstrap}\n${login}`);
    const [port, tlsPort, proxyPort] = getFreePorts(3);
    const { origin, host } = quoting.url;
    const keysPath = `${secrets.plant("a URL's path")}?sig=${secrets.plant("a URL's query")}`;
    const settings = {
      ...plantSettings(secrets),
      listeners: `SASL_PLAINTEXT://127.0.0.1:${port},SASL_SSL://127.0.0.1:${tlsPort}`,
      "object.store": `s3://bucket/data?region=us-east-1&pathStyle=true&endpoint=${s3.endpoint}`,
      "upload.interval.ms": "100",
      "logger.level": "debug",
      "sasl.enabled.mechanisms": "SCRAM-SHA-512,PLAIN,OAUTHBEARER",
      "listener.name.sasl_plaintext.plain.sasl.jaas.config": `${MODULES}.plain.PlainLoginModule required user_b="${secrets.plant("a listener's JAAS entry")}";`,
      "ssl.keystore.type": "PEM",
      "ssl.truststore.type": "PEM",
      "sasl.oauthbearer.jwks.endpoint.url": `http://user:${secrets.plant("a URL's password")}@${host}/${keysPath}`,
      "sasl.oauthbearer.token.endpoint.url": `${origin}/${keysPath}`,
      "sasl.oauthbearer.expected.issuer": "https://issuer.example.com",
      "sasl.oauthbearer.expected.audience": "weir",
      "config.providers": "env",
      "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
      "sasl.kerberos.service.name": ["$", "{env:PLANTED}"].join(""),
      "table.catalog.uri": `${origin}/${secrets.plant("a catalog's path")}`,
      "table.catalog.auth": "bearer",
      "console.connect.urls": connect.url,
      "console.connect.username": "weir",
      "console.url": "http://127.0.0.1/",
      "console.oidc.issuer": origin,
      "console.oidc.client.id": "weir",
      "link.dir": folder.path,
    };
    const environment = {
      AWS_EC2_METADATA_DISABLED: "true",
      AWS_ACCESS_KEY_ID: secrets.plant("AWS_ACCESS_KEY_ID"),
      AWS_SECRET_ACCESS_KEY: secrets.plant("AWS_SECRET_ACCESS_KEY"),
      AWS_SESSION_TOKEN: secrets.plant("AWS_SESSION_TOKEN"),
      AZURE_STORAGE_SAS_TOKEN: secrets.plant("AZURE_STORAGE_SAS_TOKEN"),
      HTTPS_PROXY: `http://user:${secrets.plant("a proxy's password")}@127.0.0.1:${proxyPort}`,
      KRB5_KTNAME: write("keytab", secrets.plant("a keytab")),
      WEIR_LOG_DIRS: secrets.plant("a secret in the wrong setting"),
      OTHER_PROGRAM: secrets.plant("another program's variable"),
      PLANTED: secrets.plant("a provider's value"),
    };
    await using broker = await SecuredBroker.start([], settings, environment, { isImpaired: true });
    await makeCredentials(broker, secrets);
    await broker.run(["link", "create", "old", "--acls", "none"]);
    await broker.run(["topic", "create", "orders", "--config", "weir.table=append"]);
    await broker.run(["produce", "orders"], { stdin: "{}\n" });
    await askUntil(
      () => broker.run(["table", "list", "--output", "json"]),
      (tables) => tables.includes('"problem":{'),
    );
    await source.weir.kill();
    await failLogins(broker, secrets, folder.path);
    s3.intercept = ({ headers }) => {
      const quoted = `${headers.get("x-amz-security-token")} ${headers.get("authorization")}`;
      return xml(403, `<Error><Code>AccessDenied</Code><Message>${quoted}</Message></Error>`);
    };
    await broker.run(["produce", "orders"], { stdin: "{}\n" });
    await broker.weir.waitForLog("AccessDenied");

    const file = join(folder.path, "report.json");
    await broker.run(["cluster", "report", file, "--timeout", "12s"]);
    const text = readFileSync(file, "utf8");
    expect(secrets.findIn(text)).toEqual([]);
    // The servers have quoted these into the broker's own log, so the search can fail.
    expect(secrets.findIn(broker.weir.log())).toEqual(expect.arrayContaining(["a URL's query", "AWS_SESSION_TOKEN"]));
    // The failures have happened, and the report shows them.
    const { brokers, tables, links, connectors, applications } = JSON.parse(text);
    expect(JSON.stringify(applications)).toContain("SASL_AUTHENTICATION_FAILED");
    const events = brokers[1].log.map(({ event }: { event: string }) => event);
    expect(events).toEqual(expect.arrayContaining(["login.failed", "oauth.keys-failed"]));
    expect(JSON.stringify(brokers[1].log)).toContain("AccessDenied");
    expect(brokers[1].settings).toContainEqual({ name: "ssl.key.password", value: "[hidden]", source: "--override" });
    expect({ tables, links, connectors }).toMatchObject({
      tables: [{ topic: "orders", problem: { code: expect.any(String) } }],
      links: [{ name: "old" }],
      connectors: [{ name: "sink", tasks: [{ state: "FAILED", exceptions: ["org.example.SinkException", "java.sql.SQLException"] }] }],
    });
  },
  TEST_MS,
);

async function commitWithMetadata(port: number, committedMetadata: string): Promise<void> {
  using connection = await KafkaConnection.open(port);
  const partitions = [newOffsetCommitRequestPartition({ partitionIndex: 0, committedOffset: 1n, committedMetadata })];
  const request = newOffsetCommitRequest({ groupId: "billing", topics: [newOffsetCommitRequestTopic({ name: "jobs", partitions })] });
  await askUntil(
    () => connection.request(offsetCommitApi, 8, request),
    ({ topics }) => topics[0]?.partitions[0]?.errorCode === 0,
  );
}

testIf(hasWeir, weirMissing)(
  "a report has no part of a record that a schema check, a table or a share group has rejected",
  async () => {
    const secrets = new PlantedSecrets();
    using folder = new TemporaryFolder("report");
    const settings = { "logger.level": "debug", "upload.interval.ms": "100", "offsets.topic.num.partitions": "1" };
    await using cluster = await LocalBrokers.start([1], settings);
    const weir = cluster.get(1);
    const run = (line: string, stdin = "") => cluster.run(1, line.split(" "), stdin);
    const [key, field, value] = ["key", "field's name", "value"].map((name) => secrets.plant(`a record's ${name}`));
    const header = `${secrets.plant("a header's name")}=${secrets.plant("a header's value")}`;
    const produce = (topic: string, before = "") =>
      run(`produce ${topic} --no-schema --key-separator | --header ${header}`, `${key}|${before}{"${field}":"${value}"}\n`);

    const schema = JSON.stringify({ type: "object", additionalProperties: { type: "integer" } });
    for (const mode of ["warn", "refuse"]) {
      const body = JSON.stringify({ schemaType: "JSON", schema });
      await fetch(`${cluster.originOf(1)}/registry/subjects/${mode}-value/versions`, { method: "POST", body });
      await run(`topic create ${mode} --config weir.schema.check=${mode}`);
    }
    const withId = "\0\0\0\0\u0001";
    await produce("warn", withId);
    await expect(produce("refuse", withId)).rejects.toThrow();
    await weir.waitForLog("schema.value-invalid");
    await run("topic create table --config weir.table=append --config weir.table.interval.ms=1000");
    await produce("table", "\0\0\0\0\u0009");
    await produce("table", withId);
    await run("topic create jobs --partitions 1");
    await run("topic create dlq.jobs --config errors.deadletterqueue.group.enable=true");
    const letters = "errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable=true";
    await run(`config set group workers share.auto.offset.reset=earliest ${letters}`);
    await produce("jobs");
    await run("consume jobs --share-group workers --max-messages 1 --acknowledge reject");
    await commitWithMetadata(weir.kafkaPort, secrets.plant("an offset's metadata"));
    await askUntil(
      () => run("table list --output json"),
      (tables) => /"errorRows":[1-9]/.test(tables),
    );

    const file = join(folder.path, "report.json");
    await run(`cluster report ${file}`);
    const text = readFileSync(file, "utf8");
    expect(secrets.findIn(text)).toEqual([]);
    // The dead letter has the record, so the search can find one.
    expect(secrets.findIn(await run("consume dlq.jobs --from beginning --max-messages 1 --format json"))).toContain("a record's value");
    const { brokers, groups, applications } = JSON.parse(text);
    expect(applications[0].errors).toContainEqual(expect.objectContaining({ error: "INVALID_RECORD", topic: "refuse", reason: null }));
    expect(brokers[1].log).toContainEqual(expect.objectContaining({ event: "schema.value-invalid", topic: "warn" }));
    expect(groups.rows).toMatchObject([{ id: "billing", lag: "0" }, { id: "workers" }]);
  },
  TEST_MS,
);
