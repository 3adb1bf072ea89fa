/** The HTTP routes that need more than one generic request. */
import { VIEW_NAMES } from "../../../src/config/security/console-url.ts";
import { V3_ROOTS } from "../../../src/console/rest-proxy/metadata-routes.ts";
import { passwordOf } from "../../support/secured-broker.ts";
import type { Caller } from "./caller.ts";
import { avro, insist, type LOGOUTS, write } from "./furnish.ts";
import { ACCEPT, own, REJECT, takeFromQueue } from "./kafka-scenes.ts";
import { type Scene, type Scenes, serial } from "./scene.ts";
import { SPARE_NODE_ID } from "./stage.ts";

const FOR_REAL = { dryRun: false, acceptDataLoss: true };
const SUBJECT = "/registry/subjects/:subject";
const readCookie = (headers: Headers): string => headers.getSetCookie()[0]!.split(";")[0]!;
const purge = (caller: Caller, topic: string) => caller.api("deleteTopic", { topic, purge: true, acceptDataLoss: true });

/** The logouts of one user compete for one entry of the metadata log, and one that loses for 10 s is refused. So no two runs share a user. */
const logInAndOut = (logout: (typeof LOGOUTS)[number]): Scene =>
  serial(async (caller) => {
    const user = own(caller, logout);
    const { headers } = await caller.exchange("POST /api/v1/session", { user, password: passwordOf(user) });
    await caller.api(logout, {}, { headers: { cookie: readCookie(headers) } });
  });

const API_SCENES: Scenes = {
  "a user logs in and out": logInAndOut("logOut"),
  async "a user logs in at the OpenID provider"(caller) {
    const { text, headers } = await caller.exchange("POST /api/v1/session/sso");
    const { searchParams } = new URL(JSON.parse(text).url);
    const query = `code=${searchParams.get("nonce")}&state=${searchParams.get("state")}`;
    await caller.api("finishSingleSignOn", { query }, { headers: { cookie: readCookie(headers) } });
  },
  "a user logs out where there is single sign-on": logInAndOut("endSingleSignOn"),
  async "a topic is created, changed and emptied over HTTP"(caller, topic) {
    await caller.api("createTopic", { name: topic, partitions: 1 });
    await caller.api("addPartitions", { topic, total: 2 });
    await caller.api("changeTopicSettings", { topic, ...FOR_REAL });
    await caller.api("deleteRecords", { topic });
    await caller.api("emptyTopic", { topic, ...FOR_REAL });
    await purge(caller, topic);
  },
  async "a topic is forked, deleted and undeleted"(caller, topic) {
    await caller.api("forkTopic", { name: topic });
    const remove = async (): Promise<string> => {
      await caller.api("deleteTopic", { topic, acceptDataLoss: true });
      return (await caller.api("listDeletedTopics", { search: topic })).items[0].id;
    };
    await caller.api("undeleteTopic", { topic, id: await remove() });
    await caller.api("purgeDeletedTopic", { topic, id: await remove(), acceptDataLoss: true });
  },
  produceRecords: (caller) => write(caller, own(caller, "written")),
  "records are written and read with a schema": async (caller) => {
    const [topic, valueSubject] = [own(caller, "written"), "orders1-value"];
    await caller.api(
      "produceRecords",
      { topic, valueSubject },
      { body: '{"id": 1, "price": 2}', headers: { "content-type": "text/plain" } },
    );
    await caller.api("readRecords", { topic, last: 1, decode: true });
  },
  readRecords: (caller) => caller.api("readRecords", { last: 5 }),
  "records of the other broker are read": (caller) => caller.api("readRecords", { topic: `orders${3 - caller.broker.nodeId}`, last: 5 }),
  "records are searched": (caller) => caller.api("readRecords", { topic: "bulk", from: "beginning", filter: "order" }),
  "a poll for records ends without any": (caller) => caller.api("readRecords", { topic: own(caller, "quiet"), from: "end", waitMs: 1 }),
  exportRecords: serial((caller) => insist(() => caller.api("exportRecords"))),
  followFigures: (caller) => caller.api("followFigures", { rounds: 1, watch: "cluster,brokers", topics: caller.topic }),
  getTopicTable: (caller) => caller.api("getTopicTable", { topic: "lake" }),
  dropTopicTable: (caller) => caller.api("dropTopicTable", { topic: "lake", dryRun: true }),
  diffSchemaVersions: (caller) => caller.api("diffSchemaVersions", { from: 1, to: 2 }),
  async "a group is created, reset, copied and deleted"(caller, group) {
    const target = `${group}-copy`;
    await caller.api("createGroup", { group, topics: [{ name: caller.topic }], dryRun: false });
    await caller.api("resetGroup", { group, dryRun: false });
    await caller.api("commitGroupOffsets", { group });
    await caller.api("copyGroup", { group, target, dryRun: false });
    await caller.api("deleteGroupOffsets", { group: target, dryRun: false });
    // The periodic check of offsets removes a group that has none, and this commit creates it again.
    await caller.api("commitGroupOffsets", { group: target });
    for (const each of [group, target]) await caller.api("deleteGroup", { group: each });
  },
  "dead letters are sent back": serial(async (caller, member) => {
    const group = own(caller, "queue");
    await takeFromQueue(caller, group, member, REJECT);
    await caller.api("getDeadLetters", { group });
    const { until } = await caller.api("returnDeadLetters", { group }, { body: { dryRun: true } });
    await caller.api("returnDeadLetters", { group }, { body: { dryRun: false, until } });
    await takeFromQueue(caller, group, member, ACCEPT);
  }),
  async "a finding is silenced for a while"(caller, name) {
    for (const operation of ["addSilence", "removeSilence"]) await caller.api(operation, { name });
  },
  async "a link is created and deleted"(caller, link) {
    await caller.api("createLink", { name: link, from: caller.stage.source.weir.bootstrap, topics: [link] });
    await caller.api("deleteLink", { link });
  },
  async "a user is created and deleted"(caller, name) {
    for (const operation of ["createUser", "changePassword", "deleteUser"])
      await caller.api(operation, { name, password: passwordOf(name) });
  },
  async "a role is granted and revoked"(caller, name) {
    for (const operation of ["grantRole", "revokeRole"])
      await caller.api(operation, { principal: `User:${name}`, role: "viewer", dryRun: false });
  },
  async "an ACL is added and removed over HTTP"(caller, name) {
    for (const operation of ["addAcl", "removeAcl"]) await caller.api(operation, { name, principal: `User:${name}`, dryRun: false });
  },
  async "a quota is set and removed over HTTP"(caller, user) {
    await caller.api("setQuota", { entity: { user }, values: { producer_byte_rate: 1_000_000 } });
    await caller.api("removeQuota", { entity: { user } });
  },
  async "a tenant lives"(caller, tenant) {
    await caller.api("createTenant", { name: tenant, dryRun: false });
    await caller.api("changeTenant", { tenant, limits: { partitions: 1 } });
    for (const operation of ["closeTenant", "reopenTenant", "deleteTenant"]) await caller.api(operation, { tenant, releaseName: true });
  },
  drainBroker: (caller) => caller.api("drainBroker", { id: SPARE_NODE_ID }),
  // On a busy machine, the other broker may report its state too late. It then counts as silent, and the call is rejected.
  undrainBroker: (caller) => insist(() => caller.api("undrainBroker")),
  "a broker that runs is not forgotten": (caller) => caller.api("forgetBroker", {}, { status: 409 }),
};

const REGISTRY_SCENES: Scenes = {
  async "a subject lives"(caller, subject) {
    await caller.http(`POST ${SUBJECT}/versions`, { subject }, { body: avro("id") });
    await caller.http(`POST ${SUBJECT}/versions/:version/tags`, { subject }, { body: { metadata: { properties: { owner: "shop" } } } });
    await caller.http(`DELETE ${SUBJECT}/versions/:version`, { subject });
    for (const query of ["", "permanent=true"]) await caller.http(`DELETE ${SUBJECT}`, { subject }, { query });
  },
  async "a schema is looked up and compared"(caller) {
    const compatibility = "POST /registry/compatibility/subjects/:subject/versions";
    for (const route of [`POST ${SUBJECT}`, compatibility, `${compatibility}/:version`]) await caller.http(route, {}, { body: avro("id") });
  },
  async "the settings of the registry are changed"(caller, subject) {
    for (const [kind, body] of Object.entries({ config: { compatibility: "BACKWARD" }, mode: { mode: "READWRITE" } })) {
      for (const path of [`/registry/${kind}`, `/registry/${kind}/:subject`]) {
        await caller.http(`PUT ${path}`, { subject }, { body });
        for (const method of ["GET", "DELETE"]) await caller.http(`${method} ${path}`, { subject });
      }
    }
  },
  async "a context is deleted"(caller, name) {
    await caller.http("PUT /registry/config/:subject", { subject: `:.${name}:` }, { body: { compatibility: "FULL" } });
    await caller.http("DELETE /registry/contexts/:context", { context: `.${name}` });
  },
  async "a schema id is validated"(caller) {
    // Only brokers may ask, and they keep the answer. The handler hides these routes from users.
    for (const route of ["GET /registry/validation/:id", "GET /registry/validation/:id/source"])
      await caller.http(route, {}, { status: 404 });
  },
};

export const V3_RECORD = { value: { type: "STRING", data: "an order" } };

const OTHER_SCENES: Scenes = {
  async "the REST Proxy produces"(caller) {
    const topic = own(caller, "written");
    const v2 = { body: { records: [{ value: "an order" }] }, headers: { "content-type": "application/vnd.kafka.json.v2+json" } };
    for (const route of ["POST /topics/:topic", "POST /topics/:topic/partitions/:partition"]) await caller.http(route, { topic }, v2);
    for (const root of V3_ROOTS) {
      const route = `POST ${root}/clusters/:clusterId/topics/:topic/:route`;
      const { error_code } = await caller.http(route, { topic, route: "records" }, { body: V3_RECORD });
      if (error_code !== 200) throw new Error(`${route} has got ${error_code}`);
    }
    const batch = { body: { entries: [{ id: "1", ...V3_RECORD }] } };
    await caller.http("POST /v3/clusters/:clusterId/topics/:topic/:route", { topic, route: "records:batch" }, batch);
  },
  "the catalog has no view": (caller) => caller.http("GET /iceberg/v1/namespaces/:namespace/views/:table", {}, { status: 404 }),
  "the catalog issues a token": (caller) => caller.http("POST /iceberg/v1/oauth/tokens", {}, { body: "grant_type=client_credentials" }),
  async "a page is loaded"(caller, name, turn) {
    const headers = { accept: "text/html" };
    const page: string = await caller.http(`GET /${VIEW_NAMES[turn % VIEW_NAMES.length]}/:name`, { name }, { headers });
    await caller.http(`GET ${/\/assets\/[^"]+/.exec(page)![0]}`);
  },
  async "requests are rejected"(caller, name) {
    for (const root of ["", "/api/v1", "/registry", "/iceberg", "/v3"]) await caller.http(`GET ${root}/:name`, { name }, { status: 404 });
    await caller.http("POST /api/v1/:name", { name: "topics" }, { body: "{", status: 400 });
    await caller.http("GET /api/v1/:name", { name: "topics" }, { headers: { authorization: "" }, status: 401 });
  },
};

export const HTTP_SCENES: Scenes = { ...API_SCENES, ...REGISTRY_SCENES, ...OTHER_SCENES };
