/** The routes for Kafka Connect, against a stand-in with TLS and basic authentication. The first configured worker is down. */
import { afterAll, afterEach, beforeAll, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ConnectorDetail, ConnectorList } from "../../../../src/console/api/connect/connect-schemas.ts";
import { TestAuthority } from "../../../support/certificates.ts";
import { FakeConnect } from "../../../support/fake-connect.ts";
import { askUntil } from "../../../support/local-brokers.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { basicLogin, passwordOf, SecuredBroker } from "../../../support/secured-broker.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const SECRET = "s3cr3t-Value";
const ODD = "a/b ?#%41;ü";
const TRACE = `org.apache.kafka.connect.errors.ConnectException: Unable to connect to jdbc:pg://app:${SECRET}@db/x\n\tat a.B.c(B.java:1)\n`;

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
const stack = new AsyncDisposableStack();
let broker: SecuredBroker;
let connect: FakeConnect;

beforeAll(async () => {
  if (!hasWeir) return;
  const authority = new TestAuthority();
  const truststore = join(stack.use(new TemporaryFolder("connect")).path, "ca.pem");
  writeFileSync(truststore, authority.cert);
  connect = stack.use(new FakeConnect({ tls: authority.issue("connect"), authorization: basicLogin("weir", SECRET) }));
  connect.add("plain");
  connect.add(ODD, { "consumer.override.group.id": "billing" });
  connect.add("with-error", { topics: "orders", "connection.url": `jdbc:pg://app:${SECRET}@db/x` }, TRACE);
  broker = stack.use(
    await SecuredBroker.start(["viewer", "lister"], {
      "offsets.topic.num.partitions": "1",
      "console.connect.urls": `https://127.0.0.1:${getFreePorts(1)[0]},${connect.url}/`,
      "console.connect.username": "weir",
      "console.connect.password": SECRET,
      "console.connect.truststore.location": truststore,
    }),
  );
  await broker.must("POST", "/access/roles/grant", { role: "viewer", principal: "User:viewer" });
  await broker.must("POST", "/access/acls", {
    resource: "CLUSTER",
    name: "kafka-cluster",
    principal: "User:lister",
    operation: "DESCRIBE",
  });
  await broker.must("POST", "/topics", { name: "orders", partitions: 1 });
  for (const value of ["a", "b", "c"]) await broker.must("POST", "/topics/orders/records", value);
  for (const [group, offset] of Object.entries({ "connect-plain": "1", billing: "2" }))
    await broker.must("PUT", `/groups/${group}/offsets`, { offsets: [{ topic: "orders", partition: 0, offset }] });
}, 300_000);
afterEach(() => {
  if (hasWeir) connect.respond = undefined;
});
afterAll(() => stack.disposeAsync());

const describeAs = (user: string, name: string) =>
  broker.must<ConnectorDetail>("GET", `/connectors/${encodeURIComponent(name)}`, undefined, basicLogin(user));

async function call(method: string, path: string, user = "root"): Promise<string> {
  const response = await broker.fetch(method, path, undefined, basicLogin(user));
  return `${response.status} ${await response.text()}`;
}

check("failed connectors come first, and a sink has the lag of its group, also of an overridden one", async () => {
  expect((await broker.must<ConnectorList>("GET", "/connectors")).items).toMatchObject([
    { name: "with-error", state: "RUNNING", failedTasks: 1, runningTasks: 0, group: null, lag: null },
    { name: ODD, group: "billing", lag: "1" },
    { name: "plain", group: "connect-plain", lag: "2" },
  ]);
  expect(await broker.must("GET", "/connectors?search=I&skip=1")).toMatchObject({ total: 2, items: [{ name: "plain" }] });
  expect(await call("GET", "/connectors/absent")).toStartWith('404 {"code":"connector-not-found"');
});

check("a connector's secret is in neither its settings nor its trace", async () => {
  const { settings, tasks } = await describeAs("root", "with-error");
  expect(settings).toEqual([
    { name: "connection.url", value: null },
    { name: "topics", value: "orders" },
  ]);
  expect(tasks[0]?.trace).toBe("org.apache.kafka.connect.errors.ConnectException: Unable to connect to …\n\tat a.B.c(B.java:1)");
});

check("each user gets what its ACLs allow, and a member of a tenant gets nothing", async () => {
  expect(await describeAs("root", ODD)).toMatchObject({ allowed: { change: true } });
  expect(await describeAs("viewer", ODD)).toMatchObject({ allowed: { change: false }, lag: "1" });
  expect(await describeAs("lister", ODD)).toMatchObject({ settings: null, group: null, lag: null });
  await broker.must("POST", "/tenants", { name: "shop", admins: ["User:shop.eve"] });
  await broker.must("POST", "/access/users", { name: "shop.eve", password: passwordOf("shop.eve") });
  connect.requests.length = 0;
  expect(await call("POST", "/connectors/plain/pause", "viewer")).toStartWith("403");
  expect(await call("GET", "/connectors", "shop.eve")).toStartWith("403");
  expect(connect.requests).toEqual([]);
  for (const [login, showsConnectors] of [
    [basicLogin("viewer"), true],
    [basicLogin("shop.eve"), false],
    [null, false],
  ] as const)
    expect(await (await broker.fetch("GET", "/session", undefined, login)).json()).toMatchObject({ showsConnectors });
});

check("a change reaches the connector with an odd name, and is audited", async () => {
  const path = `/connectors/${encodeURIComponent(ODD)}`;
  connect.requests.length = 0;
  for (const action of ["pause", "resume", "restart?onlyFailed=true", "tasks/0/restart"])
    expect(await call("POST", `${path}/${action}`)).toBe("202 ");
  expect(await call("POST", "/connectors/~../pause")).toStartWith('409 {"code":"connect-rejected"');
  expect(connect.requests).toEqual([
    `PUT ${path}/pause`,
    `PUT ${path}/resume`,
    `POST ${path}/restart?includeTasks=true&onlyFailed=true`,
    `POST ${path}/tasks/0/restart`,
  ]);
  expect(await call("POST", "/connectors/absent/pause")).toStartWith("404");
  const log = await askUntil(
    async () => broker.weir.log(),
    (text) => /"User:root" tried connector pause: "absent".*result=connector-not-found/.test(text),
  );
  expect(log).toContain(`admin.action "User:root" did connector pause: "${ODD}"`);
});

check("a failure of Connect has a cause, and repeats nothing that Connect has sent", async () => {
  await using other = new FakeConnect();
  const failures = [
    [409, "POST", /^409 .*connect-rebalancing/],
    [500, "POST", /^503 .*status 500.*can still take effect/],
    [400, "POST", /^409 .*connect-rejected/],
    [401, "GET", /^503 .*console.connect.password/],
    [307, "GET", /^503 .*redirect/],
    [200, "GET", /^503 .*not sent a list of connectors/],
  ] as const;
  for (const [status, method, expected] of failures) {
    connect.respond = () => new Response(`{"message": ${SECRET}`, { status, headers: { location: other.url } });
    const text = await call(method, method === "GET" ? "/connectors" : "/connectors/plain/restart");
    expect(text).toMatch(expected);
    expect(text).not.toContain(SECRET);
  }
  expect(other.requests).toEqual([]);
  expect(broker.weir.log()).not.toContain(SECRET);
});
