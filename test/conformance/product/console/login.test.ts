/** Logins at two brokers of one cluster, one of them with https, and at a broker that was only opened for Prometheus. */
import { afterAll, beforeAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { TestAuthority } from "../../../support/certificates.ts";
import { askUntil } from "../../../support/local-brokers.ts";
import { getFreePortRun } from "../../../support/ports.ts";
import { basicLogin, passwordOf } from "../../../support/secured-broker.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { TokenIssuer } from "../../../support/token-issuer.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
const ROOT = { authorization: basicLogin("root") };
const folder = new TemporaryFolder("login");
const authority = new TestAuthority();
let issuer: TokenIssuer;
let plain: WeirProcess;
let secure: WeirProcess;

function file(name: string, text: string): string {
  writeFileSync(join(folder.path, name), text);
  return join(folder.path, name);
}

async function startBroker(nodeId: number, scheme: string): Promise<WeirProcess> {
  const [kafkaPort, httpPort] = [getFreePortRun(1), getFreePortRun(1)];
  const { key, cert } = authority.issue("localhost");
  const settings = {
    "node.id": String(nodeId),
    "cluster.brokers": "many",
    "peer.listener": "127.0.0.1:0",
    listeners: `SASL_PLAINTEXT://127.0.0.1:${kafkaPort}`,
    "http.listener": `${scheme}://127.0.0.1:${httpPort}`,
    wal: `file:wal-${nodeId}?size=64MiB`,
    "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
    "sasl.oauthbearer.jwks.endpoint.url": issuer.keysUrl,
    "sasl.oauthbearer.expected.issuer": issuer.name,
    "sasl.oauthbearer.expected.audience": issuer.audience,
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:root",
    ...(scheme === "https" && {
      "ssl.keystore.location": file("broker.pem", key + cert),
      "ssl.truststore.location": file("ca.pem", authority.cert),
      "listener.name.http.ssl.client.auth": "requested",
    }),
  };
  const args = ["root", "vera"].flatMap((user) => [
    "--add-scram",
    `SCRAM-SHA-512=[name=${user},password-file=${file(user, passwordOf(user))}]`,
  ]);
  return WeirProcess.spawn({ folder: folder.path, kafkaPort, httpPort, settings, args });
}

beforeAll(async () => {
  if (!hasWeir) return;
  issuer = await TokenIssuer.start();
  plain = await startBroker(1, "http");
  await plain.waitForLog("console.started");
  secure = await startBroker(2, "https");
  await secure.waitForLog("console.started");
}, 300_000);

afterAll(async () => {
  await Promise.all([plain?.kill(), secure?.kill(), issuer?.[Symbol.asyncDispose]()]);
  folder[Symbol.dispose]();
});

function ask(weir: WeirProcess, route: string, headers: Record<string, string> = {}, body?: unknown, more: object = {}) {
  const [method, path] = route.split(" ");
  return fetch(`${weir === secure ? "https" : "http"}://127.0.0.1:${weir.httpPort}/api/v1${path}`, {
    method,
    headers: { "content-type": "application/json", ...headers },
    body: body === undefined ? null : JSON.stringify(body),
    tls: { ca: authority.cert },
    ...more,
  } as RequestInit);
}

const read = async (asked: Promise<Response>) => ({ status: (await asked).status, ...((await (await asked).json()) as object) });

async function logIn(weir: WeirProcess, user: string): Promise<{ cookie: string }> {
  const answer = await ask(weir, "POST /session", {}, { user, password: passwordOf(user) });
  const [cookie = "", ...attributes] = (answer.headers.get("set-cookie") ?? "").split("; ");
  expect(attributes.sort()).toEqual(["HttpOnly", "Max-Age=43200", "Path=/", "SameSite=Strict", ...(weir === secure ? ["Secure"] : [])]);
  return { cookie };
}

check("a stranger is refused with the setting's name, and a wrong password is logged", async () => {
  expect(secure.log()).toContain(`the console at https://127.0.0.1:${secure.httpPort}/ needs a login`);
  for (const path of ["/topics", "/openapi.json", "/session/..%2Ftopics", "/%74opics", "/session/"]) {
    expect(await read(ask(plain, `GET ${path}`))).toMatchObject({ status: 401, message: expect.stringContaining("console.access=auto") });
  }
  const wrong = await read(ask(plain, "POST /session", {}, { user: "vera", password: "guess" }));
  expect(wrong).toMatchObject({ status: 401, code: "login-failed" });
  expect(await read(ask(plain, "POST /session", {}, { user: "nobody", password: "guess" }))).toEqual(wrong);
  await plain.waitForLog("login.failed");
  expect(plain.log()).not.toContain("guess");
});

check("a password, a token and a client certificate each name the user", async () => {
  const { cert, key } = authority.issue("grafana");
  const answers = [
    ask(plain, "GET /session", ROOT),
    ask(plain, "GET /session", { authorization: `Bearer ${await issuer.issue()}` }),
    ask(secure, "GET /session", {}, undefined, { tls: { ca: authority.cert, cert, key } }),
    ask(plain, "GET /session", { authorization: `Bearer ${issuer.issueUnsigned()}` }),
  ];
  expect(await Promise.all(answers.map(read))).toMatchObject([
    { principal: "User:root", by: "password" },
    { principal: "User:alice", by: "token" },
    { principal: "User:CN=grafana", by: "certificate" },
    { status: 401 },
  ]);
});

check("the other broker accepts a cookie, until the password changes", async () => {
  const [vera, root] = await Promise.all([logIn(plain, "vera"), logIn(secure, "root")]);
  expect(await read(ask(secure, "GET /session", vera))).toMatchObject({ principal: "User:vera", by: "cookie" });
  const renamed = { cookie: vera.cookie.replace(/=[^.]*/, `=${Buffer.from("root").toString("base64url")}`) };
  expect((await ask(secure, "GET /topics", renamed)).status).toBe(401);
  const events = await ask(plain, "GET /events", vera);
  expect(events.status).toBe(200);
  expect((await ask(plain, "POST /access/users/password", root, { name: "vera", password: "new" })).ok).toBe(true);
  await plain.waitForLog('"User:root" did AlterUserScramCredentials');
  await events.text();
  for (const weir of [plain, secure]) expect((await ask(weir, "GET /topics", vera)).status).toBe(401);
  expect((await ask(plain, "DELETE /session", root)).headers.get("set-cookie")).toContain("Max-Age=0");
  expect((await ask(plain, "GET /topics", root)).status).toBe(401);
  await askUntil(async () => (await ask(secure, "GET /topics", root)).status === 401, Boolean);
});

check("the Iceberg catalog takes the same logins, and the other broker accepts its token and has its new table", async () => {
  const askCatalog = (weir: WeirProcess, route: string, headers: Record<string, string>, more?: object) =>
    ask(weir, route.replace(" ", " /../../iceberg/v1"), headers, undefined, more);
  const issued = await askCatalog(plain, "POST /oauth/tokens", ROOT, { body: "grant_type=client_credentials" });
  const token = { authorization: `Bearer ${((await issued.json()) as { access_token: string }).access_token}` };
  await ask(plain, "POST /topics", ROOT, { name: "orders", partitions: 1, settings: { "weir.table": "append" } });
  const table = "GET /namespaces/kafka/tables/orders";
  await askUntil(async () => (await askCatalog(plain, table, token)).ok, Boolean);
  const answers = await Promise.all([
    askCatalog(secure, table, token),
    askCatalog(secure, table, { ...token, "if-none-match": (await askCatalog(plain, table, token)).headers.get("etag")! }),
    askCatalog(plain, "GET /config", { authorization: `Bearer ${await issuer.issue()}` }),
    askCatalog(secure, "GET /config", {}, { tls: { ca: authority.cert, ...authority.issue("grafana") } }),
    askCatalog(secure, "GET /config", {}),
  ]);
  expect(answers.map(({ status }) => status)).toEqual([200, 304, 200, 200, 401]);
  expect(await read(ask(secure, "GET /topics/orders/table", ROOT))).toMatchObject({
    readers: { duckdb: expect.stringContaining(`ENDPOINT 'https://127.0.0.1:${secure.httpPort}/iceberg', CLIENT_ID 'root'`) },
  });
});

check("only records may be larger than 1 MiB", async () => {
  const large = "x".repeat(10_500_000);
  const created = await ask(secure, "POST /topics", ROOT, { name: "large", partitions: 1, settings: { "max.message.bytes": "11000000" } });
  expect(created.ok).toBe(true);
  const raw = { ...ROOT, "content-type": "application/octet-stream" };
  expect(await read(ask(secure, "POST /topics/large/records", raw, undefined, { body: large }))).toMatchObject({ status: 200 });
  for (const weir of [plain, secure]) {
    expect(await read(ask(weir, "POST /topics", ROOT, large.slice(0, 2 ** 20)))).toMatchObject({ status: 413, code: "body-too-large" });
  }
});

check("one user has at most 32 event streams, and a drain ends them", async () => {
  const streams = await Promise.all(Array.from({ length: 32 }, () => ask(secure, "GET /events", ROOT)));
  expect(new Set(streams.map(({ status }) => status))).toEqual(new Set([200]));
  expect(await read(ask(secure, "GET /events", ROOT))).toMatchObject({ status: 429, code: "too-many-requests" });
  expect((await ask(secure, "GET /topics", ROOT)).status).toBe(200);
  const [exitCode] = await Promise.all([secure.stop(), ...streams.map((stream) => stream.text())]);
  expect(exitCode).toBe(0);
});

check("beside SASL and without an authorizer, only the probes need no login, and a logout outlasts a restart", async () => {
  using place = new TemporaryFolder("login-everywhere");
  const args = ["--add-scram", `SCRAM-SHA-512=[name=root,password-file=${file("root", passwordOf("root"))}]`];
  const settings = { "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "SCRAM-SHA-512" };
  await using first = await WeirProcess.start({ folder: place.path, settings, args });
  const paths = ["/metrics", "/metrics/targets", "/api/v1/topics", "/registry/subjects", "/iceberg/v1/config", "/topics", "/v3/clusters"];
  const listOpen = async (headers = {}) => {
    const all = ["/healthz", "/readyz", ...paths];
    const answers = await Promise.all(all.map((path) => fetch(`http://127.0.0.1:${first.httpPort}${path}`, { headers })));
    return all.filter((_, index) => answers[index]!.ok);
  };
  const [ended, kept] = [await logIn(first, "root"), await logIn(first, "root")];
  const open = { toStrangers: await listOpen(), toUsers: (await listOpen(ROOT)).slice(2) };
  await ask(first, "DELETE /session", ended);
  await first.kill();
  await using second = await WeirProcess.start({ folder: place.path, settings });
  const readStatus = async (cookie: Record<string, string>) => (await ask(second, "GET /topics", cookie)).status;
  expect({ ...open, ended: await readStatus(ended), kept: await readStatus(kept) }).toEqual({
    toStrangers: ["/healthz", "/readyz"],
    toUsers: paths,
    ended: 401,
    kept: 200,
  });
});

check("a listener on all addresses shows metrics as before, and nothing new", async () => {
  const httpPort = getFreePortRun(1);
  const settings = { "http.listener": `0.0.0.0:${httpPort}`, wal: "memory:", "object.store": "memory:" };
  await using weir = await WeirProcess.start({ folder: folder.path, httpPort, settings });
  expect(await weir.metrics()).toContain("weir_connections");
  expect(await read(ask(weir, "GET /topics"))).toMatchObject({
    status: 401,
    message: expect.stringContaining("console.access=auto, and http.listener is not on loopback"),
    remedy: expect.stringContaining("--add-scram"),
  });
});

check("with certificates only, the start warns that passwords work over HTTP, and a setting refuses them", async () => {
  const { key, cert } = authority.issue("localhost");
  const args = ["--add-scram", `SCRAM-SHA-512=[name=root,password-file=${file("root", passwordOf("root"))}]`];
  const start = async (more: Record<string, string>) => {
    const [kafkaPort, httpPort] = [getFreePortRun(1), getFreePortRun(1)];
    const settings = {
      listeners: `SSL://127.0.0.1:${kafkaPort}`,
      "ssl.client.auth": "required",
      "ssl.keystore.location": file("only.pem", key + cert),
      "ssl.truststore.location": file("ca.pem", authority.cert),
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": "User:root",
      wal: "file:wal-only?size=64MiB",
      "object.store": "file:objects-only",
      ...more,
    };
    const weir = WeirProcess.spawn({ folder: folder.path, kafkaPort, httpPort, settings, args });
    await weir.waitForLog("console.started");
    return weir;
  };
  const credentials = { user: "root", password: passwordOf("root") };
  await using before = await start({});
  await before.waitForLog("stored SCRAM passwords still work over HTTP");
  const cookie = (await ask(before, "POST /session", {}, credentials)).headers.get("set-cookie")!.split(";")[0]!;
  expect((await ask(before, "GET /topics", { cookie })).status).toBe(200);
  await before.stop();

  await using after = await start({ "http.passwords.enable": "false" });
  expect(after.log()).not.toContain("still work over HTTP");
  expect(await read(ask(after, "GET /topics", ROOT))).toMatchObject({
    status: 401,
    message: expect.stringContaining("http.passwords.enable"),
  });
  const others = ["/metrics", "/registry/subjects"].map((path) => fetch(`http://127.0.0.1:${after.httpPort}${path}`, { headers: ROOT }));
  const answers = await Promise.all([ask(after, "GET /topics", { cookie }), ask(after, "POST /session", {}, credentials), ...others]);
  expect(answers.map(({ status }) => status)).toEqual([401, 401, 401, 401]);
});
