import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { type LoginParts, Logins } from "../../../../src/console/access/logins.ts";
import type { ConsoleServices } from "../../../../src/console/console-services.ts";
import { HttpAuthenticator } from "../../../../src/console/http-authenticator.ts";
import { makeCatalogApp } from "../../../../src/console/iceberg/catalog-app.ts";
import { answerRoute, ROUTES } from "../../../../src/console/iceberg/catalog-routes.ts";
import { TABLE_POINTERS } from "../../../../src/metadata/maps/table-pointers.ts";
import { PatternType } from "../../../../src/security/acl.ts";
import { ALLOW_ALL, type Authorizer, nameOf, Operation } from "../../../../src/security/authorizer.ts";
import { CredentialStore } from "../../../../src/security/credential-store.ts";
import { OAuthExchange } from "../../../../src/security/sasl/oauth-exchange.ts";
import { PasswordHasher } from "../../../../src/security/sasl/password-hasher.ts";
import { PlainExchange } from "../../../../src/security/sasl/plain-exchange.ts";
import { makeCredential, saltPassword } from "../../../../src/security/scram.ts";
import { addTenant } from "../../support/add-tenant.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";
import { makeRequestMemory } from "../../support/http-memory.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";
import { GuardedApi, SECURED, topicAcl } from "../../support/registry-guards.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const TABLES = "/iceberg/v1/namespaces/kafka/tables";
const METADATA = '{"current-snapshot-id":9223372036854775807}';
const LOGIN = "console.access=login";
const BUCKET = "table.store=s3://lake/t?endpoint=http://127.0.0.1:1";
const EXCHANGE = "urn:ietf:params:oauth:grant-type:token-exchange";
const SESSION_MS = 12 * 3_600_000;
const CALLER = { remote: "127.0.0.1:1", isNamed: true, memory: makeRequestMemory(new ManualClock()) };

type HeaderValues = Record<string, string>;
const basic = (text: string): HeaderValues => ({ authorization: `Basic ${Buffer.from(text).toBase64()}` });
const bearer = (token: string): HeaderValues => ({ authorization: `Bearer ${token}` });

/** A broker with the user vera. `permissions`: all that is allowed, as "User:vera READ orders". */
class Scene {
  readonly clock = new ManualClock();
  readonly metadata = new FakeMetadata();
  readonly credentials = new CredentialStore({ metadata: this.metadata, random: new SeededRandom(1) });
  readonly denials: string[] = [];
  readonly failedLogins: (string | undefined)[] = [];
  readonly services: ConsoleServices;
  readonly parts: LoginParts;
  isBanned = false;
  readText = async (): Promise<string> => METADATA;

  constructor(settings = "", permissions?: readonly string[]) {
    const { clock, metadata, credentials } = this;
    const overrides = settings.split(" ").filter(Boolean);
    const { config } = loadConfig({ environment: {}, overrides, inMemory: true, memoryLimitBytes: 2 ** 32, hostName: "h" });
    const isAllowed: Authorizer["isAllowed"] = ({ principal, groups = [] }, operation, _, name, isQuiet) => {
      if (groups.some((group) => permissions!.includes(`${group} ${nameOf(Operation, operation)} ${name}`))) return true;
      const asked = `${principal} ${nameOf(Operation, operation)} ${name}`;
      if (!permissions!.includes(asked) && !isQuiet) this.denials.push(asked);
      return permissions!.includes(asked);
    };
    const authorizer = permissions === undefined ? ALLOW_ALL : { ...ALLOW_ALL, isEnabled: true, isAllowed };
    const random = new SeededRandom(2);
    const loadCatalog: ConsoleServices["loadCatalog"] = async () => ({
      readMetadataText: () => this.readText(),
      vendAccess: async (location, principal) => ({ "s3.session-token": `${principal} at ${location}` }),
    });
    const known = { config, clock, random, metadata, authorizer, loadCatalog, logger: new RecordingLogger() };
    this.services = known as unknown as ConsoleServices;
    const failures = { note: ({ user }: { user?: string | undefined }) => this.failedLogins.push(user), isBanned: () => this.isBanned };
    const takesPasswords = config.getBoolean("http.passwords.enable");
    const authenticator = new HttpAuthenticator({ clock, random, toName: String, failures, takesPasswords });
    authenticator.follow({
      authorizer,
      takesAnonymous: () => false,
      getUsersToken: () => ({}),
      startLogin: () => new PlainExchange({ store: credentials, hasher: new PasswordHasher(), listed: new Map() }),
      startTokenLogins: () => [
        new OAuthExchange({
          check: async (token) =>
            token === "signed"
              ? { kind: "valid", user: "vera", groups: ["Group:staff"], expiresAtMs: Number.MAX_SAFE_INTEGER }
              : { kind: "refused", reason: "foreign" },
        }),
      ],
    });
    this.parts = { authenticator, credentials, listener: "http" };
  }

  async setPassword(password: string): Promise<this> {
    const [mechanism, salt] = ["SCRAM-SHA-512", Buffer.from("salt")] as const;
    const saltedPassword = await saltPassword(mechanism, password, salt, 2);
    await this.credentials.change(
      "vera",
      [{ mechanism, credential: makeCredential(mechanism, { saltedPassword, salt, iterations: 2 }) }],
      1,
    );
    return this;
  }

  /** The table of the topic NAME.v1. */
  async commit(name: string, metadataFile = "metadata/1.json"): Promise<void> {
    const { metadata } = this;
    const { topicId } = metadata.image.getTopic(`${name}.v1`) ?? metadata.addTopic(`${name}.v1`);
    const pointer = { topicId, location: `s3://lake/t/${name}`, metadataFile, home: "" };
    await metadata.alterConfigs([TABLE_POINTERS.change(metadata.image, name, [[name, pointer]])]);
  }

  /** Each request meets a new process. */
  async ask(path: string, headers: HeaderValues = {}, init: RequestInit = {}) {
    const request = new Request(`http://localhost:8080${path}`, { ...init, headers: { host: "localhost:8080", ...headers } });
    const answer = await makeCatalogApp(this.services, this.parts)(request, { ...CALLER, authorization: headers.authorization });
    const text = await answer.text();
    const json = text === "" ? undefined : JSON.parse(text);
    return { status: answer.status, headers: answer.headers, text, json, error: `${answer.status} ${json?.error?.type ?? json?.error}` };
  }

  askToken(form: Record<string, string>, headers: HeaderValues = {}) {
    const body = new URLSearchParams({ grant_type: "client_credentials", ...form });
    return this.ask("/iceberg/v1/oauth/tokens", headers, { method: "POST", body });
  }

  async logIn(): Promise<string> {
    return (await this.askToken({ client_id: "vera", client_secret: "a:b" })).json.access_token;
  }

  async listNames(query = "", headers: HeaderValues = {}): Promise<[string[], string | null]> {
    const { json } = await this.ask(TABLES + query, headers);
    return [json.identifiers.map(({ name }: { name: string }) => name), json["next-page-token"]];
  }
}

test("the configuration names the bucket, and each endpoint that it lists answers", async () => {
  const scene = new Scene(BUCKET);
  await scene.commit("orders");
  const { defaults, endpoints } = (await scene.ask("/iceberg//v1/config?warehouse=")).json;
  expect(defaults).toMatchObject({ "s3.endpoint": "http://127.0.0.1:1", "s3.path-style-access": "true" });
  expect(endpoints).toHaveLength(7);
  for (const [method, pattern] of (endpoints as string[]).map((endpoint) => endpoint.split(" "))) {
    const path = pattern!.replace("/{prefix}", "").replace("{namespace}", "kafka").replace("{table}", "orders");
    expect([path, (await scene.ask(`/iceberg${path}`, {}, { method: method! })).status]).toEqual([path, method === "HEAD" ? 204 : 200]);
  }
});

test("a table's metadata keeps its 64 bits, and is sent again only after a commit", async () => {
  const scene = new Scene();
  await scene.commit("orders");
  const { text, json, headers } = await scene.ask(`${TABLES}/orders`);
  expect([text.includes(METADATA), json["metadata-location"], json.config]).toEqual([true, "s3://lake/t/orders/metadata/1.json", {}]);
  const known = { "if-none-match": headers.get("etag")! };
  expect((await scene.ask(`${TABLES}/orders`, known)).status).toBe(304);
  await scene.commit("orders", "metadata/2.json");
  expect((await scene.ask(`${TABLES}/orders`, known)).json["metadata-location"]).toEndWith("2.json");
});

test("with a role, each load has credentials for the reader and the table", async () => {
  const scene = await new Scene(`${LOGIN} ${BUCKET} table.credentials.role=arn:aws:iam::1:role/r`).setPassword("a:b");
  await scene.commit("orders");
  const { json, headers } = await scene.ask(`${TABLES}/orders`, basic("vera:a:b"));
  expect([json.config["s3.session-token"], headers.get("etag")]).toEqual(["User:vera at s3://lake/t/orders", null]);
  const renewed = await scene.ask(`/iceberg/${json.config["client.refresh-credentials-endpoint"]}`, basic("vera:a:b"));
  expect(renewed.json).toEqual({ "storage-credentials": [{ prefix: "s3://lake/t/orders", config: json.config }] });
});

test("what another broker has just written is not missed, and an unreadable log is not an absent table", async () => {
  const scene = new Scene();
  let commits = 0;
  scene.metadata.readOn = () => scene.commit("orders", `${++commits}.json`).then(() => true);
  expect(await scene.listNames()).toEqual([["orders"], null]);
  expect((await scene.ask(`${TABLES}/orders`)).json["metadata-location"]).toEndWith("/2.json");
  scene.metadata.readOn = async () => false;
  for (const path of [TABLES, `${TABLES}/other`]) expect((await scene.ask(path)).error).toBe("503 ServiceUnavailableException");
});

test("a metadata file that cannot be read is the server's failure", async () => {
  const scene = new Scene();
  await scene.commit("orders");
  for (const retryable of [true, false]) {
    scene.readText = () => Promise.reject(new Trouble({ code: "bucket-not-found", message: "no bucket", retryable }));
    expect((await scene.ask(`${TABLES}/orders`)).status).toBe(retryable ? 503 : 500);
  }
});

test("pages have each table once, and none whose topic is gone or was created again", async () => {
  const scene = new Scene();
  for (const name of ["d", "b", "gone", "a", "c"]) await scene.commit(name);
  await scene.metadata.deleteTopics([scene.metadata.image.getTopic("gone.v1")!.topicId]);
  scene.metadata.addTopic("gone.v1");
  expect(await scene.listNames("?pageToken=&pageSize=2")).toEqual([["a", "b"], "b"]);
  expect(await scene.listNames("?pageToken=b&pageSize=2")).toEqual([["c", "d"], null]);
  expect((await scene.ask(`${TABLES}/gone`)).error).toBe("404 NoSuchTableException");
});

test("a table is found by its name in any case, as SQL finds names", async () => {
  const scene = new Scene();
  await scene.commit("orders");
  const { status, text } = await scene.ask(`${TABLES}/Orders`);
  expect([status, text]).toEqual([200, (await scene.ask(`${TABLES}/orders`)).text]);
});

test("the groups of an issuer's token count", async () => {
  const scene = new Scene("", ["Group:staff DESCRIBE orders.v1"]);
  for (const name of ["orders", "salaries"]) await scene.commit(name);
  expect(await scene.listNames("", bearer("signed"))).toEqual([["orders"], null]);
});

test("DESCRIBE on the topic shows a table, and READ loads it", async () => {
  const permissions = ["DESCRIBE open.v1", "READ open.v1", "DESCRIBE seen.v1"].map((right) => `User:vera ${right}`);
  const scene = await new Scene(LOGIN, permissions).setPassword("a:b");
  const vera = bearer(await scene.logIn());
  const absent = (await scene.ask(`${TABLES}/hidden`, vera)).text;
  for (const name of ["open", "seen", "hidden"]) await scene.commit(name);
  expect([await scene.listNames("", vera), scene.denials]).toEqual([[["open", "seen"], null], []]);
  const tryAll = async (name: string) => [
    (await scene.ask(`${TABLES}/${name}`, vera, { method: "HEAD" })).status,
    (await scene.ask(`${TABLES}/${name}`, vera)).status,
    (await scene.ask(`${TABLES}/${name}/credentials`, vera)).status,
  ];
  expect([...(await tryAll("open")), ...(await tryAll("seen")), ...(await tryAll("hidden"))]).toEqual([
    204, 200, 200, 204, 403, 403, 404, 404, 404,
  ]);
  expect((await scene.ask(`${TABLES}/hidden`, vera)).text).toBe(absent);
  expect([...new Set(scene.denials)]).toEqual(["User:vera READ seen.v1", "User:vera DESCRIBE hidden.v1"]);
});

test.each([
  ["GET", "/iceberg/v1/namespaces/other", "404 NoSuchNamespaceException", "all tables are in kafka"],
  ["GET", "/iceberg/v1/namespaces?parent=other", "404 NoSuchNamespaceException", "all tables are in kafka"],
  ["GET", "/iceberg/v1/namespaces/other/tables/orders", "404 NoSuchTableException", "all tables are in kafka"],
  ["GET", "/iceberg/v1/namespaces/kafka/views/orders", "404 NoSuchViewException", "no views"],
  ["GET", `${TABLES}/%E0%A4`, "404 NoSuchTableException", "weir table list"],
  ["GET", `${TABLES}?pageSize=0`, "400 BadRequestException", "pageSize"],
  ["GET", "/iceberg/v1/v1/config", "404 NotFoundException", "ends with /iceberg"],
  ["GET", "/v1/config", "400 BadRequestException", "http://localhost:8080/iceberg"],
  ["GET", "/iceberg/v1/oauth/tokens", "405 BadRequestException", "POST"],
  ["POST", TABLES, "403 ForbiddenException", "read-only"],
  ["POST", `${TABLES}/orders`, "403 ForbiddenException", "read-only"],
  ["DELETE", `${TABLES}/orders`, "403 ForbiddenException", "read-only"],
  ["POST", "/iceberg/v1/transactions/commit", "403 ForbiddenException", "read-only"],
])("%s %s is refused with %s", async (method, path, expected, words) => {
  const scene = new Scene();
  await scene.commit("orders");
  const { error, json } = await scene.ask(path, {}, { method });
  expect([error, json.error.message]).toEqual([expected, expect.stringContaining(words)]);
});

test("with an outside catalog, the answer says where the tables are", async () => {
  const scene = new Scene("table.catalog.uri=http://127.0.0.1:1/api table.catalog.warehouse=main");
  expect((await scene.ask("/iceberg/v1/config")).json.error.message).toEndWith("http://127.0.0.1:1/api, warehouse main, namespace kafka");
});

test("an open catalog refuses foreign names, foreign pages, large bodies and requests for tokens", async () => {
  const scene = new Scene();
  expect((await scene.ask(TABLES, { host: "other.example" })).error).toBe("403 ForbiddenException");
  expect((await scene.ask(TABLES, { origin: "https://other.example" })).error).toBe("403 ForbiddenException");
  const report = (bytes: number) => scene.ask(`${TABLES}/orders/metrics`, {}, { method: "POST", body: new Uint8Array(bytes) });
  expect([(await report(2 ** 20)).status, (await report(2 ** 20 + 1)).status]).toEqual([204, 413]);
  expect((await scene.askToken({ scope: "x".repeat(2 ** 14) })).status).toBe(413);
  expect((await scene.askToken({ client_id: "vera", client_secret: "a:b" })).json.error_description).toContain("has no login");
});

test("a password in the form or by Basic gives a token, and the logins of the API work too", async () => {
  const scene = await new Scene(LOGIN).setPassword("a:b");
  const byBasic = (await scene.askToken({}, basic("vera:a:b"))).json;
  expect(byBasic).toMatchObject({ token_type: "bearer", expires_in: SESSION_MS / 1000 });
  for (const login of [bearer(await scene.logIn()), bearer(byBasic.access_token), bearer("signed"), basic("vera:a:b")]) {
    expect((await scene.ask(TABLES, login)).status).toBe(200);
  }
  for (const login of [{}, bearer("weir_"), bearer("other"), basic("vera:a")]) {
    expect((await scene.ask("/iceberg/v1/config", login)).error).toBe("401 NotAuthorizedException");
  }
});

test("wrong passwords are counted and slowed down as all failed logins are", async () => {
  const scene = await new Scene(LOGIN).setPassword("a:b");
  expect((await scene.askToken({ client_id: "vera", client_secret: "a" })).error).toBe("401 invalid_client");
  expect((await scene.askToken({ client_secret: "a:b" })).error).toBe("401 invalid_client");
  expect((await scene.askToken({ grant_type: "password" })).error).toBe("400 unsupported_grant_type");
  scene.isBanned = true;
  expect([scene.failedLogins, (await scene.askToken({}, basic("vera:a:b"))).status]).toEqual([["vera"], 429]);
});

test("a token can be exchanged until it expires, and all tokens end with the password", async () => {
  const scene = await new Scene(LOGIN).setPassword("a:b");
  const exchange = (token: string, login = bearer(token)) => scene.askToken({ grant_type: EXCHANGE, subject_token: token }, login);
  const statusOf = async (token: string) => (await scene.ask(TABLES, bearer(token))).status;
  const first = await scene.logIn();
  await scene.clock.advance(SESSION_MS - 1);
  const second = (await exchange(first)).json.access_token;
  await scene.clock.advance(1);
  expect([await statusOf(first), await statusOf(second), (await exchange(first)).error]).toEqual([401, 200, "400 invalid_grant"]);
  expect([(await exchange(first, basic("vera:a:b"))).status, (await exchange("signed")).error]).toEqual([200, "400 invalid_grant"]);
  await scene.setPassword("new");
  expect([await statusOf(second), (await exchange(second)).error]).toEqual([401, "400 invalid_grant"]);
});

test("a token opens only the catalog, and a cookie is no token", async () => {
  const scene = await new Scene(LOGIN).setPassword("a:b");
  const token = await scene.logIn();
  const logins = new Logins(scene.services, scene.parts);
  const request = new Request("http://localhost/api/v1/topics", {
    headers: { cookie: `${logins.cookieName}=${token.slice("weir_".length)}` },
  });
  expect((await logins.identify(request, CALLER)).isValid()).toBe(false);
  await expect(logins.identify(request, { ...CALLER, ...bearer(token) })).rejects.toMatchObject({ status: 401 });
  const { cookie } = await logins.logIn(request, CALLER, "vera", "a:b");
  expect((await scene.ask(TABLES, bearer(`weir_${/=([^;]+)/.exec(cookie)![1]}`))).status).toBe(401);
});

test("a broker that takes no passwords takes no tokens that stand for one", async () => {
  const token = await (await new Scene(LOGIN).setPassword("a:b")).logIn();
  const statuses = [];
  for (const takes of [true, false]) {
    const scene = await new Scene(`${LOGIN} http.passwords.enable=${takes}`).setPassword("a:b");
    statuses.push((await scene.ask(TABLES, bearer(token))).status, (await scene.askToken({}, basic("vera:a:b"))).status);
  }
  expect(statuses).toEqual([200, 200, 401, 401]);
});

test.each([...ROUTES.keys()])("%s answers a member of a tenant as if nobody else had tables", async (route) => {
  const [method = "", pattern = ""] = route.replace("/{prefix}", "").replace("{namespace}", "kafka").split(" ");
  const askAll = async (existing: readonly string[]) => {
    const api = new GuardedApi(SECURED);
    const { metadata } = api;
    await api.addAcls(topicAcl("*", Operation.ALL, "*"));
    for (const name of ["shop", "bank"]) await addTenant(metadata, name);
    // The table of a shared topic is not shared.
    await api.addAcls(topicAcl("shop.app", Operation.READ, "bank.", { patternType: PatternType.PREFIXED }));
    for (const topic of existing) {
      const name = topic.replace(".", "_");
      const pointer = { topicId: metadata.addTopic(topic).topicId, location: `s3://lake/t/${name}`, metadataFile: "1.json" };
      await metadata.alterConfigs([TABLE_POINTERS.change(metadata.image, name, [[name, pointer]])]);
    }
    const vending = new Scene(`${LOGIN} ${BUCKET} table.credentials.role=arn:aws:iam::1:role/r`).services;
    const services = { ...vending, metadata, authorizer: api.services.authorizer } as unknown as ConsoleServices;
    const answers: string[] = [];
    for (const table of ["shop_orders", "bank_orders", "orders"]) {
      const path = pattern.replace("{table}", table);
      const request = new Request(`http://localhost${path}?pageSize=1`, { method });
      const answer = answerRoute(services, { principal: "User:shop.app", host: "127.0.0.1" }, request, path);
      answers.push(
        await answer.then(
          async (each) => `${each.status} ${await each.text()}`,
          (problem) => `${JSON.stringify(problem)} ${problem}`,
        ),
      );
    }
    return answers;
  };
  const answers = await askAll(["shop.orders", "bank.orders", "orders"]);
  expect(answers).toEqual(await askAll(["shop.orders"]));
  if (!pattern.includes("/views/")) expect(answers[0]).toMatch(/^20[04] /);
  if (pattern.endsWith("/credentials")) expect(answers[0]).toContain("User:shop.app at s3://lake/t/shop_orders");
});
