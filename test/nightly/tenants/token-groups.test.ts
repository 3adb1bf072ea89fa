// Watches: src/security/sasl/token-groups.ts src/security/acl-authorizer.ts src/zones/lanes src/console/users
/** The groups of tokens at two brokers in two zones. Broker 1 owns every partition, and all clients are in the zone of broker 2. */
import { afterAll, beforeAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { consumerGroupHeartbeatApi, newConsumerGroupHeartbeatRequest } from "../../../src/protocol/messages/consumer-group-heartbeat.ts";
import { createDelegationTokenApi, newCreateDelegationTokenRequest } from "../../../src/protocol/messages/create-delegation-token.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { newSaslAuthenticateRequest, saslAuthenticateApi } from "../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../../../src/protocol/messages/sasl-handshake.ts";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { ZonedBrokers } from "../../conformance/support/zoned-brokers.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { fetchRecords, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { type TokenClaims, TokenIssuer } from "../../support/token-issuer.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 60_000);
const OBJECT_ID = "0b1c2d3e-0000-4000-8000-000000000001";
/** As Microsoft Entra ID writes them. */
const WRITER = { groups: [OBJECT_ID] };
const OMITTED = { _claim_names: { groups: "src1" }, roles: ["readers"] };
/** As Keycloak writes them. */
const READER = { realm_access: { roles: ["offline_access", "readers"] } };
const GUEST = { ...READER, groups: ["/company/guests"] };
const ROOT = { sub: "carol", groups: ["kafka-admins"] };

const running = new AsyncDisposableStack();
let issuer: TokenIssuer;
let cluster: ZonedBrokers;
let rootFile = "";

const weir = async (words: string) =>
  mustRunTool([weirExecutable, ...words.split(" "), "--bootstrap-server", cluster.get(2).bootstrap, "--command-config", rootFile]);

beforeAll(async () => {
  if (!hasWeir) return;
  issuer = running.use(await TokenIssuer.start());
  const settings = {
    cloud: "none",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER",
    "sasl.oauthbearer.jwks.endpoint.url": issuer.keysUrl,
    "sasl.oauthbearer.expected.issuer": issuer.name,
    "sasl.oauthbearer.expected.audience": issuer.audience,
    "super.users": "User:root;Group:kafka-admins",
    "delegation.token.secret.key": "key",
  };
  cluster = running.use(await ZonedBrokers.start(["a", "b"], { users: ["root"], settings }));
  for (const topic of ["orders", "news"]) await cluster.createTopic(topic, [1]);
  const folder = running.use(new TemporaryFolder("groups")).path;
  rootFile = join(folder, "root.properties");
  writeFileSync(join(folder, "token"), await issuer.issue(ROOT));
  const login = `sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file://${folder}/token`;
  writeFileSync(rootFile, `security.protocol=SASL_PLAINTEXT\n${login}`);
  await weir(`acl grant producer --user Group:${OBJECT_ID} --topic orders`);
  await weir("acl grant consumer --user Group:readers --topic orders --group app");
  await weir("acl add --allow-principal User:alice --operation Write --topic news");
  await weir("acl add --deny-principal Group:/company/guests --topic orders --topic news --topic spare");
  // Only a removal waits for all brokers.
  await weir("acl remove --topic spare");
}, 300_000);

afterAll(() => running.disposeAsync());

async function logIn(connection: KafkaConnection, claims: TokenClaims): Promise<KafkaConnection> {
  await connection.request(saslHandshakeApi, 1, newSaslHandshakeRequest({ mechanism: "OAUTHBEARER" }));
  const authBytes = Buffer.from(`n,,\x01auth=Bearer ${await issuer.issue(claims)}\x01\x01`);
  expect(await connection.request(saslAuthenticateApi, 2, newSaslAuthenticateRequest({ authBytes }))).toMatchObject({ errorCode: 0 });
  return connection;
}

async function connect(claims: TokenClaims, nodeId = 1): Promise<KafkaConnection> {
  const options = { clientId: "zone=b" };
  return logIn(Object.assign(await KafkaConnection.open(await cluster.findPort(nodeId, options)), options), claims);
}

async function ask(route: string, claims: TokenClaims, { body, nodeId = 2 }: { body?: object; nodeId?: number } = {}): Promise<Response> {
  const [method = "", path] = route.split(" ");
  const headers = { authorization: `Bearer ${await issuer.issue(claims)}`, "content-type": "application/json" };
  return fetch(`http://127.0.0.1:${cluster.get(nodeId).httpPort}${path}`, { method, headers, body: body ? JSON.stringify(body) : null });
}

/** The sender counts the bytes. */
const readRelayed = async (api: string) =>
  sumSamples(await (await ask("GET /metrics", ROOT, { nodeId: api === "Produce" ? 2 : 1 })).text(), "weir_relay_bytes_total", { api });

async function send(sasl: NonNullable<ConstructorParameters<typeof Kafka>[0]["sasl"]>, topic: string): Promise<string> {
  const options = { clientId: "zone=b", logLevel: logLevel.NOTHING, retry: { retries: 5 } };
  const producer = new Kafka({ ...options, brokers: [cluster.get(2).bootstrap], sasl }).producer();
  await producer.connect();
  const sent = producer.send({ topic, messages: [{ value: "one" }] });
  return sent.then(() => "sent", String).finally(() => producer.disconnect());
}

const sendWith = (claims: TokenClaims, topic: string) =>
  send({ mechanism: "oauthbearer", oauthBearerProvider: async () => ({ value: await issuer.issue(claims) }) }, topic);
const REFUSED = /Not authorized/;

check("KafkaJS writes through a relay by the role of a group, and a DENY of a group stops it", async () => {
  expect(await sendWith(WRITER, "orders")).toBe("sent");
  expect(await readRelayed("Produce")).toBeGreaterThan(0);
  expect(await sendWith({}, "orders")).toMatch(REFUSED);
  expect(await sendWith({}, "news")).toBe("sent");
  expect(await sendWith(GUEST, "news")).toMatch(REFUSED);
  await cluster.get(2).waitForLog("Group:/company/guests;Group:readers;Group:offline_access");
  expect(await weir("acl roles --user Group:readers")).toMatch(/Group:readers +consumer +orders +app/);
});

check("a token that omits its groups escapes no DENY, and the session says why", async () => {
  expect(await sendWith(OMITTED, "news")).toMatch(REFUSED);
  await cluster.get(2).waitForLog("login.groups-unknown");
  const read = async (claims: TokenClaims) => (await ask("GET /api/v1/session", claims)).json();
  expect(await read(OMITTED)).toMatchObject({ groups: ["Group:readers"], groupsWarning: expect.stringContaining("unknown") });
  expect(await read(WRITER)).toMatchObject({ groups: [`Group:${OBJECT_ID}`], groupsWarning: null });
});

check("a re-authentication changes the groups, also through a relay", async () => {
  using connection = await connect(WRITER);
  expect((await produceValues(connection, "orders", 0, ["two"])).errorCode).toBe(0);
  await logIn(connection, READER);
  expect((await produceValues(connection, "orders", 0, ["three"])).errorCode).toBe(ErrorCodes.TOPIC_AUTHORIZATION_FAILED);
  await waitUntil("records are relayed", async () => {
    expect((await fetchRecords(connection, "orders", 0, 0)).errorCode).toBe(0);
    return (await readRelayed("Fetch")) > 0;
  });
});

check("a pattern matches what the member's groups may describe", async () => {
  using first = await connect(READER, 1);
  using second = await connect(READER, 2);
  const fields = { groupId: "app", memberId: "one", rebalanceTimeoutMs: 60_000, subscribedTopicRegex: "orders", topicPartitions: [] };
  await waitUntil("the topic is assigned", async () => {
    await first.request(findCoordinatorApi, 3, newFindCoordinatorRequest({ key: "app" }));
    const request = newConsumerGroupHeartbeatRequest(fields);
    const answers = await Promise.all([first, second].map((each) => each.request(consumerGroupHeartbeatApi, 1, request)));
    return answers.some(({ assignment }) => assignment?.topicPartitions.length === 1);
  });
});

check("the HTTP API and the registry know the groups at every broker", async () => {
  const schema = { schema: '"string"' };
  for (const nodeId of [1, 2]) {
    const statusOf = async (route: string, claims: TokenClaims, body?: object) =>
      (await ask(route, claims, { nodeId, ...(body && { body }) })).status;
    const register = "POST /registry/subjects/orders-value/versions";
    expect([await statusOf(register, WRITER, schema), await statusOf(register, {}, schema)]).toEqual([200, 403]);
    const read = "GET /api/v1/topics/orders/records";
    expect([await statusOf(read, READER), await statusOf(read, GUEST)]).toEqual([200, 403]);
  }
});

check("a delegation token has no permissions of its owner's groups, and escapes no DENY", async () => {
  const sendByToken = async (claims: TokenClaims, topic: string): Promise<string> => {
    using connection = await connect(claims);
    const { tokenId, hmac } = await connection.request(createDelegationTokenApi, 3, newCreateDelegationTokenRequest({}));
    return send({ mechanism: "scram-sha-256", username: tokenId, password: hmac.toBase64() }, topic);
  };
  expect(await sendByToken({}, "news")).toBe("sent");
  expect(await sendByToken(GUEST, "news")).toMatch(REFUSED);
  // Otherwise this DENY would refuse the next token.
  await weir("acl remove --deny-principal Group:/company/guests --topic orders");
  expect(await sendByToken(WRITER, "orders")).toMatch(REFUSED);
});

check("a group administers a tenant, and nothing else", async () => {
  await weir("tenant create shop --admin Group:/shop/admins");
  const create = async (name: string, claims: TokenClaims) => (await ask("POST /api/v1/topics", claims, { body: { name } })).status;
  const admin = { groups: ["/shop/admins"] };
  expect([await create("shop.a", admin), await create("other", admin), await create("shop.b", OMITTED)]).toEqual([201, 403, 403]);
});
