/** Weir's listener, commands and links against MIT's KDC: what is refused, what the log says, and what goes on while the KDC hangs. */
import { afterAll, beforeAll, expect } from "bun:test";
import { copyFileSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import type { GssContext, TicketSource } from "../../../src/base/gssapi.ts";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { ignoreTrouble } from "../../../src/base/trouble.ts";
import { KERBEROS_MODULE } from "../../../src/config/security/kerberos-settings.ts";
import { SystemGssapi } from "../../../src/native/system-gssapi.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { newSaslAuthenticateRequest, saslAuthenticateApi } from "../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../../../src/protocol/messages/sasl-handshake.ts";
import { decodeResponse, encodeRequest, frame, KafkaConnection } from "../../support/kafka-connection.ts";
import { hasKdc, type Kdc, kdcMissing, REALM, startKdc } from "../../support/kerberos/kdc.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";

const TIMEOUT_MS = 300_000;
const BROKER = `kafka/localhost@${REALM}`;
const EMPTY = new Uint8Array(0);
const CHOICE = Uint8Array.of(1, 0, 0, 0);
const testKerberos = (name: string, body: () => Promise<void>): void =>
  testIf(hasKdc && hasWeir, hasKdc ? weirMissing : kdcMissing)(name, body, TIMEOUT_MS);

const stack = new AsyncDisposableStack();
let kdc: Kdc;
let gssapi: SystemGssapi;
let brokerKeytab: string;
let aliceKeytab: string;
let weir: WeirProcess;

function write(name: string, text: string, folder = mkdtempSync(join(kdc.folder, "files-"))): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const withKeytab = (keytab: string, principal: string): string =>
  `${KERBEROS_MODULE} required useKeyTab=true storeKey=true keyTab="${keytab}" principal="${principal}";`;
const changeConfiguration = (from: string, to: string): string =>
  write("krb5.conf", readFileSync(kdc.configuration, "utf8").replace(from, to));

interface Variation {
  readonly keytab?: string;
  readonly principal?: string;
  readonly settings?: Readonly<Record<string, string>>;
  readonly environment?: Readonly<Record<string, string>>;
}

/** No folder for a replay cache exists, as in a container that is read-only. */
function describeBroker({ keytab = brokerKeytab, principal = BROKER, settings, environment }: Variation) {
  const kafkaPort = getFreePortRun(1);
  return {
    kafkaPort,
    folder: mkdtempSync(join(kdc.folder, "broker-")),
    environment: { ...kdc.environment, KRB5RCACHEDIR: join(kdc.folder, "missing"), ...environment },
    settings: {
      listeners: `SASL_PLAINTEXT://127.0.0.1:${kafkaPort}`,
      "advertised.listeners": `SASL_PLAINTEXT://localhost:${kafkaPort}`,
      "listener.name.sasl_plaintext.gssapi.sasl.jaas.config": withKeytab(keytab, principal),
      "connection.failed.authentication.delay.ms": "0",
      wal: "memory:",
      "object.store": "memory:",
      ...settings,
    },
  };
}

const startBroker = async (variation: Variation = {}): Promise<WeirProcess> =>
  stack.adopt(await WeirProcess.start(describeBroker(variation)), (each) => each.kill());

const fromKeytab = (principal: string, keytab: string): TicketSource => ({ kind: "keytab", principal, keytab });

interface Begun {
  readonly context: GssContext;
  readonly token: Uint8Array;
}

async function begin(source = fromKeytab("alice", aliceKeytab), target = BROKER): Promise<Begun> {
  const context = stack.adopt(await gssapi.initiate(source, target), (each) => each.close());
  return { context, token: (await context.step(EMPTY)).token };
}

/** Undefined: the broker has refused. */
async function tryLogIn(broker: WeirProcess, { context, token }: Begun): Promise<KafkaConnection | undefined> {
  const connection = stack.use(await KafkaConnection.open(broker.kafkaPort));
  const send = (authBytes: Uint8Array) => connection.request(saslAuthenticateApi, 2, newSaslAuthenticateRequest({ authBytes }));
  await connection.request(saslHandshakeApi, 1, newSaslHandshakeRequest({ mechanism: "GSSAPI" }));
  const proof = await send(token);
  if (proof.errorCode === ErrorCodes.SASL_AUTHENTICATION_FAILED) return undefined;
  context.unwrap((await send((await context.step(proof.authBytes)).token)).authBytes);
  return (await send(context.wrap(CHOICE))).errorCode === ErrorCodes.NONE ? connection : undefined;
}

async function logIn(broker: WeirProcess, begun?: Begun): Promise<KafkaConnection> {
  const connection = await tryLogIn(broker, begun ?? (await begin()));
  if (connection === undefined) throw new Error(broker.logTail());
  return connection;
}

async function expectRefusal(broker: WeirProcess, begun: Begun, reason: string): Promise<void> {
  expect(await tryLogIn(broker, begun)).toBeUndefined();
  await broker.waitForLog(reason, 10_000);
  expect(broker.log()).toMatch(new RegExp(`login\\.failed.*${reason}.*remedy`));
}

function run(broker: WeirProcess, words: readonly string[], properties: readonly string[], environment = {}, stdin = "") {
  const file = write("client.properties", ["security.protocol=SASL_PLAINTEXT", ...properties].join("\n"));
  const command = [weirExecutable, ...words, "--bootstrap-server", `localhost:${broker.kafkaPort}`, "--command-config", file];
  return runTool(command, { environment: { ...kdc.environment, ...environment }, stdin });
}

const asAlice = (): string[] => [
  "sasl.mechanism=GSSAPI",
  "sasl.kerberos.service.name=kafka",
  `sasl.jaas.config=${withKeytab(aliceKeytab, "alice")}`,
];

/** Tickets end by the wall clock, which the library reads itself. */
const awaitWallMs = (wallMs: number) => askUntil(async () => Date.now() > wallMs, Boolean, 20_000);

beforeAll(async () => {
  if (!hasKdc || !hasWeir) return;
  kdc = stack.use(await startKdc());
  gssapi = new SystemGssapi(new SystemClock(), kdc.configuration);
  brokerKeytab = await kdc.addWithKeytab(BROKER);
  aliceKeytab = await kdc.addWithKeytab("alice");
  weir = await startBroker({ settings: { "sasl.kerberos.principal.to.local.rules": "RULE:[1:$1]" } });
}, TIMEOUT_MS);
afterAll(() => stack.disposeAsync());

testKerberos("a replayed token, a damaged one, a ticket for another service and a name without a rule are refused", async () => {
  const begun = await begin();
  await logIn(weir, begun);
  await expectRefusal(weir, begun, "the token is a replay");
  await expectRefusal(weir, { ...begun, token: begun.token.subarray(0, 100) }, "the Kerberos token is not valid");
  await kdc.addPrincipal("web/localhost");
  await kdc.changeKey("web/localhost");
  await expectRefusal(weir, await begin(undefined, "web/localhost"), "the ticket is for another service principal");
  await expectRefusal(weir, await begin(fromKeytab("app/one", await kdc.addWithKeytab("app/one"))), "no rule of sasl.kerberos");
  expect(weir.log()).toContain(`app/one@${REALM}`);
});

testKerberos("a ticket for another host is refused as such, also if the keytab has its key and the versions are equal", async () => {
  const keytab = await kdc.writeKeytab(BROKER, await kdc.addWithKeytab("kafka/other"));
  await expectRefusal(await startBroker({ keytab }), await begin(undefined, "kafka/other"), "the ticket is for another service principal");
});

testKerberos("the replay cache of KRB5RCACHENAME outlives a broker, and refuses all logins if it cannot be written", async () => {
  const startWith = (path: string) => startBroker({ environment: { KRB5RCACHENAME: `file2:${join(kdc.folder, path)}` } });
  const [first, begun] = [await startWith("replays"), await begin()];
  await logIn(first, begun);
  await first.kill();
  await expectRefusal(await startWith("replays"), begun, "the token is a replay");
  await expectRefusal(await startWith("missing/replays"), await begin(), "the replay cache cannot be written");
});

testKerberos("a Kerberos user gets a delegation token in the mapped name, and the logins are counted", async () => {
  const broker = await startBroker({
    settings: { "delegation.token.secret.key": "a key that only this test uses, for its tokens", "console.access": "open" },
  });
  expect((await run(broker, ["token", "create"], asAlice())).stdout).toMatch(/ User:alice /);
  expect(await broker.metrics()).toMatch(/weir_logins_total\{result="succeeded"\} [1-9]/);
});

testKerberos("the broker's own signed offer does not count as the client's choice", async () => {
  const { context, token } = await begin();
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const send = (authBytes: Uint8Array) => connection.request(saslAuthenticateApi, 2, newSaslAuthenticateRequest({ authBytes }));
  await connection.request(saslHandshakeApi, 1, newSaslHandshakeRequest({ mechanism: "GSSAPI" }));
  const offer = (await send((await context.step((await send(token)).authBytes)).token)).authBytes;
  expect(context.unwrap(offer)).toEqual(CHOICE);
  expect((await send(offer)).errorCode).toBe(ErrorCodes.SASL_AUTHENTICATION_FAILED);
});

testKerberos("the library takes any bytes, and no change makes a used token valid again", async () => {
  const random = new SeededRandom(1);
  const { token } = await begin();
  const offer = async (bytes: Uint8Array): Promise<boolean> => {
    const context = await gssapi.accept({ principal: BROKER, keytab: brokerKeytab });
    const step = await context.step(bytes).catch(ignoreTrouble);
    context.close();
    return step?.isComplete === true;
  };
  expect(await offer(token)).toBe(true);
  for (let round = 0; round < 1000; round++) {
    const changed = token.slice(0, round % 4 === 0 ? random.nextInt(token.length) : token.length);
    changed[random.nextInt(token.length)] = random.nextInt(256);
    expect([round, await offer(changed)]).toEqual([round, false]);
  }
});

testKerberos("after SaslHandshake 0 the tokens are bare, and the last one gets no answer", async () => {
  const { context, token } = await begin();
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await connection.request(saslHandshakeApi, 0, newSaslHandshakeRequest({ mechanism: "GSSAPI" }));
  const step = await context.step(await connection.exchange(token));
  expect(context.unwrap(await connection.exchange(step.token))).toEqual(CHOICE);
  // A client sends its first request without waiting, so both can arrive together.
  const request = encodeRequest(metadataApi, 12, newMetadataRequest({ topics: null }), 7, "early");
  connection.sendBytes(Buffer.concat([frame(context.wrap(CHOICE)), frame(request)]));
  expect(decodeResponse(metadataApi, 12, await connection.nextAnswer(), 7).brokers).toHaveLength(1);
});

testKerberos("a wrong keytab and a changed key version are refused, and a new keytab needs no restart", async () => {
  const principal = `changing/localhost@${REALM}`;
  const keytab = await kdc.addWithKeytab(principal);
  const broker = await startBroker({ keytab, principal });
  await kdc.administer(REALM, "delete_principal", principal);
  await kdc.addPrincipal(principal);
  await expectRefusal(broker, await begin(undefined, principal), "the key in the keytab does not decrypt the ticket");
  await kdc.changeKey(principal);
  await gssapi.forgetTickets(fromKeytab("alice", aliceKeytab));
  await expectRefusal(broker, await begin(undefined, principal), "the keytab lacks the key version of the ticket");
  writeFileSync(keytab, "damaged");
  await expectRefusal(broker, await begin(undefined, principal), "the keytab cannot be read");
  copyFileSync(await kdc.writeKeytab(principal), keytab);
  await logIn(broker, await begin(undefined, principal));
});

testKerberos("the right key logs in under another key version, and its token only once", async () => {
  const principal = `renumbered/localhost@${REALM}`;
  const broker = await startBroker({ keytab: await kdc.addWithKeytab(principal), principal });
  await kdc.administer(REALM, "modify_principal", "-kvno", "300", principal);
  const begun = await begin(undefined, principal);
  await logIn(broker, begun);
  await expectRefusal(broker, begun, "the token is a replay");
});

testKerberos("a skewed clock and an expired ticket are refused, and a keytab gives new tickets by itself", async () => {
  const strict = changeConfiguration("[libdefaults]", "[libdefaults]\nclockskew = 1");
  const broker = await startBroker({ environment: { KAFKA_OPTS: `-Djava.security.krb5.conf=${strict}` } });
  const brief = fromKeytab("brief", await kdc.addWithKeytab("brief"));
  await kdc.administer(REALM, "modify_principal", "-maxlife", "3s", "brief");
  // An old authenticator is what a client with a slow clock sends.
  const [expired, skewed] = [await begin(brief), await begin()];
  await awaitWallMs(Date.now() + 5100);
  await expectRefusal(broker, skewed, "the clock skew");
  await expectRefusal(broker, expired, "the ticket has expired");
  await logIn(weir, await begin(brief));
});

testKerberos("an unusable keytab and a missing library stop the start, and the doctor names them", async () => {
  const noLibrary = { LD_LIBRARY_PATH: join(write("libgssapi_krb5.so.2", ""), "..") };
  const cases: readonly (readonly [Variation, cause: string, exitCode: number])[] = [
    [{ keytab: join(kdc.folder, "missing") }, "the keytab cannot be read", 1],
    [{ keytab: aliceKeytab }, "the keytab has no key of the broker's principal", 2],
    [{ environment: noLibrary }, "libgssapi-krb5-2", 2],
    [{ environment: { KAFKA_OPTS: `-Djava.security.krb5.conf=${join(kdc.folder, "missing")}` } }, "cannot be read: ENOENT", 1],
  ];
  for (const [variation, cause, exitCode] of cases) {
    const broker = stack.adopt(WeirProcess.spawn(describeBroker(variation)), (each) => each.kill());
    expect([await broker.waitExit(), broker.log()]).toEqual([exitCode, expect.stringContaining(cause)]);
  }
  const askDoctor = async (variation: Variation): Promise<unknown> => {
    const { settings, environment, folder } = describeBroker(variation);
    const file = write(
      "weir.properties",
      Object.entries(settings)
        .map(([key, value]) => `${key}=${value}\n`)
        .join(""),
    );
    const { stdout } = await runTool([weirExecutable, "doctor", "--config", file, "--output", "json"], { environment, cwd: folder });
    return JSON.parse(stdout).find(({ check }: { check: string }) => check.startsWith("Kerberos"));
  };
  expect(await askDoctor({})).toMatchObject({ verdict: "ok" });
  expect(await askDoctor({ settings: { "sasl.kerberos.service.name": "other" } })).toMatchObject({ verdict: "warning" });
  expect(await askDoctor({ environment: noLibrary })).toMatchObject({ verdict: "failed", remedy: expect.stringContaining("krb5-libs") });

  const { folder } = describeBroker({});
  const open = stack.adopt(await WeirProcess.start({ folder, environment: noLibrary }), (each) => each.kill());
  expect((await run(open, ["topic", "list"], ["security.protocol=PLAINTEXT"], noLibrary)).exitCode).toBe(0);
  expect((await run(weir, ["topic", "list"], asAlice(), noLibrary)).stderr).toContain("libgssapi-krb5-2");
});

testKerberos("the console and /iceberg of a broker with only GSSAPI are not open", async () => {
  for (const path of ["/api/v1/topics", "/iceberg/v1/config"]) {
    expect([path, (await fetch(`http://127.0.0.1:${weir.httpPort}${path}`)).status]).toEqual([path, 401]);
  }
});

testKerberos("commands log in with the settings of Java and of librdkafka, and name the cause of a failure", async () => {
  const cache = await kdc.kinit("alice", aliceKeytab);
  const fromCache = [`sasl.jaas.config=${KERBEROS_MODULE} required useTicketCache=true;`];
  const ofLibrdkafka = (principal: string) => [
    "sasl.mechanisms=GSSAPI",
    `sasl.kerberos.keytab=${aliceKeytab}`,
    `sasl.kerberos.principal=${principal}`,
  ];
  const noKdc = changeConfiguration(`:${kdc.port}`, `:${getFreePortRun(1)}`);
  const cases: readonly (readonly [properties: readonly string[], environment: object, cause: string])[] = [
    [asAlice(), {}, ""],
    [fromCache, { KRB5CCNAME: cache }, ""],
    [ofLibrdkafka("alice"), {}, ""],
    [fromCache, {}, "there is no ticket"],
    [ofLibrdkafka("bob"), {}, "the keytab cannot be read, or has no key of the principal"],
    [[...asAlice(), "sasl.kerberos.service.name=unknown"], {}, "the KDC does not know the service principal"],
    [asAlice(), { KRB5_CONFIG: noKdc }, "the KDC cannot be reached"],
  ];
  for (const [properties, environment, cause] of cases) {
    const { exitCode, stderr } = await run(weir, ["topic", "list"], properties, environment);
    expect([exitCode, stderr]).toEqual(cause === "" ? [0, ""] : [1, expect.stringContaining(cause)]);
  }
});

/** A broker whose link "old" leads to `weir`. */
function startLinked(environment = {}): Promise<WeirProcess> {
  const lines = [`bootstrap.servers=localhost:${weir.kafkaPort}`, "security.protocol=SASL_PLAINTEXT", ...asAlice()];
  return startBroker({ settings: { "link.dir": join(write("old.properties", lines.join("\n")), "..") }, environment });
}

testKerberos("a link copies from a source with Kerberos", async () => {
  const there = await logIn(weir);
  await createTopicRaw(there, "orders");
  await produceValues(there, "orders", 0, ["copied"]);
  const broker = await startLinked();
  expect(await run(broker, ["link", "create", "old", "--topic", "orders"], asAlice())).toMatchObject({ exitCode: 0 });
  const here = await logIn(broker);
  const records = await askUntil(
    () => fetchAll(here, "orders", 0).catch(() => []),
    (each) => each.length > 0,
    30_000,
  );
  expect(records.map(({ value }) => String(value))).toEqual(["copied"]);
});

testKerberos("while the KDC of a link hangs, clients log in and produce, and the broker stops in order", async () => {
  const port = getFreePortRun(1);
  const asked = Promise.withResolvers<void>();
  const held: Socket[] = [];
  const silent = createServer((socket) => {
    held.push(socket.on("error", () => {}));
    asked.resolve();
  }).listen(port, "127.0.0.1");
  stack.defer(() => {
    for (const socket of held) socket.destroy();
    silent.close();
  });
  const broker = await startLinked({ KRB5_CONFIG: changeConfiguration(`:${kdc.port}`, `:${port}`) });
  const creating = run(broker, ["link", "create", "old"], asAlice());
  await asked.promise;
  const connections = [];
  for (const begun of await Promise.all(Array.from({ length: 10 }, () => begin()))) connections.push(logIn(broker, begun));
  await createTopicRaw(await logIn(broker), "own");
  for (const connection of await Promise.all(connections)) expect((await produceValues(connection, "own", 0, ["a"])).errorCode).toBe(0);
  expect(Bun.peek.status(creating)).toBe("pending");
  expect((await creating).stderr).toMatch(/cannot authenticate to the source.*the KDC cannot be reached/s);
  expect(await broker.stop()).toBe(0);
});
