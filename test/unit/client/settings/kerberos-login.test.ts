/** The client's side of GSSAPI and its settings, against the server's side over a fake library. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { readClientSettings } from "../../../../src/client/settings/client-settings.ts";
import { KERBEROS_MODULE } from "../../../../src/config/security/kerberos-settings.ts";
import { GssapiExchange, openKerberosService } from "../../../../src/security/sasl/gssapi-exchange.ts";
import { makeFiles, PLAIN } from "../../config/config-rig.ts";
import { FakeGssapi } from "../../support/fake-gssapi.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const jaas = (options: string): string => `sasl.jaas.config=${KERBEROS_MODULE} required ${options};`;
const KEYTAB = 'useKeyTab=true keyTab="file:///k" principal="alice@A.COM"';
const FROM_KEYTAB = { kind: "keytab", keytab: "/k", principal: "alice@A.COM" };
const files = makeFiles({ "/jaas.conf": `KafkaClient { ${PLAIN} required; ${KERBEROS_MODULE} required ${KEYTAB}; };` });

async function logIn(gssapi: FakeGssapi, lines: readonly string[], environment = {}): Promise<string | undefined> {
  const properties = ["security.protocol=SASL_PLAINTEXT", ...lines];
  const given = { bootstrapServer: undefined, properties, file: undefined, world: { environment, files } };
  const { login, warning } = readClientSettings({ ...given, tokenWorld: { getGssapi: () => gssapi } });
  const config = { principal: "kafka/host", keytab: undefined, nameRules: "DEFAULT", serviceName: undefined };
  const server = new GssapiExchange(await openKerberosService(Object.assign(new FakeGssapi(), { isMutual: gssapi.isMutual }), "L", config));
  let last: string | undefined;
  const send = async (message: Uint8Array): Promise<Uint8Array> => {
    const step = await server.step(message);
    if (step.kind === "failed") throw new Trouble({ code: "sasl-authentication-failed", message: step.answer, retryable: false });
    if (step.kind === "undecided") throw new Error(step.reason);
    last = step.kind;
    return step.message;
  };
  await login?.exchange(send, new SeededRandom(1), "host");
  expect([last, gssapi.openCount]).toEqual(["done", 0]);
  return warning;
}

test.each<[string[], object, string]>([
  [[jaas(KEYTAB), "sasl.kerberos.service.name=weir"], FROM_KEYTAB, "weir"],
  [[jaas('useTicketCache=true ticketCache="/c" serviceName=weir')], { kind: "cache", cache: "/c" }, "weir"],
  [["sasl.kerberos.keytab=/k", "sasl.kerberos.principal=alice@A.COM", "sasl.kerberos.kinit.cmd=x"], FROM_KEYTAB, "kafka"],
  [["sasl.kerberos.service.name=weir"], { kind: "cache" }, "weir"],
  [["sasl.mechanisms=gssapi"], { kind: "cache" }, "kafka"],
])("%p logs in", async (lines, source, service) => {
  const gssapi = new FakeGssapi();
  expect(await logIn(gssapi, lines)).toBeUndefined();
  expect(gssapi.asked).toMatchObject([{ source, target: `${service}/host@A.COM` }]);
});

test("the JAAS file's section KafkaClient counts", async () => {
  const gssapi = new FakeGssapi();
  await logIn(gssapi, [], { KAFKA_OPTS: "-Djava.security.auth.login.config=/jaas.conf" });
  expect(gssapi.asked).toMatchObject([{ source: FROM_KEYTAB }]);
});

test.each([
  [[jaas("storeKey=true")], "neither a keytab nor a ticket cache"],
  [[jaas(`${KEYTAB} serviceName=a`), "sasl.kerberos.service.name=b"], "differ"],
  [[], "sasl.mechanism is not set"],
])("%p is refused", (lines, message) => expect(logIn(new FakeGssapi(), lines)).rejects.toThrow(message));

test("an empty cache is followed by the keytab", async () => {
  const gssapi = new FakeGssapi();
  gssapi.failures.push("No Kerberos credentials available");
  await logIn(gssapi, [jaas(`useTicketCache=true ${KEYTAB}`)]);
  expect(gssapi.asked.map(({ source }) => source.kind)).toEqual(["cache", "keytab"]);
});

test("an expired ticket from a keytab is replaced, once", async () => {
  const gssapi = new FakeGssapi();
  gssapi.failures.push("Ticket expired");
  await logIn(gssapi, [jaas(KEYTAB)]);
  expect(gssapi.forgotten).toHaveLength(1);
  gssapi.failures.push("Ticket expired", "Ticket expired");
  await expect(logIn(gssapi, [jaas(KEYTAB)])).rejects.toThrow("the ticket has expired");
});

test("tickets are dropped after a refusal, and kept while the KDC is unreachable", async () => {
  const gssapi = new FakeGssapi();
  gssapi.failures.push("Cannot contact any KDC for realm 'A.COM'");
  await expect(logIn(gssapi, [jaas(KEYTAB)])).rejects.toThrow("the KDC cannot be reached");
  expect(gssapi.forgotten).toEqual([]);
  await expect(logIn(gssapi, [jaas(KEYTAB.replace("A.COM", "B.ORG"))])).rejects.toThrow("Authentication failed");
  expect([gssapi.forgotten.length, gssapi.openCount]).toEqual([1, 0]);
});

test("a broker that does not prove itself is refused", async () => {
  await expect(logIn(Object.assign(new FakeGssapi(), { isMutual: false }), [jaas(KEYTAB)])).rejects.toThrow("has not proved");
});
