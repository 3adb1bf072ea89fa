/** What members of a tenant may do over HTTP. Each operation of the OpenAPI document needs a rule here, so a new route fails until it has one. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { Attention } from "../../../../src/client/admin/result-schemas.ts";
import type { TenantList } from "../../../../src/console/api/tenants/tenant-schemas.ts";
import { type ApiDocument, listOperations, makeRequest, type Operation } from "../../../support/api-operations.ts";
import { askUntil } from "../../../support/local-brokers.ts";
import { basicLogin, passwordOf, ROOT, SecuredBroker } from "../../../support/secured-broker.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const RULES = {
  /** It begins or ends a login, and is about no resource. */
  login: "logIn logOut beginSingleSignOn finishSingleSignOn endSingleSignOn",
  /** It answers every member, with what is inside the tenant. */
  filtered: `getSession listTopics listTopicSettingKinds listDeletedTopics listTables listSubjects listGroups describeCluster followFigures
    listOpenTransactions listClients listFindings describeAccess listTenants createProducer`,
  /** It names a resource, and is refused if that is outside. Inside, ACLs decide. */
  named: `getTopic createTopic forkTopic deleteTopic listPartitions addPartitions deleteRecords emptyTopic getTopicSettings changeTopicSettings
    undeleteTopic purgeDeletedTopic produceRecords readRecords readRecord downloadRecord exportRecords getTopicTable dropTopicTable
    getSubject getSchemaVersion diffSchemaVersions getRecordExample readHistory getGroup listGroupPartitions
    listGroupMembers listGroupEvents readGroupHistory readGroupActivity resetGroup commitGroupOffsets deleteGroup getDeadLetters returnDeadLetters
    createGroup copyGroup deleteGroupOffsets`,
  /** Only for the tenant's administrators, and only inside. */
  administered: "listUsers createUser changePassword deleteUser listRoles grantRole revokeRole listAcls addAcl removeAcl",
  /** It needs a permission on the cluster, which no member has. */
  refused: `getTopicPrice listClusterEvents listBrokers drainBroker undrainBroker forgetBroker listLinks getLink listLinkedTopics
    listLinkedGroups listLinkProblems createLink promoteLink failOverLink deleteLink listQuotas setQuota removeQuota createTenant
    listSilences addSilence removeSilence
    changeTenant closeTenant deleteTenant reopenTenant listConnectors getConnector pauseConnector resumeConnector restartConnector restartConnectorTask`,
};
type Rule = keyof typeof RULES;
const RULE_OF = new Map(Object.entries(RULES).flatMap(([rule, ids]) => ids.split(/\s+/).map((id) => [id, rule as Rule] as const)));

const [ADMIN, MEMBER] = ["shop.alice", "shop.bob"];
/** Where names lead. Outside, each name, record and schema has the word "secret", except the topic and subject that equal the short ones. */
const OWN = { prefix: "shop.", tenant: "shop", subject: ":.shop:orders-value" };
const OTHER = { prefix: "secret.", tenant: "secret", subject: ":.secret:orders-value" };
const ORDINARY = { prefix: "secret-", tenant: "secret", subject: ":.:secret-orders-value" };
const ABSENT = { prefix: "absent-", tenant: "absent", subject: ":.:absent-orders-value" };
type Place = typeof OWN;

/** These change with time. The others must not change when something happens outside. */
const TIMES = /Ms$|^(?:isPartial|trend|dollarsPerMonth)$/;
const AMOUNTS = /^(?:produced|fetched)(?:Bytes|Records)$|^(?:busiestTopics|storedBytes)$/;
/** The tenant's own amounts stay far below it, and the others are far above it. */
const OWN_BYTES_MAX = 5000;

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
let broker: SecuredBroker;
let document: ApiDocument;
let operations: readonly Operation[];
const deletedIds = new Map<string, string>();

const produce = (topic: string, value: string) => broker.must("POST", `/topics/${topic}/records?schema=false`, value);
const recordOf = (field: string) => ({ type: "record", name: "Order", fields: [{ name: field, type: "int" }] });

/** It also restores what a change has removed. */
async function fill({ prefix }: Pick<Place, "prefix">): Promise<void> {
  const [topic, principal] = [`${prefix}orders`, `User:${prefix}carol`];
  await Promise.all([
    broker.fetch("POST", "/topics", { name: topic, partitions: 1 }).then(async ({ ok }) => ok && (await produce(topic, `${prefix}record`))),
    broker.fetch("POST", "/access/users", { name: `${prefix}carol`, password: "unused", mechanisms: ["SCRAM-SHA-256"] }),
    broker.must("POST", "/access/acls", { resource: "TOPIC", name: topic, principal, operation: "ALL" }),
  ]);
  await broker.must("PUT", `/groups/${prefix}billing/offsets`, { offsets: [{ topic, partition: 0, offset: "0" }] });
}

async function fillDeleted({ prefix }: Pick<Place, "prefix">): Promise<void> {
  const { id } = await broker.must<{ id: string }>("POST", "/topics", { name: `${prefix}old`, partitions: 1 });
  await broker.must("DELETE", `/topics/${prefix}old`);
  deletedIds.set(prefix, id);
}

beforeAll(async () => {
  if (!hasWeir) return;
  broker = await SecuredBroker.start([], { "offsets.topic.num.partitions": "1" });
  await broker.must("POST", "/tenants", { name: "shop", admins: [`User:${ADMIN}`], limits: { partitions: 50 } });
  for (const name of [ADMIN, MEMBER]) await broker.must("POST", "/access/users", { name, password: passwordOf(name) });
  // ACLs allow everything, so that only the tenant's boundary refuses.
  await broker.must("POST", "/access/roles/grant", { role: "admin", principal: "User:*" });
  await Promise.all([fill(OWN), fillDeleted(OWN), broker.register(OWN.subject, recordOf("own"))]);
  document = await broker.must("GET", "/openapi.json");
  operations = listOperations(document);
}, 300_000);
afterAll(() => broker?.[Symbol.asyncDispose]());

/** `place` is for what the request is about, and `second` for the other names in it. */
function nameFields(id: string, place: Place, second = place): Readonly<Record<string, unknown>> {
  const [topic, user, principal] = [`${place.prefix}orders`, `${place.prefix}carol`, `User:${place.prefix}carol`];
  const secondTopic = `${second.prefix}orders`;
  const deleted = { topic: `${place.prefix}old`, id: deletedIds.get(place.prefix) ?? deletedIds.get(ORDINARY.prefix) };
  const acl = { principal, name: secondTopic };
  const role = { role: "viewer", principal, scope: [{ resource: "TOPIC", name: secondTopic }] };
  const special: Readonly<Record<string, object>> = {
    createTopic: { name: `${place.prefix}new` },
    forkTopic: { name: `${second.prefix}fork` },
    addPartitions: { total: 2 },
    changeTopicSettings: { settings: { "retention.ms": "100 days" } },
    undeleteTopic: { ...deleted, name: `${second.prefix}undeleted` },
    purgeDeletedTopic: deleted,
    produceRecords: { schema: "false" },
    readRecords: { decode: "true" },
    readRecord: { offset: "0" },
    downloadRecord: { offset: "0" },
    followFigures: { watch: "cluster,brokers", topics: topic, rounds: 1 },
    resetGroup: { topics: [{ name: secondTopic }] },
    createGroup: { group: `${place.prefix}fresh`, topics: [{ name: secondTopic }] },
    copyGroup: { target: `${second.prefix}copy` },
    deleteGroupOffsets: { topic: secondTopic },
    commitGroupOffsets: { topic: secondTopic },
    returnDeadLetters: { until: [{ partition: 0, offset: "1" }] },
    createUser: { name: `${place.prefix}dave` },
    changePassword: { name: user },
    deleteUser: { name: user },
    addAcl: { ...acl, operation: "WRITE" },
    removeAcl: acl,
    grantRole: role,
    revokeRole: role,
    addSilence: { code: "group-stuck" },
    setQuota: { entity: { user } },
    removeQuota: { entity: { user } },
    changeTenant: { limits: { partitions: 99 } },
    failOverLink: { acceptDataLoss: true },
  };
  return { topic, group: `${place.prefix}billing`, subject: place.subject, tenant: place.tenant, dryRun: false, ...special[id] };
}

async function call(operation: Operation, user: string, place: Place, second = place, more = {}) {
  const id = operation.operationId;
  const { path, body } = makeRequest(document, operation, { ...nameFields(id, place, second), ...more });
  const answer = await broker.fetch(operation.method, path, body, basicLogin(user));
  return { id, user, status: answer.status, text: await answer.text() };
}

const select = (isRead: boolean) =>
  operations.filter(({ method, operationId: id }) => (method === "GET") === isRead && RULE_OF.get(id) !== "login");
const readAll = (user: string, place: Place) => Promise.all(select(true).map((operation) => call(operation, user, place)));
const isServed = (id: string, user: string): boolean =>
  RULE_OF.get(id) !== "refused" && (RULE_OF.get(id) !== "administered" || user === ADMIN);

/** Each line without its times and amounts, and the greatest amount. */
function split({ text, ...answer }: Awaited<ReturnType<typeof call>>) {
  let most = 0;
  const steady = text.split("\n").map((line) => {
    const json = /^(?:data: )?([{[].*)/.exec(line)?.[1];
    if (json === undefined) return line;
    return JSON.parse(json, (field, value) => {
      // A busy broker notes what it has not checked in time.
      if (field === "attention") return (value as Attention[]).filter(({ severity }) => severity !== "info");
      const isAmount = AMOUNTS.test(field) || (field === "lag" && Array.isArray(value));
      if (isAmount) most = Math.max(most, ...[value].flat().filter(Number.isFinite));
      return isAmount || TIMES.test(field) ? undefined : value;
    });
  });
  return { answer: { ...answer, steady }, most };
}

check("each operation has a rule for tenants", async () => {
  expect([...RULE_OF.keys()].sort()).toEqual(operations.map(({ operationId }) => operationId).sort());
});

check("what a member reads does not depend on anything outside its tenant", async () => {
  const readOwn = async () => [...(await readAll(ADMIN, OWN)), ...(await readAll(MEMBER, OWN))];
  const before = await readOwn();
  expect(before.filter(({ id, user, status }) => status !== (isServed(id, user) ? 200 : 403))).toEqual([]);

  await broker.must("POST", "/tenants", { name: OTHER.tenant, admins: ["Group:secret-admins"] });
  for (const place of [OTHER, ORDINARY])
    await Promise.all([fill(place), fillDeleted(place), broker.register(place.subject, recordOf("secret"))]);
  await Promise.all([fill({ prefix: "" }), broker.register("orders-value", recordOf("secret"))]);
  await broker.must("PUT", "/access/quotas", { entity: { user: "secret-carol" }, values: { producer_byte_rate: 1000 } });
  // An operator can give the tenant's group an offset outside, and an outsider a right inside.
  await broker.must("PUT", "/groups/shop.billing/offsets", { offsets: [{ topic: "secret.orders", partition: 0, offset: "0" }] });
  await broker.must("POST", "/access/acls", { resource: "TOPIC", name: "shop.orders", principal: "User:secret-carol", operation: "READ" });
  const produceMuch = async () => {
    await Promise.all(["secret.orders", "orders"].map((topic) => produce(topic, "secret".repeat(50_000))));
    return broker.must<TenantList>("GET", "/tenants?search=secret");
  };
  await askUntil(produceMuch, ({ items }) => items[0]!.producedBytes > OWN_BYTES_MAX);

  const after = await readOwn();
  expect(after.map((each) => split(each).answer)).toEqual(before.map((each) => split(each).answer));
  expect(after.filter((each) => each.text.includes("secret") || split(each).most > OWN_BYTES_MAX)).toEqual([]);
  // The same requests find the secrets for an operator.
  const shown = await readAll(ROOT, OTHER);
  for (const secret of ["secret.record", "secret.billing", "secret.old", "secret-carol", '\\"secret\\"', "Group:secret-admins"]) {
    expect(shown.map(({ text }) => text).join()).toContain(secret);
  }
  expect(Math.max(...shown.map((each) => split(each).most))).toBeGreaterThan(OWN_BYTES_MAX);
});

check("a member reads nothing by a name outside its tenant, and cannot tell what exists there", async () => {
  for (const user of [ADMIN, MEMBER]) {
    const absent = await readAll(user, ABSENT);
    for (const place of [OTHER, ORDINARY]) {
      const answers = await readAll(user, place);
      expect(answers.filter(({ id, status }) => RULE_OF.get(id) === "named" && status !== 403)).toEqual([]);
      // An answer may repeat the name that it was asked for.
      const hide = (each: (typeof answers)[number], { subject, prefix }: Place) =>
        split({ ...each, text: each.text.replaceAll(subject, "SUBJECT").replaceAll(prefix, "PREFIX") }).answer;
      expect(answers.map((each) => hide(each, place))).toEqual(absent.map((each) => hide(each, ABSENT)));
      expect(answers.filter((each) => split(each).most > OWN_BYTES_MAX)).toEqual([]);
    }
  }
});

check("a member changes nothing outside its tenant", async () => {
  const readState = async () =>
    [...(await readAll(ROOT, OTHER)), ...(await readAll(ROOT, ORDINARY))].filter(
      ({ id }) => !/^(?:listBrokers|listClients|followFigures|describeCluster|getTopicPrice|readRecords|exportRecords)$/.test(id),
    );
  const before = await readState();
  const answers: Awaited<ReturnType<typeof call>>[] = [];
  for (const user of [ADMIN, MEMBER]) {
    for (const operation of select(false).filter(({ operationId }) => RULE_OF.get(operationId) !== "filtered")) {
      const id = operation.operationId;
      for (const place of [OTHER, ORDINARY]) {
        const hasSecond = !Bun.deepEquals(nameFields(id, OWN), nameFields(id, OWN, place));
        const pairs = [
          [place, place],
          ...(hasSecond
            ? [
                [OWN, place],
                [place, OWN],
              ]
            : []),
        ] as [Place, Place][];
        for (const pair of pairs) answers.push(await call(operation, user, ...pair));
        // A dry run must not promise what would be refused.
        if (id === "addAcl" || id === "grantRole") answers.push(await call(operation, user, OWN, place, { dryRun: true }));
      }
    }
  }
  // What a member cannot list, it cannot remove either.
  const isUnknown = ({ id, status, text }: (typeof answers)[number]) =>
    id === "revokeRole" ? text.startsWith('{"acls":[]') : status === 404 && /^(?:undeleteTopic|purgeDeletedTopic|removeAcl)$/.test(id);
  expect(answers.filter((answer) => answer.status !== 403 && !isUnknown(answer))).toEqual([]);
  expect((await readState()).map((each) => split(each).answer)).toEqual(before.map((each) => split(each).answer));
});

check("inside its tenant, a member makes the changes that its rule allows", async () => {
  const wrong = [];
  for (const user of [ADMIN, MEMBER]) {
    for (const operation of select(false)) {
      const id = operation.operationId;
      if (/^(?:undelete|purge)/.test(id)) await fillDeleted(OWN);
      const answer = await call(operation, user, OWN);
      // The second user may find the work done, and the topic has no table and the group no dead letters.
      const hasPassed = answer.status < 300 || answer.status === 409 || /^{"code":"(?:no-table|invalid-partitions)"/.test(answer.text);
      if (isServed(id, user) ? !hasPassed : answer.status !== 403) wrong.push(answer);
      if (/^(?:deleteTopic|deleteGroup|deleteGroupOffsets|deleteUser)$/.test(id)) await fill(OWN);
    }
  }
  expect(wrong).toEqual([]);
});

check("a name that collides with a topic outside does not reveal that topic", async () => {
  await broker.must("POST", "/topics", { name: "shop_plans", partitions: 1 });
  expect(await (await broker.fetch("POST", "/topics", { name: "shop.plans" }, basicLogin(ADMIN))).text()).not.toContain("shop_plans");
});

check("a member reads only the metrics of its tenant", async () => {
  const read = (user: string) => fetch(`${broker.url}/metrics`, { headers: { authorization: basicLogin(user) } });
  const listOthers = async (user: string) => (await (await read(user)).text()).split("\n").filter((line) => !/^$|^#|="shop[."]/.test(line));
  expect([await listOthers(ADMIN), await listOthers(MEMBER)]).toEqual([[], []]);
  expect(await (await read(ADMIN)).text()).toContain('tenant="shop"');
  expect(await listOthers(ROOT)).not.toEqual([]);
});

check("the session names the user's tenant and those that it administers", async () => {
  const read = (user: string) => broker.must("GET", "/session", undefined, basicLogin(user));
  expect(await read(ADMIN)).toMatchObject({ tenant: "shop", administers: ["shop"] });
  expect(await read(MEMBER)).toMatchObject({ tenant: "shop", administers: [] });
  expect(await read(ROOT)).toMatchObject({ tenant: null, administers: [] });
});

check("an administrator's dry run shows the ACL as it will be stored, and warns of no lost permissions", async () => {
  const acl = { resource: "TOPIC", name: "*", principal: `User:${ADMIN}`, operation: "ALL", permission: "DENY", dryRun: true };
  expect(await broker.must("POST", "/access/acls", acl, basicLogin(ADMIN))).toMatchObject({
    acls: [{ name: "shop.", pattern: "PREFIXED" }],
    ownLoss: "none",
  });
});

check("an operator creates, changes, closes and reopens a tenant, and each refusal has its status", async () => {
  const refusal = async (method: string, path: string, body?: object) => {
    const answer = await broker.fetch(method, path, body);
    return `${answer.status} ${((await answer.json()) as { code: string }).code}`;
  };
  await broker.must("POST", "/topics", { name: "lab.runs", partitions: 3 });
  expect(await refusal("POST", "/tenants", { name: "lab" })).toBe("409 tenant-prefix-used");
  expect(await refusal("POST", "/tenants", { name: "Lab" })).toBe("400 invalid-request");
  expect(await refusal("POST", "/tenants/lab/close")).toBe("404 tenant-unknown");
  const limits = { partitions: 5, produceBytesPerSecond: 1e6 };
  await broker.must("POST", "/tenants", { name: "lab", admins: ["User:lab.eve"], limits, adopt: true });
  expect(await refusal("POST", "/tenants", { name: "lab" })).toBe("409 tenant-exists");
  expect(await refusal("PATCH", "/tenants/lab", {})).toBe("400 tenant-unchanged");
  await broker.must("PATCH", "/tenants/lab", { addAdmins: ["Group:lab"], removeAdmins: ["User:lab.eve"], limits: { partitions: null } });
  await produce("lab.runs", "x".repeat(1000));
  const { items, mayChange } = await broker.must<TenantList>("GET", "/tenants?search=lab");
  expect(items).toMatchObject([{ name: "lab", admins: ["Group:lab"], topics: 1, partitions: 3, limits: { ...limits, partitions: null } }]);
  expect([mayChange, items[0]!.storedBytes > 1000, typeof items[0]!.dollarsPerMonth]).toEqual([true, true, "number"]);

  await broker.must("POST", "/tenants/shop/close");
  expect((await broker.fetch("GET", "/topics", undefined, basicLogin(ADMIN))).status).toBe(401);
  expect(await broker.must("POST", "/tenants/shop/reopen")).toMatchObject({ isClosed: false });
  await broker.must("GET", "/topics/shop.orders", undefined, basicLogin(ADMIN));
});
