/** Links from Apache Kafka with each kind of login. Each link copies the topic of its name. MSK's IAM is not run on the real service. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LinkStatus } from "../../../src/protocol/links/link-reports.ts";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { hasKafkaTools } from "../../conformance/support/clients.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, runTool } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable } from "../../support/weir-process.ts";
import { IAM_KEYS } from "./iam-stand-in.ts";
import { LOGINS, type Login, PASSWORD, type SecuredKafka, startSecuredKafka } from "./secured-kafka.ts";

const PATIENCE = { limitMs: 60_000, everyMs: 500 };
const TEST_MS = 300_000;
const WRONG = "a-wrong-secret";

describe.if(hasWeir && hasKafkaTools)("a link from Apache Kafka (needs dist/weir and a JDK)", () => {
  let folder: TemporaryFolder;
  let kafka: SecuredKafka;
  let weir: WeirProcess;

  const writeFile = (link: string, text: string) => writeFileSync(join(folder.path, `${link}.properties`), text);
  const toCommand = (...words: string[]) => [weirExecutable, "link", ...words, "--bootstrap-server", weir.bootstrap];

  function startWeir(secretAccessKey: string): Promise<WeirProcess> {
    const environment = {
      AWS_ACCESS_KEY_ID: IAM_KEYS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_SESSION_TOKEN: IAM_KEYS.sessionToken,
      AWS_PROFILE: "",
      AWS_CONFIG_FILE: join(folder.path, "none"),
      AWS_SHARED_CREDENTIALS_FILE: join(folder.path, "none"),
      AWS_EC2_METADATA_DISABLED: "true",
    };
    return WeirProcess.start({ folder: folder.path, settings: { "link.dir": folder.path, "log.retention.ms": "-1" }, environment });
  }

  /** A topic without a problem has its state there. Gives what the status has printed. */
  async function awaitStatus(wanted: Partial<Record<Login, string>>): Promise<string> {
    let printed = "";
    const isSo = async () => {
      printed = await mustRunTool(toCommand("status", "--output", "json"));
      const { links }: { links: LinkStatus[] } = JSON.parse(printed);
      expect(Object.fromEntries(links.map(({ name, topics: [topic] }) => [name, topic?.problem?.code ?? topic?.state]))).toMatchObject(
        wanted,
      );
      return true;
    };
    await waitUntil("the status fits", isSo, PATIENCE);
    return printed;
  }

  async function write(port: number, topic: string, value: string): Promise<void> {
    const isWritten = async () => {
      using connection = await KafkaConnection.open(port);
      expect((await produceValues(connection, topic, 0, [value])).errorCode).toBe(0);
      return true;
    };
    await waitUntil(`${topic} takes a record`, isWritten, { ...PATIENCE, everyMs: 100 });
  }

  async function read(port: number, topic: string): Promise<string[]> {
    using connection = await KafkaConnection.open(port);
    return (await fetchAll(connection, topic, 0)).map(({ value }) => String(value));
  }

  async function expectServing(): Promise<void> {
    const before = await read(weir.kafkaPort, "own");
    await write(weir.kafkaPort, "own", "more");
    expect(await read(weir.kafkaPort, "own")).toEqual([...before, "more"]);
    expect([await weir.isReady(), await read(weir.kafkaPort, "tls")]).toEqual([true, ["copied", "forwarded"]]);
  }

  beforeAll(async () => {
    folder = new TemporaryFolder("link-logins");
    kafka = await startSecuredKafka(folder.path);
    await kafka.setScramPassword(PASSWORD);
    weir = await startWeir(IAM_KEYS.secretAccessKey);
    using here = await KafkaConnection.open(weir.kafkaPort);
    await createTopicRaw(here, "own");
    using there = await KafkaConnection.open(kafka.peer.port);
    for (const login of LOGINS) await createTopicRaw(there, login);
    for (const login of LOGINS) await write(kafka.peer.port, login, "copied");
  }, TEST_MS);

  afterAll(async () => {
    await weir?.kill();
    await kafka?.[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  }, TEST_MS);

  test.each([...LOGINS])(
    "copies and forwards with the login %s",
    async (login) => {
      writeFile(login, kafka.makeLinkFile(login));
      await mustRunTool(toCommand("create", login, "--topic", login, "--forward"));
      await write(weir.kafkaPort, login, "forwarded");
      for (const port of [weir.kafkaPort, kafka.peer.port]) expect(await read(port, login)).toEqual(["copied", "forwarded"]);
    },
    TEST_MS,
  );

  test(
    "is not created with a file that does not fit, and the command names the cause",
    async () => {
      const mistakes = [
        [kafka.makeLinkFile("scram", WRONG), /cannot authenticate to the source.*password/s],
        [kafka.makeLinkFile("tls").replace(/^ssl.truststore.*$/m, ""), /no TLS connection.*ssl\.truststore\.location/s],
        [kafka.makeLinkFile("tls").replace(/^ssl.keystore.*$/gm, ""), /client certificate|certificate required/i],
        [kafka.makeLinkFile("plain").replace(/^(security|sasl).*$/gm, ""), /needs TLS, a client certificate or SASL/],
      ] as const;
      for (const [file, cause] of mistakes) {
        writeFile("mistake", file);
        const { exitCode, stderr } = await runTool(toCommand("create", "mistake"));
        expect([exitCode, stderr]).toEqual([1, expect.stringMatching(cause)]);
      }
    },
    TEST_MS,
  );

  test(
    "stops alone when the source changes its password, and goes on with a new file",
    async () => {
      expect(weir.log()).not.toContain("source-login-refused");
      await kafka.setScramPassword("renewed");
      await awaitStatus({ scram: "source-login-refused", tls: "following", plain: "following", oauth: "following", iam: "following" });
      await expectServing();
      writeFile("scram", kafka.makeLinkFile("scram", "renewed"));
      await write(weir.kafkaPort, "scram", "again");
      expect(await read(weir.kafkaPort, "scram")).toEqual(["copied", "forwarded", "again"]);
    },
    TEST_MS,
  );

  test(
    "names an untrusted certificate and refused secrets, and shows no secret",
    async () => {
      await weir.kill();
      writeFileSync(join(folder.path, "other.pem"), new TestAuthority("Another Authority").cert);
      writeFile("tls", kafka.makeLinkFile("tls").replace("ca.pem", "other.pem"));
      for (const login of ["plain", "oauth"] as const) writeFile(login, kafka.makeLinkFile(login, WRONG));
      writeFile("scram", `${kafka.makeLinkFile("scram", "renewed")}request.timeout.ms=2000\n`);
      weir = await startWeir(WRONG);
      const refused = "source-login-refused";
      const printed = await awaitStatus({ tls: "source-tls-failed", plain: refused, oauth: refused, iam: refused, scram: "following" });
      expect(printed + weir.log()).not.toContain(WRONG);
      await expectServing();
    },
    TEST_MS,
  );

  test(
    "names a source that is slow, and one that is down",
    async () => {
      process.kill(kafka.peer.pid, "SIGSTOP");
      // The link `tls` has no open connection, so only its handshakes time out.
      await awaitStatus({ scram: "source-slow", tls: "source-slow", plain: "source-slow" });
      await expectServing();
      await kafka.peer.stop();
      await awaitStatus({ scram: "source-unreachable" });
      await expectServing();
    },
    TEST_MS,
  );
});
