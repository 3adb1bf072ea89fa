/** Who may use the console, and what a foreign page may send. */
import { expect, test } from "bun:test";
import { makeAnonymousRule } from "../../../../src/broker/wire-http.ts";
import { checkConsole } from "../../../../src/cli/doctor/doctor-console.ts";
import { loadConfig } from "../../../../src/config/load-config.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import {
  describeConsole,
  readConsoleAccess,
  readMetricsAccess,
  takesCertificates,
} from "../../../../src/config/security/console-access.ts";
import { ForeignPages } from "../../../../src/console/access/foreign-pages.ts";
import { answerRefusal } from "../../../../src/console/access/refusal.ts";
import { ACLS as STORED_ACLS } from "../../../../src/security/acl-store.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";

const load = (settings: string) =>
  loadConfig({ environment: {}, overrides: settings.split(" ").filter(Boolean), inMemory: true, memoryLimitBytes: 2 ** 32, hostName: "h" })
    .config;

const SASL = "listeners=SASL_PLAINTEXT://127.0.0.1:9092 sasl.enabled.mechanisms=SCRAM-SHA-512";
const STORES = "ssl.keystore.location=key.pem ssl.truststore.location=ca.pem";
const SSL = `listeners=SSL://127.0.0.1:9092 ${STORES}`;
const ACLS = `authorizer.class.name=${STANDARD_AUTHORIZER}`;
const HTTPS = "http.listener=https://:8080 listener.name.http.ssl.client.auth=required";

test.each([
  ["", "open"],
  ["http.listener=localhost:8080", "open"],
  ["http.listener=[::1]:8080", "open"],
  ["listeners=PLAINTEXT://:9092", "open"],
  [SSL, "open"],
  [`${SSL} ssl.client.auth=requested`, "open"],
  ["http.listener=0.0.0.0:8080", "login"],
  ["http.listener=:8080", "login"],
  ["http.listener=[::]:8080", "login"],
  ["http.listener=10.0.0.7:8080", "login"],
  ["http.listener=127.0.0.1.example.com:8080", "login"],
  [SASL, "login"],
  [`${SASL} listeners=PLAINTEXT://127.0.0.1:9091,SASL_PLAINTEXT://127.0.0.1:9092`, "login"],
  [`${SSL} ssl.client.auth=required`, "login"],
  [ACLS, "login"],
  [`${ACLS} allow.everyone.if.no.acl.found=true`, "login"],
  [`${ACLS} http.listener=:8080 console.access=open`, "open"],
  ["console.access=login", "login"],
  ["console.url=https://tools.example/weir/", "login"],
  ["console.url=http://localhost:8000/weir/", "open"],
  ["console.access=off", "off"],
  ["http.listener= console.access=open", "off"],
] as const)("with %j the console is %s", (settings, mode) => {
  expect(readConsoleAccess(load(settings)).mode).toBe(mode);
});

test.each([
  ["http.listener=:8080", "open"],
  ["console.access=login", "open"],
  [`${SSL} ssl.client.auth=requested`, "open"],
  [SASL, "login"],
  [`${SASL} console.access=off`, "login"],
  [`${SASL} console.access=open`, "open"],
  [`${SSL} ssl.client.auth=required`, "login"],
  ["console.url=https://tools.example/weir/", "login"],
  [ACLS, "acls"],
  [`${SASL} ${ACLS} console.access=open`, "acls"],
] as const)("with %j the access to metrics is %s", (settings, access) => {
  expect(readMetricsAccess(load(settings))).toBe(access);
});

test.each([
  [SASL, "User:ANONYMOUS", false],
  [`${SASL} ${ACLS}`, "User:ANONYMOUS", true],
  [`${SASL} ${ACLS}`, "User:*", false],
  [`${SASL} ${ACLS} authorizer.log.only=true`, "User:vera", false],
  [`${SASL} ${ACLS} super.users=User:ANONYMOUS`, "User:vera", false],
  [`${ACLS} allow.everyone.if.no.acl.found=true`, "User:vera", false],
  [ACLS, "User:*", true],
])("with %j and a viewer %s, an anonymous scrape gets to the authorizer: %p", async (settings, principal, isAsked) => {
  const metadata = new FakeMetadata();
  const acl = { resourceType: 4, patternType: 3, resourceName: "kafka-cluster", principal, host: "*", operation: 8, permission: 3 };
  const takesAnonymous = makeAnonymousRule(load(settings), metadata);
  await metadata.alterConfigs(STORED_ACLS.planChanges(metadata.image, [[acl, true]]));
  expect(takesAnonymous()).toBe(isAsked);
});

test.each([
  [`${STORES} ${HTTPS}`, false],
  [`${STORES} ${HTTPS} ${ACLS} allow.everyone.if.no.acl.found=true`, false],
  [`${SSL} ssl.client.auth=required ${HTTPS} listener.name.http.ssl.truststore.location=scrapers.pem`, false],
  [`${SSL} ssl.client.auth=required ${HTTPS}`, true],
  [`${STORES} ${HTTPS} ${ACLS}`, true],
  [`${STORES} ${HTTPS} console.access=login`, true],
])("a scraper's certificate gains nothing by an upgrade: %j", (settings, isTaken) => {
  expect(takesCertificates(load(settings))).toBe(isTaken);
});

test("the log and the doctor name the address and the setting", () => {
  expect(describeConsole(load("http.listener=[::1]:0"), 81)).toStartWith("the console at http://[::1]:81/ is open (console.access=auto");
  expect(describeConsole(load("console.access=off"))).toBe("the console is off (console.access=off)");
  const verdicts = (settings: string) => checkConsole(load(settings)).map(({ verdict }) => verdict);
  expect(["", "http.listener=:80", "http.listener=:80 console.access=open", "http.listener="].map(verdicts)).toEqual([
    ["ok"],
    ["ok"],
    ["warning"],
    [],
  ]);
});

test("a wrong setting stops the start", () => {
  expect(() => load("console.access=yes")).toThrow("console.access");
  expect(() => load("console.hosts=https://weir.example")).toThrow("console.hosts");
});

const LINK = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "document" };
const ask = (method: string, headers: Record<string, string>) =>
  new Request("http://127.0.0.1:8080/", { method, headers: { host: "127.0.0.1:8080", ...headers } });

test.each<[string, string, Record<string, string>, string | undefined]>([
  ["", "POST", {}, undefined],
  ["", "POST", { origin: "http://127.0.0.1:8080", "sec-fetch-site": "same-origin" }, undefined],
  ["", "GET", { host: "LOCALHOST:9" }, undefined],
  ["", "GET", { host: "[::1]:8080" }, undefined],
  ["", "GET", LINK, undefined],
  ["", "POST", LINK, "foreign-origin"],
  ["", "GET", { ...LINK, "sec-fetch-dest": "iframe" }, "foreign-origin"],
  ["", "GET", { "sec-fetch-site": "same-site" }, "foreign-origin"],
  ["", "POST", { origin: "http://127.0.0.1:8081" }, "foreign-origin"],
  ["", "DELETE", { origin: "null" }, "foreign-origin"],
  ["", "GET", { host: "other.example:8080", "sec-fetch-site": "same-origin" }, "unknown-host"],
  ["", "GET", { host: "localhost.other.example" }, "unknown-host"],
  ["", "GET", { host: "other.example@localhost" }, "unknown-host"],
  ["", "GET", { host: "" }, "unknown-host"],
  ["", "GET", { "x-forwarded-for": "10.0.0.9" }, "unknown-proxy"],
  ["console.access=open", "GET", { "x-forwarded-for": "10.0.0.9" }, undefined],
  ["console.access=open", "GET", { host: "other.example" }, "unknown-host"],
  ["console.hosts=Weir.example", "GET", { host: "weir.example:8080", "x-forwarded-for": "10.0.0.9" }, undefined],
  ["console.hosts=weir.example", "POST", { origin: "https://weir.example" }, undefined],
  ["console.hosts=weir.example", "POST", { origin: "https://weir.example:444" }, "foreign-origin"],
  ["console.url=https://tools.example/weir", "POST", { origin: "https://tools.example" }, undefined],
  ["console.url=https://tools.example/weir console.access=open", "GET", { host: "tools.example" }, undefined],
  ["console.access=login", "GET", { host: "other.example" }, undefined],
  ["console.access=login", "POST", { origin: "http://other.example" }, "foreign-origin"],
])("with %j, %s %j is refused as %p", (settings, method, headers, code) => {
  expect(new ForeignPages(load(settings)).check(ask(method, headers))?.code).toBe(code);
});

test("the page's script is served to an unknown origin, so that the page can show the remedy", () => {
  const headers = { host: "127.0.0.1:8080", origin: "https://tools.example" };
  const check = (path: string) => new ForeignPages(load("")).check(new Request(`http://127.0.0.1:8080${path}`, { headers }))?.code;
  expect([check("/assets/main.js"), check("/assets/../api/v1/topics")]).toEqual([undefined, "foreign-origin"]);
});

test("a refusal gives the whole setting for a host or an origin, but not for a page that is known to be foreign", async () => {
  const pages = new ForeignPages(load("console.hosts=a.example"));
  const show = (request: Request) => answerRefusal(request, pages.check(request)!).text();
  const html = { accept: "text/html" };
  expect(await show(ask("GET", { ...html, host: "B.example:81" }))).toContain("<code>console.hosts=a.example,b.example:81</code>");
  const origin = { ...html, origin: "https://b.example" };
  expect(await show(ask("POST", { ...origin, "sec-fetch-site": "same-origin" }))).toContain("console.hosts=a.example,b.example<");
  expect(await show(ask("POST", { ...origin, "sec-fetch-site": "cross-site" }))).not.toContain("console.hosts=");
});

test.each(["/weir", "ftp://a/weir", "https://a/weir?x", "https://u:p@a/", "https://a/%22", "https://a//b", "https://a/api/weir"])(
  "console.url=%s is refused",
  (url) => expect(() => load(`console.url=${url}`)).toThrow("console.url"),
);

test("the page of a refusal escapes what the request has said", async () => {
  const request = ask("GET", { host: "<img src=x>", accept: "text/html" });
  const page = await answerRefusal(request, new ForeignPages(load("")).check(request)!).text();
  expect(page).toContain("&lt;img src=x&gt;");
  expect(page).toContain("console.hosts");
});

test.each([
  ["", "off"],
  ["schema.registry.listener=127.0.0.1:8081 http.listener=:8080", "open"],
  ["schema.registry.listener=127.0.0.1:8081 http.listener= console.access=off", "open"],
  ["schema.registry.listener=:8081", "login"],
  ["schema.registry.listener=:8081 console.access=off", "login"],
  ["schema.registry.listener=:8081 console.access=open", "open"],
  [`schema.registry.listener=127.0.0.1:8081 ${SASL}`, "login"],
] as const)("with %j the registry's own listener is %s", (settings, mode) => {
  expect(readConsoleAccess(load(settings), "registry").mode).toBe(mode);
});

test("the doctor warns of a registry that is open to the network", () => {
  const rows = checkConsole(load("schema.registry.listener=:8081 console.access=open"));
  expect(rows.map(({ verdict }) => verdict)).toEqual(["ok", "warning"]);
});
