/** Clients act at two brokers, whose own service answers each step of the search. */
import { describe, expect, test } from "bun:test";
import { CLIENT_FINDINGS_SERVICE } from "../../../../../src/api/own/client-findings-report.ts";
import type { ApiServices } from "../../../../../src/api/services.ts";
import { addApplications } from "../../../../../src/client/admin/clients/add-applications.ts";
import { gatherFindings } from "../../../../../src/client/admin/findings/client-findings.ts";
import type { ClientFindingsAnswer, ClientFindingsRequest } from "../../../../../src/protocol/clients/client-findings-report.ts";
import { ErrorCodes } from "../../../../../src/protocol/error-codes.ts";
import {
  metadataApi,
  newMetadataRequest,
  newMetadataResponse,
  newMetadataResponseTopic,
} from "../../../../../src/protocol/messages/metadata.ts";
import { AclResource } from "../../../../../src/security/authorizer.ts";
import { type Client, LISTENER_PORT, ORDERS, Rig } from "../../../api/applications/rig.ts";
import { type BatchSpec, decompressForTest, makeBatch } from "../../../support/record-batches.ts";

const DAY_MS = 86_400_000;
const UNCHECKED = { code: "findings-partial", message: "The connections of broker 2 were not checked for old passwords." };

class Cluster {
  readonly one = new Rig();
  readonly two = new Rig();
  /** What the partitions of the first broker end with. */
  stored = batchOf(() => "hot-key");
  isSecondSilent = false;
  /** False: the asker is User:bob, who may describe nothing. */
  isOperator = true;
  /** User:bob may describe topics. */
  seesTopics = false;
  silenced: string[] = [];
  /** The second broker responds like 0.7.0. */
  isSecondEarlier = false;

  async run(seconds: number, act: (second: number) => unknown = () => {}): Promise<this> {
    for (let second = 0; second < seconds; second++) {
      act(second);
      await Promise.all([this.one.clock.advance(1_000), this.two.clock.advance(1_000)]);
    }
    return this;
  }

  find(topic?: string) {
    const ask = (request: ClientFindingsRequest) => [
      this.#ask(this.one, request),
      this.isSecondSilent
        ? undefined
        : this.#ask(this.two, request).then(({ oldPasswords, ...rest }) =>
            this.isSecondEarlier ? rest : { ...rest, oldPasswords: oldPasswords! },
          ),
    ];
    return gatherFindings((request) => Promise.all(ask(request)), [1, 2], topic);
  }

  #ask({ applications, clock }: Rig, request: ClientFindingsRequest) {
    const tryCopy = (_from: number, _to: number, target: Uint8Array): boolean => target.set(this.stored) === undefined;
    const read = async () => ({ sizeBytes: this.stored.length, tryCopy, release() {} });
    const log = applications === this.one.applications ? { isServing: true, logStartOffset: 0, highWatermark: 100, read } : undefined;
    const authorizer = {
      isEnabled: true,
      isAllowed: (_who: unknown, _operation: unknown, type: AclResource) =>
        this.isOperator || (this.seesTopics && type === AclResource.TOPIC),
      listAdministered: () => [],
      findTenant: () => undefined,
    };
    const services = {
      applications,
      clock,
      authorizer,
      config: { getList: () => this.silenced },
      decompress: decompressForTest,
      metadata: applications.topics!.metadata,
      partitions: { getOpen: () => log },
    };
    const context = { connection: { principal: "User:bob" } };
    return CLIENT_FINDINGS_SERVICE.answer(services as unknown as ApiServices, request, context as never) as Promise<ClientFindingsAnswer>;
  }
}

function batchOf(
  keyOf: (index: number) => string | null,
  count = 100,
  more: BatchSpec & { readonly valueBytes?: number } = {},
): Uint8Array {
  const value = "v".repeat(more.valueBytes ?? 1);
  const records = Array.from({ length: count }, (_, index) => ({ key: keyOf(index), value, timestampDelta: 0 }));
  return makeBatch({ records, maxTimestamp: -1n, ...more });
}

describe("client-only-metadata", () => {
  const askMetadata = (client: Client, errorCode = 0) =>
    client.answer(metadataApi, newMetadataRequest(), newMetadataResponse({ topics: [newMetadataResponseTopic({ name: "t", errorCode })] }));

  test("a client that retries for 18 s and gives up is named with its address, for ten minutes", async () => {
    const cluster = new Cluster();
    const client = cluster.one.connect("shop");
    await cluster.run(20, (second) => second % 2 === 0 && askMetadata(client));
    expect(await cluster.find()).toEqual([]);
    expect(await (await cluster.run(15)).find()).toMatchObject([
      {
        code: "client-only-metadata",
        message: expect.stringContaining("On listener INSIDE it was given the address kafka:9092."),
        applications: [{ clientId: "shop" }],
      },
    ]);
    expect(await cluster.find("orders")).toEqual([]);
    expect(await (await cluster.run(600)).find()).toEqual([]);
  });

  test("a client that spreads its retries over several bootstrap servers is named", async () => {
    const cluster = new Cluster();
    const client = cluster.one.connect("shop");
    await cluster.run(180, (second) => [0, 2].includes(second % 24) && askMetadata(client));
    expect(await cluster.find()).toMatchObject([{ code: "client-only-metadata" }]);
  });

  test.each<[string, (cluster: Cluster, client: Client, second: number) => unknown]>([
    ["a tool that asks in a burst every 5 s", (_, client, second) => second % 5 === 0 && [1, 2, 3].map(() => askMetadata(client))],
    ["a client that waits for its topic", (_, client) => askMetadata(client, ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION)],
    ["a client that has written once", (_, client, second) => (second === 0 ? client.produce() : askMetadata(client))],
    ["a client that writes at another broker", ({ two }, client) => [askMetadata(client), two.connect("shop").produce()]],
    ["a tool whose neighbour writes", ({ one }, client) => [askMetadata(client), one.connect("neighbour").produce()]],
    [
      "a tool on the broker's machine",
      ({ one }, client) => [Object.assign(one, { advertised: { host: "10.0.0.1", port: LISTENER_PORT } }), askMetadata(client)],
    ],
    ["another user's client", (cluster, client) => [Object.assign(cluster, { isOperator: false }), askMetadata(client)]],
  ])("no finding for %s", async (_, act) => {
    const cluster = new Cluster();
    const client = cluster.one.connect("shop");
    expect(await (await cluster.run(120, (second) => act(cluster, client, second))).find()).toEqual([]);
  });

  test("a client beside a broker that gives no report is not named", async () => {
    const cluster = new Cluster();
    cluster.isSecondSilent = true;
    const client = cluster.one.connect("shop");
    expect(await (await cluster.run(120, () => askMetadata(client))).find()).toMatchObject([UNCHECKED]);
  });

  test("a writer on another host proves nothing", async () => {
    const cluster = new Cluster();
    const [client, other] = [cluster.one.connect("shop"), cluster.one.connect("other", { host: "10.0.0.2" })];
    expect(await (await cluster.run(40, () => [askMetadata(client), other.produce()])).find()).toHaveLength(1);
  });

  test("one request is enough for the plain fact, until the client works at some broker", () => {
    const { one, two } = new Cluster();
    const addUp = () =>
      addApplications(
        [one, two].flatMap(({ applications }) => applications.report().applications),
        0,
      )[0]!;
    askMetadata(one.connect("shop"));
    expect(addUp().givenAddresses).toEqual(["kafka:9092"]);
    two.connect("shop").produce();
    expect(addUp()).not.toHaveProperty("givenAddresses");
  });
});

const records = batchOf(() => "k");
const few = batchOf(() => "k", 2);

async function startUneven(batch = records): Promise<Cluster> {
  const cluster = new Cluster();
  const [busy, quiet] = [cluster.one.connect("busy"), cluster.two.connect("quiet")];
  return cluster.run(85, () => [busy.produce({ records: batch, partition: 2 }), quiet.produce({ records: few })]);
}

describe("topic-uneven", () => {
  test("it names the partition and its writer, and quotes no key", async () => {
    const found = await (await startUneven()).find("orders");
    expect(found).toMatchObject([{ code: "topic-uneven", topic: "orders", partition: 2, applications: [{ clientId: "busy" }] }]);
    expect(found[0]!.message).toContain("98 % of the topic's 8,160 records in 80 s");
    expect(JSON.stringify(found)).not.toContain("hot-key");
  });

  test.each<[string, (index: number) => string | null, string]>([
    ["100 have the same key", () => "a", "Choose a key with more values"],
    ["100 have no key", () => null, "Let the library choose the partition."],
    ["2 different values", (index) => `${index % 2}`, "So few keys"],
    ["100 different values", (index) => `${index}`, "names the partition"],
  ])("a sample of which %s gets its own remedy", async (seen, keyOf, remedy) => {
    const cluster = await startUneven(batchOf(keyOf, 100, { valueBytes: 300 }));
    cluster.stored = batchOf(keyOf, 100, { codec: 1 });
    expect(await cluster.find()).toMatchObject([{ message: expect.stringContaining(seen), remedy: expect.stringContaining(remedy) }]);
  });

  test.each<[string, (cluster: Cluster) => unknown]>([
    ["keyless records that fit a sticky partitioner's batch", (cluster) => Object.assign(cluster, { stored: batchOf(() => null) })],
    ["a topic whose partitions have just moved", ({ one }) => one.leaderEpoch++],
    ["a user who may not describe the topic", (cluster) => Object.assign(cluster, { isOperator: false })],
    ["a burst that has ended", (cluster) => cluster.run(40)],
  ])("no finding with %s", async (_, change) => {
    const cluster = await startUneven();
    await change(cluster);
    expect(await cluster.find()).toEqual([]);
  });

  test("no topic is named if a broker gives no report", async () => {
    const cluster = await startUneven();
    cluster.isSecondSilent = true;
    expect(await cluster.find()).toMatchObject([UNCHECKED]);
  });

  test.each<[string, (one: Client, two: Client, second: number) => unknown]>([
    ["one writer for each partition", (one, two) => [one.produce({ records }), two.produce({ records, partition: 1 })]],
    ["a partitioner that moves on every minute", (one, _, second) => one.produce({ records, partition: Math.floor(second / 60) % 3 })],
    ["a low rate", (one) => one.produce({ records: few })],
    ["rejected records", (one) => one.produce({ records, codes: [ErrorCodes.NOT_LEADER_OR_FOLLOWER] })],
  ])("never a finding for %s", async (_, act) => {
    const cluster = new Cluster();
    const [one, two] = [cluster.one.connect("a"), cluster.two.connect("b")];
    for (let start = 0; start < 300; start += 10) {
      expect(await (await cluster.run(10, (second) => act(one, two, start + second))).find()).toEqual([]);
    }
  });

  test("producers get six minutes to learn of new partitions", async () => {
    const cluster = new Cluster();
    const client = cluster.one.connect("shop");
    const write = async (seconds: number) => (await cluster.run(seconds, () => client.produce({ records }))).find();
    cluster.one.orders = cluster.two.orders = { ...ORDERS, partitionCount: 1 };
    expect(await write(100)).toEqual([]);
    cluster.one.orders = cluster.two.orders = ORDERS;
    expect([await write(300), await write(100)]).toMatchObject([[], [{ code: "topic-uneven" }]]);
  });
});

describe("topic-old-timestamps", () => {
  const write = (rig: Rig, timestamp: number, count = 10, name = ORDERS.name) =>
    rig.connect("shop").produce({ name, records: batchOf(() => "k", count, { maxTimestamp: BigInt(timestamp) }) });
  const SECONDS = 1_700_000_000;

  test("seconds are named as such, and the records at all brokers are added up", async () => {
    const cluster = new Cluster();
    for (const rig of [cluster.one, cluster.two]) write(rig, SECONDS, 1);
    const found = await cluster.find();
    expect(found).toMatchObject([
      { severity: "warning", code: "topic-old-timestamps", topic: "orders", applications: [{ clientId: "shop" }] },
    ]);
    expect(found[0]!.message).toMatch(/received 2 records .* retention of 7 d.* 2023-11-14T22:13:20Z as seconds/);
    expect(await cluster.find("other")).toEqual([]);
    expect(await (await cluster.run(3_601)).find()).toEqual([]);
  });

  test("old events get another remedy, and a longer retention ends the finding", async () => {
    const cluster = new Cluster();
    cluster.isSecondSilent = true;
    write(cluster.one, cluster.one.clock.wallMs() - 8 * DAY_MS);
    expect(await cluster.find()).toMatchObject([{ remedy: expect.stringContaining("raise the topic's retention.ms") }, UNCHECKED]);
    cluster.one.rules.retentionMs = 30 * DAY_MS;
    expect(await cluster.find()).toMatchObject([UNCHECKED]);
  });

  test("a silence applies to one code of one application", async () => {
    const cluster = await startUneven();
    write(cluster.one, SECONDS);
    const listCodes = async (...silenced: string[]) => (await Object.assign(cluster, { silenced }).find()).map(({ code }) => code);
    expect(await listCodes("topic-uneven:application:other")).toEqual(["topic-old-timestamps", "topic-uneven"]);
    expect(await listCodes("topic-uneven:application:shop")).toEqual(["topic-old-timestamps"]);
    expect(await listCodes("topic-old-timestamps:application:shop")).toEqual(["topic-uneven"]);
  });

  test("a user needs to see the topic, and is not told of another user's application", async () => {
    const cluster = await startUneven();
    write(cluster.one, SECONDS);
    cluster.isOperator = false;
    expect(await cluster.find()).toEqual([]);
    cluster.seesTopics = true;
    expect(await cluster.find()).toMatchObject([
      { code: "topic-old-timestamps", applications: [] },
      { code: "topic-uneven", applications: [] },
    ]);
  });

  test("a fixed producer ends the finding after a minute", async () => {
    const cluster = new Cluster();
    write(cluster.one, SECONDS, 100);
    await cluster.run(61);
    write(cluster.one, cluster.one.clock.wallMs());
    expect(await cluster.find()).toEqual([]);
  });

  test.each<[string, (rig: Rig, nowMs: number) => unknown]>([
    ["LogAppendTime", (rig) => [Object.assign(rig.rules, { isLogAppendTime: true }), write(rig, SECONDS)]],
    ["a topic that is only compacted", (rig) => [Object.assign(rig.rules, { isDeleted: false }), write(rig, SECONDS)]],
    ["unlimited retention", (rig) => [Object.assign(rig.rules, { retentionMs: -1 }), write(rig, SECONDS)]],
    ["no timestamp", (rig) => write(rig, -1)],
    ["old events within the retention", (rig, nowMs) => write(rig, nowMs - 6 * DAY_MS)],
    ["one late event", (rig, nowMs) => write(rig, nowMs - 8 * DAY_MS, 1)],
    ["late events among current ones", (rig, nowMs) => [write(rig, nowMs - 8 * DAY_MS), write(rig, nowMs, 50)]],
    [
      "a changelog of Streams",
      (rig) => [Object.assign(rig, { orders: { ...ORDERS, name: "a-changelog" } }), write(rig, SECONDS, 10, "a-changelog")],
    ],
  ])("no finding for %s", async (_, act) => {
    const cluster = new Cluster();
    act(cluster.one, cluster.one.clock.wallMs());
    expect(await cluster.find()).toEqual([]);
  });
});

describe("old passwords", () => {
  function logIn(rig: Rig, clientId: string, hasOldPassword: boolean, more = {}) {
    const login = { isDone: true, hasOldPassword };
    const { activity } = rig.connect(clientId, { login, ...more }).produce();
    activity.checkPassword();
    return { login, activity };
  }

  test("only an application's old connections count, at all brokers, until they close or log in again", async () => {
    const cluster = new Cluster();
    const [closed, renewed] = [logIn(cluster.one, "shop", true), logIn(cluster.two, "shop", true, { host: "10.0.0.2" })];
    logIn(cluster.one, "shop", false, { host: "10.0.0.3" });
    logIn(cluster.one, "billing", false);
    const message = 'Client "shop" at 10.0.0.1, 10.0.0.2 has 2 connections that logged in before the password of "alice" was changed.';
    const { id } = addApplications([cluster.one.find("shop")], 0)[0]!;
    expect(await cluster.find()).toMatchObject([{ code: "client-old-password", severity: "warning", message, applications: [{ id }] }]);
    expect(await cluster.find("orders")).toEqual([]);
    closed.activity.end();
    // A login can complete after its connection has closed.
    closed.activity.checkPassword();
    expect(await cluster.find()).toMatchObject([{ message: expect.stringContaining("at 10.0.0.2 has 1 connection ") }]);
    renewed.login.hasOldPassword = false;
    renewed.activity.checkPassword();
    expect(await cluster.find()).toEqual([]);
  });

  test("a user without DESCRIBE on the cluster sees only its own, and a silenced application is left out", async () => {
    const cluster = new Cluster();
    logIn(cluster.one, "of-alice", true);
    logIn(cluster.one, "of-bob", true, { principal: "User:bob" });
    const list = async () => (await cluster.find()).map(({ applications }) => applications[0]!.clientId);
    expect(await list()).toEqual(["of-alice", "of-bob"]);
    cluster.isOperator = false;
    expect(await list()).toEqual(["of-bob"]);
    cluster.silenced = ["client-old-password:application:of-bob"];
    expect(await list()).toEqual([]);
  });

  test("a broker that is silent or of an earlier release counts as unchecked, and hides no other's finding", async () => {
    const cluster = new Cluster();
    logIn(cluster.one, "shop", true);
    cluster.isSecondEarlier = true;
    expect(await cluster.find()).toMatchObject([{ code: "client-old-password" }, UNCHECKED]);
    cluster.isSecondSilent = true;
    expect(await cluster.find()).toMatchObject([{ code: "client-old-password" }, UNCHECKED]);
  });
});
