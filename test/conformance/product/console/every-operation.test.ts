/** Rules for all operations of the OpenAPI document. A new route is tested here without a change of this file. */
import { afterAll, beforeAll, expect } from "bun:test";
import { type ApiDocument, listOperations, makeRequest, type Operation } from "../../../support/api-operations.ts";
import { FakeConnect } from "../../../support/fake-connect.ts";
import { LinkSource } from "../../../support/link-source.ts";
import { askUntil } from "../../../support/local-brokers.ts";
import { basicLogin, ROOT, SecuredBroker } from "../../../support/secured-broker.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const NOBODY = basicLogin("nobody");
const SECRETS = {
  topic: "secret-topic",
  group: "secret-group",
  subject: "secret-topic-value",
  link: "secret-link",
  connector: "secret-sink",
};
const ABSENT = {
  topic: "absent-topic",
  group: "absent-group",
  subject: "absent-topic-value",
  link: "absent-link",
  connector: "absent-sink",
};
/** They begin and end a login, and are about no resource. */
const OF_LOGINS = ["getSession", "logIn", "logOut", "beginSingleSignOn", "finishSingleSignOn", "endSingleSignOn"];
/** Where the schema alone gives no request that would change something. */
const FIELDS: Readonly<Record<string, object>> = {
  returnDeadLetters: { until: [{ partition: 0, offset: "1" }] },
  failOverLink: { acceptDataLoss: true },
  deleteLink: { deleteTopics: true },
  changePassword: { name: "secret-user" },
  deleteUser: { name: "secret-user" },
  revokeRole: { role: "viewer", principal: "User:secret-user" },
  changeTenant: { limits: { partitions: 1 } },
  addSilence: { code: "group-stuck" },
  setQuota: { entity: { user: "secret-user" } },
  removeQuota: { entity: { user: "secret-user" } },
};
/** Fields with numbers that count nothing: times, and the id of a commit, which can consist of digits. */
const NO_TOTALS = /^(?:atMs|stepMs|timesMs|undeleteMs|commit)$/;

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
let broker: SecuredBroker;
let source: LinkSource;
let connect: FakeConnect;
let document: ApiDocument;
let operations: readonly Operation[];

beforeAll(async () => {
  if (!hasWeir) return;
  connect = new FakeConnect();
  connect.add(SECRETS.connector);
  broker = await SecuredBroker.start(["nobody", "secret-user"], {
    "offsets.topic.num.partitions": "1",
    "console.connect.urls": connect.url,
  });
  await broker.run(["topic", "create", SECRETS.topic, "--partitions", "1"]);
  await broker.run(["produce", SECRETS.topic], { stdin: "secret-record\n".repeat(7) });
  await broker.must("PUT", `/groups/${SECRETS.group}/offsets`, { offsets: [{ topic: SECRETS.topic, partition: 0, offset: "2" }] });
  await broker.must("POST", "/access/roles/grant", { role: "viewer", principal: "User:secret-user" });
  await broker.must("PUT", "/access/quotas", { entity: { user: "secret-user" }, values: { producer_byte_rate: 1000 } });
  await broker.register(SECRETS.subject, "string");
  source = await LinkSource.start(["secret-copy"]);
  await broker.must("POST", "/links", { name: SECRETS.link, from: source.weir.bootstrap });
  await askUntil(
    () => broker.must<{ state: string }>("GET", `/links/${SECRETS.link}`),
    ({ state }) => state === "following",
  );
  document = await broker.must("GET", "/openapi.json");
  operations = listOperations(document);
}, 300_000);
afterAll(() => Promise.all([broker?.[Symbol.asyncDispose](), source?.[Symbol.asyncDispose](), connect?.[Symbol.asyncDispose]()]));

/** Of a stream, only the first event with data. */
async function call(operation: Operation, known: Readonly<Record<string, unknown>>, login: string | null) {
  const { path, body } = makeRequest(document, operation, known);
  const answer = await broker.fetch(operation.method, path, body, login);
  const isStream = answer.headers.get("content-type")?.startsWith("text/event-stream") === true;
  if (!isStream) return { status: answer.status, text: await answer.text() };
  let text = "";
  for await (const chunk of answer.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    if (/^data:.*\n/m.test(text)) break;
  }
  return { status: answer.status, text: /^data:(.*)/m.exec(text)?.[1] ?? "null" };
}

/** Numbers other than 0, also those in decimal text, as "field=value". */
function listTotals(value: unknown, field = ""): readonly string[] {
  if (Array.isArray(value)) return value.flatMap((each) => listTotals(each, field));
  if (typeof value === "object" && value !== null) return Object.entries(value).flatMap(([name, each]) => listTotals(each, name));
  return /^-?[\d.e+]+$/.test(String(value)) && Math.abs(Number(value)) > 0 && !NO_TOTALS.test(field) ? [`${field}=${value}`] : [];
}

const listReads = () => operations.filter(({ method }) => method === "GET");

check("each operation has its own id, a summary, a tag and its problems, and each reference has its schema", async () => {
  expect(document.openapi).toBe("3.1.0");
  expect(new Set(operations.map(({ operationId }) => operationId)).size).toBe(operations.length);
  const incomplete = operations.filter(({ operationId, summary, tags, responses, path, parameters = [] }) => {
    const named = parameters.filter((each) => each.in === "path").map(({ name }) => `{${name}}`);
    const hasParameters = named.sort().join() === (path.match(/\{\w+\}/g) ?? []).sort().join();
    return !(operationId && summary && tags?.length && "4XX" in responses && hasParameters);
  });
  expect(incomplete.map(({ method, path }) => `${method} ${path}`)).toEqual([]);
  const referred = [...JSON.stringify(document).matchAll(/"\$ref":"#\/components\/schemas\/([^"]+)"/g)].map(([, name]) => name!);
  expect(referred.filter((name) => !(name in document.components.schemas))).toEqual([]);
  // A summary or a description stands alone, and does not continue the name of its field.
  expect(JSON.stringify(document).match(/"(?:summary|description)":"Of [^"]*/g)).toBeNull();
});

check("a wrong method gets 405, and Allow names the methods of the document", async () => {
  for (const [template, same] of Map.groupBy(operations, ({ path }) => path)) {
    const methods = same.map(({ method }) => method);
    const wrong = ["PATCH", "PUT", "DELETE"].find((method) => !methods.includes(method))!;
    const answer = await broker.fetch(wrong, makeRequest(document, same[0]!, ABSENT).path);
    const allowed = (answer.headers.get("allow") ?? "").split(", ").filter((method) => method !== "HEAD");
    expect([answer.status, ...allowed.sort()], template).toEqual([405, ...methods.sort()]);
  }
  expect((await broker.fetch("GET", "/no/such/path")).status).toBe(404);
});

check("a user without a login gets 401 everywhere", async () => {
  const answered = [];
  for (const operation of operations.filter(({ operationId }) => !OF_LOGINS.includes(operationId))) {
    const { status, text } = await call(operation, SECRETS, null);
    if (status !== 401 || text.includes("secret-")) answered.push(`${operation.operationId}: ${status} ${text}`);
  }
  expect(answered).toEqual([]);
});

check("a user without permissions reads no name and no total, and cannot tell what exists", async () => {
  const readAll = (known: Readonly<Record<string, string>>, login: string) =>
    Promise.all(listReads().map(async (operation) => ({ id: operation.operationId, ...(await call(operation, known, login)) })));
  // The same requests find the secrets for a user who may see them.
  const shown = await readAll(SECRETS, basicLogin(ROOT));
  expect(shown.filter(({ status }) => status !== 200)).toEqual([]);
  for (const name of [...Object.values(SECRETS), "secret-user"]) expect(JSON.stringify(shown)).toContain(name);

  // Together, these would exceed the limit of open requests for one user.
  const [unnamed, named, absent] = [await readAll({}, NOBODY), await readAll(SECRETS, NOBODY), await readAll(ABSENT, NOBODY)];
  expect([...unnamed, ...absent].filter(({ text }) => text.includes("secret-"))).toEqual([]);
  const successes = [...unnamed, ...named].filter(({ status }) => status === 200);
  expect(successes.flatMap(({ id, text }) => listTotals(JSON.parse(text)).map((total) => `${id}: ${total}`))).toEqual([]);
  expect(successes.filter(({ text }) => text.includes("secret-"))).toEqual([]);
  // A refusal may repeat the name that it was asked for.
  const refusalsOf = (answers: typeof named) => answers.filter(({ status }) => status !== 200).map((each) => JSON.stringify(each));
  expect(refusalsOf(named).map((text) => text.replace(/secret-(topic|group)/g, "absent-$1"))).toEqual(refusalsOf(absent));
});

check("a user without permissions changes nothing", async () => {
  const { topic, group } = SECRETS;
  const verbs = [`topic describe ${topic}`, `group describe ${group}`].map((verb) => `${verb} --output json`.split(" "));
  const paths = ["/access/users", "/access/acls", "/access/quotas", `/topics/${topic}/settings`];
  const readState = () =>
    Promise.all([
      ...verbs.map(async (words) => (await broker.run(words)).replace(/"lagMs":\d+|"lagTrend":"\w+"/g, "")),
      ...paths.map((path) => broker.must("GET", path)),
      broker.must<{ total: number }>("GET", "/topics").then(({ total }) => total),
      broker.must<{ copy: object }>("GET", "/topics/secret-copy").then(({ copy }) => copy),
    ]);
  const before = await readState();
  const answered = [];
  for (const operation of operations.filter(({ method, operationId }) => method !== "GET" && !OF_LOGINS.includes(operationId))) {
    const { status, text } = await call(operation, { ...SECRETS, dryRun: false, ...FIELDS[operation.operationId] }, NOBODY);
    // Another refusal would not show that the request has reached a check of permissions.
    if (status !== 403) answered.push(`${operation.operationId}: ${status} ${text}`);
  }
  expect(answered).toEqual([]);
  expect(await readState()).toEqual(before);
  expect(broker.weir.log()).not.toMatch(/"User:nobody" did .*result=NONE/);
});
