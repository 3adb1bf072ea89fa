import { describe, expect, test } from "bun:test";
import { describeBrokerConfigs } from "../../../../src/api/config-answers.ts";
import { keepTrouble } from "../../../../src/base/trouble.ts";
import { renderTrouble } from "../../../../src/cli/terminal.ts";
import { LiveConfig } from "../../../../src/config/live-config.ts";
import { SETTINGS } from "../../../../src/config/settings.ts";
import { JAAS_KEY, load, PLAIN, plainOptionsOf, refusalOf, SASL, type Setup, warningsOf } from "../config-rig.ts";

const PACKAGE = "org.apache.kafka.common.config.provider";
const DECLARED = [
  "config.providers=f,d,e,vault,classless",
  `config.providers.f.class=${PACKAGE}.FileConfigProvider`,
  `config.providers.d.class=${PACKAGE}.DirectoryConfigProvider`,
  `config.providers.e.class=${PACKAGE}.EnvVarConfigProvider`,
  "config.providers.vault.class=com.example.Vault",
];
const at = (text: string): string => `\${${text}}`;
const files = {
  "/s/p.properties": `admin=s3cret\nnested=${at("e:SECRET")}`,
  "/s/admin": "\ufeffs3cret\r\n  \r\n",
  "/secrets/x": "admin=s3cret",
};
const environment = { SECRET: "s3cret" };

const withPassword = (password: string, ...lines: readonly string[]): Setup => ({
  lines: [...SASL, ...DECLARED, `${JAAS_KEY}=${PLAIN} required user_admin="${password}";`, ...lines],
  files,
  environment,
});

describe("a placeholder is resolved", () => {
  test.each(["f:/s/p.properties:admin", "d:/s:admin", "e:SECRET", "e::SECRET"])("%s", (text) => {
    const limits = ["config.providers.f.param.allowed.paths=/s", "config.providers.e.param.allowlist.pattern=SEC.*"];
    expect(plainOptionsOf(withPassword(`<${at(text)}>`, ...limits))).toEqual({ user_admin: "<s3cret>" });
  });

  test("once", () => {
    expect(plainOptionsOf(withPassword(at("f:/s/p.properties:nested")))).toEqual({ user_admin: at("e:SECRET") });
  });

  test("from every source, before its value is checked, and under the usual aliases without a class", () => {
    const { config, warnings } = load({
      environment: {
        KAFKA_CONFIG_PROVIDERS: "env,strimzienv",
        KAFKA_ADVERTISED_LISTENERS: `SSL://${at("env:HOST")}:${at("env:COUNT")}`,
        KAFKA_SSL_CLIENT_AUTH: at("env:AUTH"),
        ...{ HOST: "broker", COUNT: "7", AUTH: "required" },
      },
      overrides: [`num.partitions=${at("strimzienv:COUNT")}`, `ssl.key.password=${at("env:HOST")}`],
    });
    expect(config.getNumber("num.partitions")).toBe(7);
    expect(config.listeners).toMatchObject([
      { port: 7, security: { tls: { clientAuth: "required", keystore: { keyPassword: "broker" } } } },
    ]);
    expect(warnings.flatMap(({ names }) => names)).toEqual(["SSL://0.0.0.0:7"]);
  });
});

test.each([
  ["vault:kafka:admin", "", "Java class com.example.Vault"],
  ["classless:a:b", "", "config.providers.classless.class is not set"],
  ["f:/s/none:admin", "", "cannot read /s/none: ENOENT"],
  ["f:/s/p.properties:nobody", "", "has no key nobody"],
  ["f:admin", "", "it has no path"],
  ["d:/s:../secrets/x", "", "is not the name of a file in /s"],
  ["e:UNSET", "", "UNSET is not set"],
  ["e:UNSET:-fallback", "", "a default value"],
  ["e:SECRET", "config.providers.e.param.allowlist.pattern=SEC", "does not allow the variable SECRET"],
  ["f:/secrets/x:admin", "config.providers.f.param.allowed.paths=/s", "is outside config.providers.f.param.allowed.paths"],
  ["f:/s/../secrets/x:admin", "config.providers.f.param.allowed.paths=/s", "is outside"],
  ["f:/secrets/x:admin", "config.providers.f.param.allowed.path=/s", "allowed.path is not a setting of this provider"],
])("%s stops the start %s", (text, line, reason) => {
  const refusal = refusalOf(withPassword(at(text), line));
  expect(refusal).toContain(JAAS_KEY);
  expect(refusal).toContain(reason);
  expect(refusal).not.toContain("s3cret");
});

test.each(["s3cret", "other:s3cret"])("text of no declared provider does not become a password: %s", (text) => {
  const refusal = refusalOf(withPassword(at(text)));
  expect(refusal).toContain(`${JAAS_KEY} has "${at("...")}"`);
  expect(refusal).not.toContain("s3cret");
  const environment = { KAFKA_CLIENT_USERS: "admin", KAFKA_CLIENT_PASSWORDS: at(text) };
  expect(refusalOf({ lines: SASL, environment })).toContain("KAFKA_CLIENT_PASSWORDS has");
});

test("in another setting, such text stays with a warning", () => {
  expect(warningsOf({ lines: [`broker.rack=${at("ZONE")}`] })).toContain("names no such provider: broker.rack");
});

test("an empty secret gives a warning", () => {
  expect(warningsOf({ ...withPassword(at("e:SECRET")), environment: { SECRET: "" } })).toContain(
    `empty value for these settings: ${JAAS_KEY}`,
  );
});

test("a provider is not needed for keys of plug-ins and controllers, nor by a takeover for the secrets of listeners", () => {
  const unused = [`confluent.license=${at("vault:a:b")}`, `listener.name.controller.ssl.key.password=${at("vault:a:b")}`];
  expect(plainOptionsOf(withPassword("x", ...unused))).toEqual({ user_admin: "x" });
  expect(load({ ...withPassword(at("e:UNSET")), opensNoListener: true }).config.nodeId).toBe(1);
  expect(refusalOf({ ...withPassword("x", `node.id=${at("e:UNSET")}`), opensNoListener: true })).toContain("UNSET is not set");
});

test.each(["num.partitions", "listeners", "super.users", "authorizer.class.name", "listener.name.sasl_plaintext.sasl.enabled.mechanisms"])(
  "an error about %s does not show what was resolved",
  (key) => {
    const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    const refusal = refusalOf(withPassword("x", authorizer, `${key}=${at("e:SECRET")}`));
    expect(refusal).toContain("[hidden]");
    expect(refusal).not.toMatch(/s3cret/i);
  },
);

// A value is hidden only if the message has its setting's key. This notices a message that is reworded without the key.
test("no setting's own check shows what was resolved", () => {
  const refusals = [...SETTINGS.keys()].flatMap((key) => {
    try {
      load({ ...withPassword("x", `${key}=${at("e:SECRET")}`), inMemory: !["wal", "object.store"].includes(key) });
      return [];
    } catch (error) {
      return [`${key}: ${renderTrouble(keepTrouble(error))}`];
    }
  });
  expect(refusals.filter((refusal) => /s3cret/i.test(refusal))).toEqual([]);
  expect(refusals.filter((refusal) => refusal.includes("[hidden]")).length).toBeGreaterThan(100);
});

test("DescribeConfigs shows no resolved text and no credentials, and what clients set is never resolved", () => {
  const lines = [
    `ssl.keystore.location=${at("e:SECRET")}`,
    `num.partitions=${at("e:COUNT")}`,
    "sasl.oauthbearer.token.endpoint.url=https://me:s3cret@issuer/token",
  ];
  const config = new LiveConfig(load({ ...withPassword("x", ...lines), environment: { ...environment, COUNT: "7" } }).config);
  const dynamic = new Map([["metric.reporters", at("d:/s:admin")]]);
  config.follow(new Map(), dynamic);
  const described = describeBrokerConfigs(config, dynamic);
  expect(JSON.stringify(described)).not.toContain("s3cret");
  const findValue = (key: string) => described.find(({ name }) => name === key)?.value;
  expect(["num.partitions", "metric.reporters", "ssl.keystore.location"].map(findValue)).toEqual(["7", at("d:/s:admin"), null]);
});
