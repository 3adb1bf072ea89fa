// Watches: src/server/tenant-connections.ts src/console/tenant-scrape.ts src/client/member-remedies.ts src/security/tenants/assigned-names.ts src/security/sasl/service-account.ts src/api/tenants/tenant-contents.ts
/** What a member does at a real broker: service accounts, groups, scrapes, refusals and connections. */
import { afterAll, beforeAll, expect } from "bun:test";
import { newSaslAuthenticateRequest, saslAuthenticateApi } from "../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../../../src/protocol/messages/sasl-handshake.ts";
import { runWeirAs } from "../../conformance/support/tenant-brokers.ts";
import { ZonedBrokers } from "../../conformance/support/zoned-brokers.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { basicLogin } from "../../support/secured-broker.ts";
import { type TokenClaims, TokenIssuer } from "../../support/token-issuer.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
const BILLING = { sub: "5f1c", azp: "billing", client_id: "billing", preferred_username: "service-account-billing" };
const running = new AsyncDisposableStack();
let issuer: TokenIssuer;
let cluster: ZonedBrokers;

const weir = (user: string, words: string) => runWeirAs(cluster, user, ...words.split(" "));

async function ask(route: string, who: string | TokenClaims, body?: object): Promise<Response> {
  const [method = "", path] = route.split(" ");
  const authorization = typeof who === "string" ? basicLogin(who, who) : `Bearer ${await issuer.issue(who)}`;
  const headers = { authorization, "content-type": "application/json" };
  return fetch(`http://127.0.0.1:${cluster.get(1).httpPort}${path}`, { method, headers, body: body ? JSON.stringify(body) : null });
}
const read = async (...request: Parameters<typeof ask>): Promise<string> => (await ask(...request)).text();

/** Whether the broker keeps a new connection. */
async function logIn(stack: DisposableStack, claims: TokenClaims): Promise<boolean> {
  const connection = stack.use(await KafkaConnection.open(cluster.get(1).kafkaPort));
  await connection.request(saslHandshakeApi, 1, newSaslHandshakeRequest({ mechanism: "OAUTHBEARER" }));
  const authBytes = Buffer.from(`n,,\x01auth=Bearer ${await issuer.issue(claims)}\x01\x01`);
  const answer = await connection.request(saslAuthenticateApi, 2, newSaslAuthenticateRequest({ authBytes })).catch(() => undefined);
  // A client gives up after an error, but retries after a closed connection.
  expect(answer?.errorCode ?? 0).toBe(0);
  return answer !== undefined;
}

beforeAll(async () => {
  if (!hasWeir) return;
  issuer = running.use(await TokenIssuer.start());
  const settings = {
    cloud: "none",
    "max.connections": "20",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER",
    "sasl.oauthbearer.jwks.endpoint.url": issuer.keysUrl,
    "sasl.oauthbearer.expected.issuer": issuer.name,
    "sasl.oauthbearer.expected.audience": issuer.audience,
    "super.users": "User:root",
  };
  cluster = running.use(await ZonedBrokers.start(["a"], { users: ["root", "shop.sam"], settings }));
  await weir("root", "tenant create shop --admin shop.sam --group /shop/* --client billing");
  await weir("root", "user create root --if-not-exists --password-file -");
  await weir("shop.sam", "user create shop.sam --if-not-exists --password-file -");
  await weir("root", "tenant create bank");
  for (const tenant of ["shop", "bank"]) {
    await weir("root", `topic create ${tenant}.orders --partitions 1`);
    await ask(`POST /api/v1/topics/${tenant}.orders/records`, "root", { total: 1 });
    const offsets = [{ topic: `${tenant}.orders`, partition: 0, offset: "0" }];
    expect((await ask(`PUT /api/v1/groups/${tenant}.g/offsets`, "root", { offsets })).ok).toBe(true);
  }
}, 300_000);

afterAll(() => running.disposeAsync());

check("a service account is a member, and scrapes only the lag that it may describe", async () => {
  expect(await (await ask("GET /api/v1/session", BILLING)).json()).toMatchObject({ principal: "User:shop.billing", tenant: "shop" });
  expect(await (await ask("GET /api/v1/session", { ...BILLING, preferred_username: "eve" })).json()).toMatchObject({ tenant: null });
  expect(await read("GET /metrics", BILLING)).not.toContain("shop.g");
  await weir("shop.sam", "acl grant viewer --user shop.billing");
  const text = await read("GET /metrics", BILLING);
  expect(text).toMatch(/^kafka_consumergroup_lag\{consumergroup="shop.g",topic="shop.orders",partition="0"\} 1$/m);
  expect(text.split("\n").filter((line) => /bank/.test(line) || !/^$|^#|"shop/.test(line))).toEqual([]);
  expect(await read("GET /metrics", "root")).toContain('consumergroup="bank.g"');
});

check("an administrator admits an assigned group, which sees only the tenant", async () => {
  const developer = { sub: "dana", groups: ["/shop/dev"] };
  expect(await read("GET /api/v1/topics", developer)).not.toContain("shop.orders");
  expect((await ask("POST /api/v1/access/roles/grant", "shop.sam", { role: "viewer", principal: "Group:/shop/dev" })).ok).toBe(true);
  const topics = await read("GET /api/v1/topics", developer);
  expect([topics.includes("shop.orders"), topics.includes("bank")]).toEqual([true, false]);
  await weir("shop.sam", "acl revoke viewer --user Group:/shop/dev");
  expect(await read("GET /api/v1/topics", developer)).not.toContain("shop.orders");
});

check("the commands and the HTTP API give a member remedies that it can follow", async () => {
  await expect(weir("shop.sam", "topic create events")).rejects.toThrow("as in shop.events");
  await expect(weir("shop.sam", "topic delete orders")).rejects.toThrow("as in shop.orders");
  await expect(weir("shop.sam", "user create app --generate")).rejects.toThrow("choose such names");
  await expect(weir("shop.sam", "tenant close bank")).rejects.toThrow("ask an operator");
  expect(await read("GET /api/v1/links", "shop.sam")).toContain("ask an operator");
  expect(await read("POST /api/v1/topics/shop.orders/records", BILLING, {})).toContain("administrator of the tenant shop (shop.sam)");
});

check("an empty tenant is deleted over HTTP, and its tokens stay rejected", async () => {
  expect(await read("DELETE /api/v1/tenants/bank", "root")).toContain("tenant-not-empty");
  await weir("root", "topic delete bank.orders --purge");
  await ask("DELETE /api/v1/groups/bank.g", "root");
  expect((await ask("DELETE /api/v1/tenants/bank", "shop.sam")).status).toBe(403);
  expect(await read("DELETE /api/v1/tenants/bank", "root")).toBe("");
  expect(await read("GET /api/v1/topics", { sub: "bank.app" })).toContain("was deleted");
  expect((await ask("DELETE /api/v1/tenants/bank?releaseName=true", "root")).status).toBe(204);
  expect((await ask("GET /api/v1/topics", { sub: "bank.app" })).status).toBe(200);
});

check("a tenant that fills the broker leaves room for others, and a limit is explained to its commands", async () => {
  using stack = new DisposableStack();
  let kept = 0;
  for (let attempt = 0; attempt < 25; attempt++) if (await logIn(stack, BILLING)) kept++;
  expect(kept).toBe(19);
  for (let count = 0; count < 3; count++) expect(await logIn(stack, { sub: "olga" })).toBe(true);
  await weir("root", "tenant set shop --connections 5");
  expect(await logIn(stack, BILLING)).toBe(false);
  await expect(weir("shop.sam", "topic list")).rejects.toThrow("limit of 5 connections");
});
