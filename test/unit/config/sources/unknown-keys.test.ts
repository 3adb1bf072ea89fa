/** Keys that are no settings: which stop the start, and which may be shown. */
import { describe, expect, test } from "bun:test";
import { askWeb } from "../../../../src/base/system/system-web.ts";
import { messageOf } from "../../../../src/base/trouble.ts";
import { hideSecretArguments } from "../../../../src/cli/secret-arguments.ts";
import { JAAS_KEY, load, PLAIN, refusalOf, SASL, type Setup, warningsOf } from "../config-rig.ts";

test.each([
  ["WEIR_OBJECTSTORE", "object.store"],
  ["KAFKA_LOG_RETENTION_HOUR", "log.retention.hours"],
  ["KAFKA_LOG_RETENTION_MINS", "log.retention.hours, log.retention.minutes or log.retention.ms"],
  ["KAFKA_CFG_LOG_CLEANUP_POLICIY", "log.cleanup.policy"],
])("the mistyped variable %s stops the start, because the default would lose records", (variable, meant) => {
  expect(refusalOf({ environment: { [variable]: "1" } })).toContain(`did you mean ${meant}?`);
});

test("rest.proxy.mode is ignored with a warning, unless that would change the amounts of records", () => {
  expect(warningsOf({ lines: ["rest.proxy.mode=confluent"] })).toBe("these settings have no effect in Weir: rest.proxy.mode");
  expect(warningsOf({ environment: { WEIR_REST_PROXY_MODE: "confluent" } })).toContain("WEIR_REST_PROXY_MODE");
  for (const setup of [{ lines: ["rest.proxy.mode=weir-0.2"] }, { environment: { WEIR_REST_PROXY_MODE: "weir-0.2" } }])
    expect(refusalOf(setup)).toContain("docs/upgrade.md");
});

describe("a security setting under a wrong name stops the start", () => {
  test.each([
    ["authorizer.classname", "authorizer.class.name"],
    ["authorizer.class", "authorizer.class.name"],
    ["kafka.authorizer.class.name", "authorizer.class.name"],
    ["super.user", "super.users"],
    ["allow.everyone.if.no.acl", "allow.everyone.if.no.acl.found"],
    ["ssl.client.authentication", "ssl.client.auth"],
    ["sasl.enabled.mechanism", "sasl.enabled.mechanisms"],
    ["listeners.name.outside.ssl.client.auth", "listener.name.NAME.ssl.client.auth"],
  ])("%s", (key, meant) => {
    const name = key.toUpperCase().replaceAll(".", "_");
    const setups: Setup[] = [
      { lines: [`${key}=x`] },
      { overrides: [`${key}=x`] },
      ...["KAFKA_", "KAFKA_CFG_", "WEIR_"].map((prefix) => ({ environment: { [prefix + name]: "x" } })),
    ];
    for (const setup of setups) expect(refusalOf(setup)).toContain(`did you mean ${meant}?`);
  });

  test.each([
    ["create.topic.policy.class.name=com.example.Policy", "ACLs (CREATE)"],
    ["alter.config.policy.class.name=com.example.Policy", "ACLs (ALTER_CONFIGS)"],
    ["client.quota.callback.class=com.example.Quotas", "client quotas"],
    ["KAFKA_CFG_AUTHORIZER_CLASS_NAME=x", "did you mean authorizer.class.name?"],
    ["export KAFKA_SSL_CLIENT_AUTH=required", "did you mean ssl.client.auth?"],
    ["ssl.key.password=x\\\nssl.client.auth=required", "line 3 is read as a part of the value in line 2"],
    ["ssl.crl.location=/revoked.pem", "is not a known setting"],
    ["listener.name.ssl.client.auth=required", "write listener.name.ssl.SETTING"],
    ["listener.name.ssl.authorizer.class.name=x", "set authorizer.class.name"],
    ["listener.name.ssl.sasl.server.max.receive.size=1000", "set sasl.server.max.receive.size"],
    ["listener.name.ssl.sasl.enabled.mechanisms=PLAIN", "the listener has no SASL"],
    ["listener.name.plaintext.ssl.client.auth=required", "the listener has no TLS"],
    ["listener.name.ssl.connection.max.reauth.ms=1", "did you mean connections.max.reauth.ms?"],
  ])("%s", (line, remedy) => {
    expect(refusalOf({ lines: ["listeners=SSL://a:1,PLAINTEXT://a:2", line] })).toContain(remedy);
  });

  test("and so does Java's check for revoked certificates", () => {
    const environment = { KAFKA_OPTS: "-Dcom.sun.net.ssl.checkRevocation=true" };
    expect(refusalOf({ lines: ["listeners=SSL://a:1", "ssl.client.auth=required"], environment })).toContain("checkRevocation");
  });
});

test("the settings of clients and of controllers do not stop a broker with TLS", () => {
  const variables = ["SASL_USERNAME", "SASL_MECHANISM", "SECURITY_PROTOCOL", "SSL", "SSL_CA", "CLIENT_CERT", "CFG_SASL_MECHANISM"];
  const { config } = load({
    lines: [
      "listeners=SSL://a:1",
      "controller.listener.names=QUORUM",
      "listener.name.quorum.ssl.client.auth=required",
      "listener.name.quorum.plain.sasl.jaas.config=com.example.Module required;",
      "listener.name.controller.ssl.keystore.location=/none",
      "sasl.mechanism=PLAIN",
      "ssl.keystore.filename=a.jks",
    ],
    environment: Object.fromEntries(variables.map((name) => [`KAFKA_${name}`, "x"])),
  });
  expect(config.listeners).toHaveLength(1);
});

test("ssl.client.auth that applies to no listener gives a warning", () => {
  const lines = ["listeners=SASL_SSL://a:1", "sasl.enabled.mechanisms=PLAIN", "ssl.client.auth=required"];
  expect(warningsOf({ lines })).toContain("do not request client certificates");
});

describe("no message repeats a secret", () => {
  const [begin, body, end] = ["-----BEGIN PRIVATE KEY-----", "MIGHAgEAs3cret+AgEAMBMG", "-----END PRIVATE KEY-----"];
  test.each<[Setup, string]>([
    [{ lines: [`ssl.keystore.key=${begin}`, body, end] }, "the PEM block of ssl.keystore.key (server.properties line 1) is cut off"],
    [{ lines: ["ssl.keystore.key=", begin, body, end] }, "the PEM block of ssl.keystore.key"],
    [{ lines: [`ssl.keystore.key=${begin} \\`, body, body, end] }, "backslash"],
    [{ lines: [`#ssl.keystore.key=${begin}`, body, end] }, "the PEM block at server.properties line 3"],
    [{ lines: [`ssl.keystore.location=${begin} ${body} ${end}`] }, "not PEM text"],
    [{ lines: [...SASL, `${JAAS_KEY}=${PLAIN} required`, 'user_a="s3cret";'] }, "line 4 is a part of the JAAS entry in line 3"],
    [{ lines: [...SASL, `${JAAS_KEY}=`, `${PLAIN} required user_a="s3cret";`] }, "is not joined to it"],
    [{ lines: ["ssl.client.auth=required \\", "ssl.key.password=s3cret"] }, "ssl.client.auth must be"],
    [{ lines: ["ssl.key.password=a\\us3cret"] }, "malformed"],
    [{ lines: ["listeners=SSL://me:s3cret@a:1"] }, "listeners must be"],
    [{ overrides: ["s3cret"] }, "--override number 1 is not KEY=VALUE"],
    [{ overrides: ["ssl.key.password:s3cret"] }, "--override number 1"],
    [{ lines: [...SASL, "sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=http://a:s3cret@b/"] }, "http://***@b/"],
  ])("%j", (setup, reason) => {
    expect(refusalOf(setup)).toContain(reason);
    expect(refusalOf(setup)).not.toContain("s3cr");
  });

  test("unknown keys that do not look like names are shown by their place", () => {
    const lines = ["s3cret", "pass phrase", "secret==", 'user_s3cret="x";', "a.s3cret.c", "zookeeper.connect=a", "port=1"];
    const places = [1, 2, 3, 4, 5].map((line) => `server.properties line ${line}`).join(", ");
    expect(warningsOf({ lines, overrides: ["S3cret+/=="] })).toBe(
      `these settings have no effect in Weir: --override number 1, port, ${places}, zookeeper.connect`,
    );
  });

  test("nor do errors about the words of a command line", () => {
    const args = ["doctor", "--override", "ssl.key.password=my", "s3cret", "--output", "json", "extra"];
    expect(hideSecretArguments("got 2: s3cret, extra.", args)).toBe("got 2: [hidden], extra.");
    expect(hideSecretArguments("unknown option '--password=s3'cret'", [])).toBe("unknown option '--password=[hidden]'");
  });
});

test("the error of a web request does not repeat the secrets of its URL", async () => {
  const server = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: { data: (socket) => void socket.write("not HTTP at all, no\r\n\r\n") },
  });
  const message = await askWeb({ url: `http://me:s3cret@127.0.0.1:${server.port}/keys?token=s3cret` }).catch(messageOf);
  server.stop(true);
  expect(message).toContain("/keys?token=[hidden]");
  expect(message).not.toContain("s3cret");
});
