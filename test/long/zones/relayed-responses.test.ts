/** Every response through a relay equals the direct one apart from addresses, with TLS and SCRAM. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { alterClientQuotasApi, newAlterClientQuotasRequest } from "../../../src/protocol/messages/alter-client-quotas.ts";
import { apiVersionsApi, newApiVersionsRequest } from "../../../src/protocol/messages/api-versions.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../src/protocol/messages/create-acls.ts";
import { fetchApi, newFetchPartition, newFetchTopic } from "../../../src/protocol/messages/fetch.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import {
  deleteRecordsRaw,
  fetchRecords,
  fetchRequest,
  fetchVersion,
  listOffset,
  produceBatch,
  produceRequest,
  produceValues,
  produceVersion,
  readMetadata,
} from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { passwordOf, ROOT } from "../../support/secured-broker.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { HANDLERS, ResponsePairs } from "./relayed/response-pairs.ts";
import {
  type ClientOptions,
  logInAs,
  MEMBER,
  OTHER_OWNER,
  OWNER,
  SecuredZones,
  STRANGER,
  SUBJECT,
  WAYS,
  type Way,
} from "./relayed/secured-zones.ts";

const TIMEOUT_MS = 300_000;
const { NONE, TOPIC_AUTHORIZATION_FAILED: DENIED } = ErrorCodes;
/** Kafka's codes. */
const ACL = { topic: 2, literal: 3, allow: 3, read: 3, write: 4 };

const check = (title: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing, test.concurrent)(title, body, TIMEOUT_MS);
let cluster: SecuredZones;

beforeAll(async () => {
  if (!hasWeir) return;
  cluster = new SecuredZones();
  // Bytes count against a quota for minutes, so no test depends on its speed. The memory of a relay's lane is at its least.
  await cluster.start({ "quota.window.size.seconds": "30", "request.memory.bytes": "32MiB" });
  await cluster.run(`tenant create shop --admin ${MEMBER}`);
  await cluster.run(`user create ${MEMBER} --password-file -`, passwordOf(MEMBER));
}, TIMEOUT_MS);
afterAll(() => cluster?.[Symbol.asyncDispose]());

/** Returns what `ask` finds, which must be the same on both ways. */
async function askBothWays<Result>(options: ClientOptions, ask: (connection: KafkaConnection) => Promise<Result>): Promise<Result> {
  const results: Result[] = [];
  for (const way of WAYS) {
    using connection = await cluster.connect(way, options);
    results.push(await ask(connection));
  }
  expect(results[1]).toEqual(results[0]!);
  return results[0]!;
}

for (const [who, user, tenantPrefix, produced] of [
  ["a super user", ROOT, "", NONE],
  ["a user without permissions", STRANGER, "", DENIED],
  ["the member of a tenant", MEMBER, "shop.", NONE],
] as const) {
  check(`${who} gets the same response to every API in every version`, async () => {
    using sweep = new ResponsePairs(cluster, user);
    const pairs = await sweep.collect(tenantPrefix);
    const different = pairs.filter(({ direct, relayed }) => !Bun.deepEquals(direct, relayed, true));
    const [direct, relayed] = WAYS.map((way) => Object.fromEntries(different.map((pair) => [pair.title, pair[way]])));
    expect(relayed).toEqual(direct!);
    expect(different).toEqual([]);
    expect(pairs.filter((pair) => pair.direct === "closed").map(({ title }) => title)).toEqual([]);

    const { apiKeys } = await askBothWays({ user }, (connection) => connection.request(apiVersionsApi, 0, newApiVersionsRequest()));
    expect(apiKeys.filter(({ apiKey }) => !HANDLERS.some(({ api }) => api.key === apiKey))).toEqual([]);
    const find = (title: string) => pairs.find((pair) => pair.title === title)?.relayed;
    expect(find("Produce v12, led")).toMatchObject({ responses: [{ partitionResponses: [{ errorCode: produced }, {}] }] });
    if (produced === NONE) expect(find("Produce v13, elsewhere")).toMatchObject({ nodeEndpoints: [{ port: "the port of broker 3" }] });
    const versions = HANDLERS.reduce((sum, { minVersion, maxVersion }) => sum + maxVersion - minVersion + 1, 0);
    console.log(`${who}: ${pairs.length} equal pairs, of ${HANDLERS.length} APIs in ${versions} versions`);
  });
}

check("a wrong password, a missing login and a missing certificate are rejected alike", async () => {
  const withWrongPassword = await askBothWays({ user: null }, (connection) => logInAs(connection, ROOT, "wrong").catch(String));
  expect(withWrongPassword).toMatch(/invalid credentials/i);
  for (const options of [{ user: null }, { certificate: "missing" }] as const)
    expect(await askBothWays(options, (connection) => readMetadata(connection, []).catch(String))).toBe("Error: closed");
});

check("ACLs apply to the client's user, certificate and address", async () => {
  await cluster.createTopic("guarded", [OWNER]);
  const allow = (user: string, operation: number) =>
    newAclCreation({
      ...{ resourceType: ACL.topic, resourceName: "guarded", resourcePatternType: ACL.literal },
      ...{ principal: `User:${user}`, host: "127.0.0.9", operation, permissionType: ACL.allow },
    });
  using admin = await cluster.connect("direct");
  await admin.request(createAclsApi, 3, newCreateAclsRequest({ creations: [allow(STRANGER, ACL.write), allow(SUBJECT, ACL.read)] }));

  const ask = (client: ClientOptions, localAddress: string) =>
    askBothWays({ ...client, localAddress }, async (connection) => ({
      produce: (await produceValues(connection, "guarded", 0, ["one"])).errorCode,
      fetch: (await fetchRecords(connection, "guarded", 0, 0)).errorCode,
      list: (await listOffset(connection, "guarded", 0, -1n)).errorCode,
      remove: (await deleteRecordsRaw(connection, "guarded", -1))?.errorCode,
    }));
  const [writer, reader] = [{ user: STRANGER }, { certificate: "shown" }] as const;
  expect(await ask(writer, "127.0.0.9")).toEqual({ produce: NONE, fetch: DENIED, list: NONE, remove: DENIED });
  expect(await ask(reader, "127.0.0.9")).toEqual({ produce: DENIED, fetch: NONE, list: NONE, remove: DENIED });
  for (const client of [writer, reader])
    expect(await ask(client, "127.0.0.1")).toEqual({ produce: DENIED, fetch: DENIED, list: DENIED, remove: DENIED });
});

check("a quota counts relayed bytes once, together with direct ones", async () => {
  await cluster.createTopic("limited", [OWNER]);
  const ops = ["producer_byte_rate", "consumer_byte_rate"].map((key) => ({ key, value: 1000, remove: false }));
  const entries = [{ entity: [{ entityType: "client-id", entityName: "limited" }], ops }];
  using admin = await cluster.connect("direct");
  await admin.request(alterClientQuotasApi, 1, newAlterClientQuotasRequest({ entries }));

  /** A throttled connection is muted, so each request has its own. */
  const isThrottled = async (way: Way, clientId: string, send: (connection: KafkaConnection) => Promise<{ throttleTimeMs: number }>) => {
    using connection = Object.assign(await cluster.connect(way), { clientId });
    return (await send(connection)).throttleTimeMs > 0;
  };
  // The quota allows 300,000 bytes in its windows, which is one of these records.
  const records = encodeBatch({ values: [new Uint8Array(200_000)] });
  const produce = (connection: KafkaConnection) => connection.request(produceApi, produceVersion, produceRequest("limited", 0, records));
  const fetch = (connection: KafkaConnection) => connection.request(fetchApi, fetchVersion, fetchRequest("limited", 0, 0, { maxBytes: 1 }));
  for (const send of [produce, fetch]) {
    expect({
      first: await isThrottled("relayed", "limited", send),
      direct: await isThrottled("direct", "limited", send),
      relayed: await isThrottled("relayed", "limited", send),
      neighbour: await isThrottled("relayed", "neighbour", send),
    }).toEqual({ first: false, direct: true, relayed: true, neighbour: false });
  }
});

check("a full Fetch response begins with the first partition of the request, so that no partition starves", async () => {
  const partitions = [0, 1, 2];
  await cluster.createTopic("backlog", [OWNER, OWNER, OWNER]);
  using writer = await cluster.connect("relayed");
  for (const partition of partitions) await produceValues(writer, "backlog", partition, [`${partition}`.repeat(900_000)]);
  // The second round gets batches that the relay has had before.
  for (const first of [...partitions, ...partitions]) {
    const order = partitions.map((each) => newFetchPartition({ partition: (first + each) % 3, partitionMaxBytes: 1_000_000 }));
    const request = {
      ...fetchRequest("backlog", 0, 0, { maxBytes: 1_000_000 }),
      topics: [newFetchTopic({ topic: "backlog", partitions: order })],
    };
    const { responses } = await askBothWays({}, (connection) => connection.request(fetchApi, fetchVersion, request));
    const served = responses[0]!.partitions.filter(({ records }) => (records as Uint8Array).length > 900_000);
    expect(served.map(({ partitionIndex }) => partitionIndex)).toEqual([first]);
  }
});

check("a Fetch after an acknowledgement never reports an end before that record", async () => {
  await cluster.createTopic("prices", [OWNER]);
  using writer = await cluster.connect("direct");
  using reader = await cluster.connect("relayed");
  for (let offset = 0; offset < 20; offset++) {
    await produceValues(writer, "prices", 0, ["price"]);
    expect((await fetchRecords(reader, "prices", 0, offset, { maxWaitMs: 0 })).highWatermark).toBe(offset + 1);
  }
});

check("consumers that share a connection, as those of one Sarama client do, each get their records", async () => {
  await cluster.createTopic("shared", [OWNER, OWNER]);
  using writer = await cluster.connect("direct");
  using shared = await cluster.connect("relayed");
  await produceValues(writer, "shared", 0, ["0"]);
  // No request may need its time limit.
  const read = async (partition: number, offset: number) =>
    Number((await fetchRecords(shared, "shared", partition, offset, { maxWaitMs: 2 * TIMEOUT_MS })).records[0]?.value.toString());
  for (let end = 1; end < 10; end++) {
    const reads = [read(0, end), read(1, end - 1), read(0, end - 1)];
    for (const partition of [0, 1]) await produceValues(writer, "shared", partition, [`${end}`]);
    const [atEnd, ofOtherPartition, behind] = await Promise.all(reads);
    expect({ atEnd, ofOtherPartition, behind }).toEqual({ atEnd: end, ofOtherPartition: end, behind: end - 1 });
  }
});

testIf(hasWeir, weirMissing)(
  "an owner that takes no requests delays no client of another owner, and no batch is stored twice",
  async () => {
    await cluster.createTopic("orders", [OWNER, OTHER_OWNER]);
    using open = new DisposableStack();
    const bulk: KafkaConnection[] = [];
    // Together they send more than the relay's whole request memory.
    while (bulk.length < 40) bulk.push(open.use(await cluster.connect("relayed", { nodeId: OTHER_OWNER })));
    const records = encodeBatch({ values: [new Uint8Array(900_000)] });
    const { child } = cluster.brokers[OTHER_OWNER - 1]!;
    child.kill("SIGSTOP");
    const waiting = Promise.all(bulk.map((connection) => produceBatch(connection, "orders", 1, records)));
    using healthy = await cluster.connect("relayed");
    for (let offset = 0; offset < 3; offset++)
      expect(await produceBatch(healthy, "orders", 0, records)).toEqual({ errorCode: NONE, baseOffset: offset });
    child.kill("SIGCONT");
    expect((await waiting).filter(({ errorCode }) => errorCode !== NONE)).toEqual([]);
    expect((await listOffset(bulk[0]!, "orders", 1, -1n)).offset).toBe(BigInt(bulk.length));
  },
  TIMEOUT_MS,
);
