import { expect, test } from "bun:test";
import { findBrokerConfigError } from "../../../../src/config/checks/setting-errors.ts";
import { KERBEROS_MODULE, NAME_RULES } from "../../../../src/config/security/kerberos-settings.ts";
import { load, PLAIN, refusalOf, SASL, type Setup, warningsOf } from "../config-rig.ts";

const LISTENER = "listeners=SASL_PLAINTEXT://a:1";
const KEY = "listener.name.sasl_plaintext.gssapi.sasl.jaas.config";
const ENTRY = `${KERBEROS_MODULE} required useKeyTab=true storeKey=true keyTab="/k" principal="kafka/a@A.COM";`;

const inline = (entry: string, ...lines: readonly string[]): Setup => ({ lines: [LISTENER, `${KEY}=${entry}`, ...lines] });
const saslOf = (setup: Setup) => load(setup).config.listeners[0]?.security?.sasl;

test("GSSAPI is the default, with the listener's entry or the JAAS file's", () => {
  const expected = { mechanisms: ["GSSAPI"], kerberos: { keytab: "/k", principal: "kafka/a@A.COM", nameRules: "DEFAULT" } };
  const environment = { KAFKA_OPTS: "-Djava.security.auth.login.config=/jaas.conf" };
  const inFile = { lines: [LISTENER], environment, files: { "/jaas.conf": `KafkaServer { ${PLAIN} required; ${ENTRY} };` } };
  expect([saslOf(inline(ENTRY)), saslOf(inFile)]).toMatchObject([expected, expected]);
  expect(warningsOf(inline(ENTRY))).not.toContain(KEY);
});

test("a listener's own rules win", () => {
  const setup = inline(ENTRY, `${NAME_RULES}=RULE:[1:$1]`, `listener.name.sasl_plaintext.${NAME_RULES}=RULE:[2:$1],DEFAULT`);
  expect(saslOf(setup)?.kerberos?.nameRules).toBe("RULE:[2:$1],DEFAULT");
});

test.each<[Setup, string]>([
  [{ lines: [LISTENER, "sasl.enabled.mechanisms=GSSAPI"] }, "PLAIN, SCRAM-SHA-256"],
  [{ lines: [LISTENER, `sasl.jaas.config=${ENTRY}`] }, KEY],
  [inline(`${PLAIN} required;`), "is not one of Krb5LoginModule"],
  [inline(ENTRY.replace("useKeyTab=true", "")), "lacks useKeyTab=true"],
  [inline(ENTRY.replace("kafka/a@A.COM", "*")), "names no principal"],
  [inline(ENTRY.replace(";", "")), "has a mistake"],
  [inline(ENTRY.replace(";", " serviceName=a;"), "sasl.kerberos.service.name=b"), "differ"],
  [{ ...inline(ENTRY), environment: { KAFKA_OPTS: "-Djava.security.krb5.realm=B.ORG" } }, "set default_realm"],
])("mistake %# stops the start", (setup, words) => expect(refusalOf(setup)).toContain(words));

test("an unknown option is reported", () => {
  expect(warningsOf(inline(ENTRY.replace("keyTab=", "keytab=")))).toContain(KEY);
});

test("rules that are in use cannot be changed at run time", () => {
  const change = (setup: Setup) => findBrokerConfigError(load(setup).config, new Map([[NAME_RULES, "RULE:[1:$1]"]]), true);
  expect([change(inline(ENTRY)), change({ lines: SASL })]).toEqual([expect.stringContaining("cannot be updated dynamically"), undefined]);
});
