/** Security settings as Kafka installations have them, on the executable: providers, a JAAS file, the variables of container images. */
import { describe, expect } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Kafka, type KafkaConfig, logLevel, type SASLOptions } from "kafkajs";
import { TestAuthority } from "../../../support/certificates.ts";
import { getFreePortRun, getFreePorts } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule";
const test = testIf(hasWeir, weirMissing);

function write(folder: TemporaryFolder, name: string, ...lines: readonly string[]): string {
  const path = join(folder.path, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${lines.join("\n")}\n`);
  return path;
}

async function isServed(port: number, security: Pick<KafkaConfig, "ssl" | "sasl">): Promise<boolean> {
  const admin = new Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: logLevel.NOTHING, retry: { retries: 0 }, ...security }).admin();
  try {
    await admin.connect();
    await admin.listTopics();
    return true;
  } catch {
    return false;
  } finally {
    await admin.disconnect();
  }
}

const login = (username: string, password: string, mechanism = "plain") => ({ sasl: { mechanism, username, password } as SASLOptions });

test("the brokers of one command resolve placeholders, and ignore the settings of a controller's listener", async () => {
  using folder = new TemporaryFolder("providers");
  const port = getFreePortRun(4);
  const placeholder = `\${file:${write(folder, "secrets.properties", "admin=s3cret")}:admin}`;
  const providers = ["config.providers=file", "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider"];
  const file = write(
    folder,
    "server.properties",
    ...providers,
    "sasl.enabled.mechanisms=PLAIN",
    `listener.name.sasl_plaintext.plain.sasl.jaas.config=${PLAIN} required user_admin="${placeholder}";`,
  );
  const settings = { brokers: "2", listeners: `SASL_PLAINTEXT://127.0.0.1:${port}`, "takeover.standby.enable": "false" };
  const controller = { "controller.listener.names": "CONTROLLER", "listener.name.controller.sasl.enabled.mechanisms": "GSSAPI" };
  await using weir = await WeirProcess.start({
    folder: folder.path,
    args: ["--config", file],
    httpPort: port + 2,
    settings: { ...settings, ...controller },
  });
  expect(await isServed(port, login("admin", placeholder))).toBe(false);
  const client = ["security.protocol=sasl_plaintext", "sasl.mechanisms=PLAIN", "sasl.username=admin", `sasl.password=${placeholder}`];
  const clientFile = write(folder, "client.properties", `bootstrap.servers=127.0.0.1:${port}`, ...providers, ...client);
  expect(await runTool([weirExecutable, "topic", "list", "--command-config", clientFile])).toMatchObject({ exitCode: 0, stderr: "" });
  expect(weir.log()).not.toContain("s3cret");
});

test("Bitnami's variables ask for client certificates and create users; a JAAS file has users for broker and command", async () => {
  using folder = new TemporaryFolder("image");
  const [tlsPort = 0, imagePort = 0, filePort = 0] = getFreePorts(3);
  const authority = new TestAuthority();
  const identity = authority.issue("localhost");
  write(folder, "certs/kafka.keystore.pem", identity.cert);
  write(folder, "certs/kafka.keystore.key", identity.key);
  write(folder, "certs/kafka.truststore.pem", authority.cert);
  const jaas = write(
    folder,
    "jaas.conf",
    `file.KafkaServer { ${PLAIN} required // the users`,
    '  user_carol="s3cret"; };',
    `KafkaClient { ${PLAIN} required username="carol" password="s3cret"; };`,
  );
  const java = { KAFKA_OPTS: `-Djava.security.auth.login.config=${jaas}` };
  await using weir = await WeirProcess.start({
    folder: folder.path,
    settings: {
      listeners: `SSL://127.0.0.1:${tlsPort},IMAGE://127.0.0.1:${imagePort},FILE://127.0.0.1:${filePort}`,
      "listener.security.protocol.map": "SSL:SSL,IMAGE:SASL_PLAINTEXT,FILE:SASL_PLAINTEXT",
    },
    environment: {
      ...java,
      KAFKA_MOUNTED_CONF_DIR: folder.path,
      KAFKA_TLS_TYPE: "PEM",
      KAFKA_TLS_CLIENT_AUTH: "required",
      KAFKA_CLIENT_USERS: "alice",
      KAFKA_CLIENT_PASSWORDS_FILE: write(folder, "passwords", "s3cret"),
    },
  });
  expect({
    certificate: await isServed(tlsPort, { ssl: { ca: authority.cert, ...identity } }),
    noCertificate: await isServed(tlsPort, { ssl: { ca: authority.cert } }),
    plain: await isServed(imagePort, login("alice", "s3cret")),
    scram: await isServed(imagePort, login("alice", "s3cret", "scram-sha-512")),
    ofFile: await isServed(filePort, login("carol", "s3cret")),
    ofOtherSection: await isServed(imagePort, login("carol", "s3cret")),
  }).toEqual({ certificate: true, noCertificate: false, plain: true, scram: true, ofFile: true, ofOtherSection: false });
  const client = write(
    folder,
    "client",
    `bootstrap.servers=127.0.0.1:${filePort}`,
    "security.protocol=SASL_PLAINTEXT",
    "sasl.mechanism=PLAIN",
  );
  expect((await runTool([weirExecutable, "topic", "list", "--command-config", client], { environment: java })).exitCode).toBe(0);
  expect(weir.log()).not.toContain("s3cret");
});

describe("a mistake ends the command with its cause, and without the secret", () => {
  const pem = ["ssl.keystore.key=-----BEGIN PRIVATE KEY-----", "MIGHAgEAs3cret", "-----END PRIVATE KEY-----"];
  const mistakes = [
    ["the PEM block of ssl.keystore.key", ["--config", "pasted"], {}],
    ["did you mean authorizer.class.name?", [], { KAFKA_AUTHORIZER_CLASSNAME: "org.apache.kafka.metadata.authorizer.StandardAuthorizer" }],
    ["is not KEY=VALUE", ["--override", "ssl.key.password", "s3cret"], {}],
    ["cannot read --config", ["--override", "ssl.key.password=my", "s3cret"], {}],
    ["password-file of alice", ["--add-scram", "SCRAM-SHA-512=[name=alice,password-file=s3cret]"], {}],
  ] as const;
  for (const [cause, args, environment] of mistakes) {
    test(cause, async () => {
      using folder = new TemporaryFolder("mistake");
      write(folder, "pasted", ...pem);
      const ports = ["--override", "listeners=PLAINTEXT://127.0.0.1:0", "--override", "http.listener="];
      const { exitCode, stdout, stderr } = await runTool([weirExecutable, "start", "--memory", ...ports, ...args], {
        cwd: folder.path,
        environment,
        timeoutMs: 20_000,
      });
      expect(stdout + stderr).not.toContain("s3cret");
      expect(stderr).toContain(cause);
      // A password file may be a secret that is mounted late.
      expect(exitCode).toBe(cause.startsWith("password-file") ? 1 : 2);
    });
  }
});
