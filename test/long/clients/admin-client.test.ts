/**
 * Every method of Java's admin client, except for those about share groups and streams groups, beside what it answers with Apache Kafka 4.4 (test/fixtures/admin-methods.txt).
 * docs/differences.md explains the differences. Passes on a fresh broker of Apache Kafka too, with CONFORMANCE_PORT=PORT CONFORMANCE_LOGIN_PORT=PORT+2:
 * `start-acl-peer.sh DIR PORT authorizer.class.name= delegation.token.secret.key=x`.
 */
import { expect } from "bun:test";
import { join } from "node:path";
import { hasKafkaTools, noKafkaTools, runJavaProgram } from "../../conformance/support/clients.ts";
import { getFreePorts } from "../../support/ports.ts";
import { hasServer, isExternal, ServerUnderTest, serverMissing } from "../../support/server-under-test.ts";
import { testIf } from "../../support/tools.ts";

/** Weir's lines where they are others. */
const DIFFERENCES: Readonly<Record<string, string>> = {
  describeFeatures: "[group.version, metadata.version, share.version, streams.version, transaction.version]",
  addRaftVoter: "UnsupportedVersionException",
  removeRaftVoter: "UnsupportedVersionException",
};

const [openPort = 0, loginPort = 0] = getFreePorts(2);
const server = ServerUnderTest.forThisFile({
  kafkaPort: openPort,
  environment: { WEIR_DELEGATION_TOKEN_SECRET_KEY: "secret" },
  settings: {
    listeners: `PLAINTEXT://127.0.0.1:${openPort},LOGIN://127.0.0.1:${loginPort}`,
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
    "listener.name.login.plain.sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice";',
  },
});

testIf(hasServer && hasKafkaTools, hasServer ? noKafkaTools : serverMissing)(
  "every method of the Java admin client answers as with Apache Kafka",
  async () => {
    const kafka = (await Bun.file(join(import.meta.dir, "../../fixtures/admin-methods.txt")).text()).trim().split("\n");
    const expected = kafka.map((line) => {
      const name = line.slice(0, line.indexOf(":"));
      return isExternal || DIFFERENCES[name] === undefined ? line : `${name}: ${DIFFERENCES[name]}`;
    });
    const login = `127.0.0.1:${process.env.CONFORMANCE_LOGIN_PORT ?? loginPort}`;
    expect(await runJavaProgram("AdminMethods", [server.bootstrap, login])).toEqual(expected);
  },
  300_000,
);
