/** Permissions, quotas and Kafka's tools at a relay. Broker 1 in zone a is the owner, and broker 2 is its relay in zone b. */
import { expect } from "bun:test";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import {
  alterClientQuotasApi,
  newAlterClientQuotasRequest,
  newAlterClientQuotasRequestEntityData,
  newAlterClientQuotasRequestEntryData,
  newOpData,
} from "../../../src/protocol/messages/alter-client-quotas.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../src/protocol/messages/create-acls.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { runTools } from "../../conformance/kafka/admin/kafka-tools/session.ts";
import { hasKafkaTools, noKafkaTools } from "../../conformance/support/clients.ts";
import { ALWAYS_PARCELS, ZonedBrokers } from "../../conformance/support/zoned-brokers.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { readSection } from "../../support/manual.ts";
import {
  deleteRecordsRaw,
  fetchAll,
  fetchRecords,
  fetchRequest,
  fetchVersion,
  listOffset,
  produceRequest,
  produceValues,
  produceVersion,
} from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const [OWNER, RELAY] = [1, 2];
const ZONES = ["a", "b"];
const TOPIC = "orders";
const TIMEOUT_MS = 300_000;
const { NONE, TOPIC_AUTHORIZATION_FAILED: DENIED } = ErrorCodes;

const withWeir = testIf(hasWeir, weirMissing);
const withTools = testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing);

/** Kafka's codes. */
const ACL = { topic: 2, literal: 3, allow: 3, read: 3, write: 4 };

withWeir(
  "ACLs at a relay apply to the client's user and address",
  async () => {
    await using cluster = await ZonedBrokers.start(ZONES, { users: ["admin", "writer", "reader"] });
    await cluster.createTopic(TOPIC, [OWNER], "all");
    using admin = await cluster.connect(RELAY);
    const allow = (user: string, operation: number) =>
      newAclCreation({
        ...{ resourceType: ACL.topic, resourceName: TOPIC, resourcePatternType: ACL.literal },
        ...{ principal: `User:${user}`, host: "127.0.0.9", operation, permissionType: ACL.allow },
      });
    await admin.request(createAclsApi, 3, newCreateAclsRequest({ creations: [allow("writer", ACL.write), allow("reader", ACL.read)] }));

    const ask = async (user: string, localAddress: string) => {
      using connection = await cluster.connect(RELAY, { user, localAddress, clientId: "zone=b" });
      const produce = (await produceValues(connection, TOPIC, 0, [`${user} at ${localAddress}`])).errorCode;
      const fetch = (await fetchRecords(connection, TOPIC, 0, 0)).errorCode;
      const list = (await listOffset(connection, TOPIC, 0, -1n)).errorCode;
      return { produce, fetch, list, remove: (await deleteRecordsRaw(connection, TOPIC, -1))?.errorCode };
    };
    expect(await ask("writer", "127.0.0.9")).toEqual({ produce: NONE, fetch: DENIED, list: NONE, remove: DENIED });
    expect(await ask("reader", "127.0.0.9")).toEqual({ produce: DENIED, fetch: NONE, list: NONE, remove: DENIED });
    for (const user of ["writer", "reader"]) {
      expect(await ask(user, "127.0.0.1")).toEqual({ produce: DENIED, fetch: DENIED, list: DENIED, remove: DENIED });
    }
    using atOwner = await cluster.connect(OWNER);
    expect((await fetchAll(atOwner, TOPIC, 0)).map(({ value }) => value.toString())).toEqual(["writer at 127.0.0.9"]);
  },
  TIMEOUT_MS,
);

withWeir(
  "a quota counts relayed bytes at the relay, and not again at the owner",
  async () => {
    // Bytes count for minutes, so the test does not depend on its speed.
    await using cluster = await ZonedBrokers.start(ZONES, { settings: { "quota.window.size.seconds": "30" } });
    await cluster.createTopic(TOPIC, [OWNER], "all");
    const entry = newAlterClientQuotasRequestEntryData({
      entity: [newAlterClientQuotasRequestEntityData({ entityType: "client-id", entityName: "limited" })],
      ops: ["producer_byte_rate", "consumer_byte_rate"].map((key) => newOpData({ key, value: 1000 })),
    });
    using admin = await cluster.connect(RELAY);
    await admin.request(alterClientQuotasApi, 1, newAlterClientQuotasRequest({ entries: [entry] }));

    /** A throttled connection is muted, so each request has its own. */
    const isThrottled = async (
      nodeId: number,
      clientId: string,
      send: (connection: KafkaConnection) => Promise<{ throttleTimeMs: number }>,
    ) => {
      using connection = await cluster.connect(nodeId, { clientId });
      return (await send(connection)).throttleTimeMs > 0;
    };
    const produce = (bytes: number) => (connection: KafkaConnection) =>
      connection.request(produceApi, produceVersion, produceRequest(TOPIC, 0, encodeBatch({ values: [new Uint8Array(bytes)] })));
    const fetch = (offset: number) => (connection: KafkaConnection) =>
      connection.request(fetchApi, fetchVersion, fetchRequest(TOPIC, 0, offset, { maxWaitMs: 30_000 }));

    expect(await isThrottled(RELAY, "neighbour", produce(900_000))).toBe(false);
    expect(await isThrottled(RELAY, "limited", produce(900_000))).toBe(true);
    expect(await isThrottled(OWNER, "limited", produce(10))).toBe(false);
    expect(await isThrottled(RELAY, "neighbour", fetch(0))).toBe(false);
    await waitUntil("the relay throttles the reader", () => isThrottled(RELAY, "limited", fetch(0)));
    expect(await isThrottled(OWNER, "limited", fetch(2))).toBe(false);
    // The owner does know the quota.
    expect(await isThrottled(OWNER, "limited", produce(900_000))).toBe(true);
  },
  TIMEOUT_MS,
);

/** The tools are in zone b by their address. */
const startForTools = (settings = {}) => ZonedBrokers.start(ZONES, { settings: { "zone.subnets": "b=127.0.0.0/8", ...settings } });

withTools(
  "Kafka's tools list offsets, delete records and describe producers through a relay",
  async () => {
    await using cluster = await startForTools();
    await cluster.createTopic(TOPIC, [OWNER], "all");
    const invocations = [
      `producer-perf-test @ --topic ${TOPIC} --num-records 5 --record-size 100 --throughput -1`,
      `get-offsets @ --topic ${TOPIC}`,
      "delete-records @ --offset-json-file DIR/delete.json",
      `get-offsets @ --topic ${TOPIC} --time earliest`,
      `transactions @ describe-producers --topic ${TOPIC} --partition 0`,
    ];
    // The file names this topic too, and the tool would ask for it in vain.
    await cluster.createTopic("missing", [OWNER], "all");
    const [, end, deleted, start, producers] = Object.values(await runTools(invocations, cluster.get(OWNER).kafkaPort));
    expect(end).toContain("orders:0:5\n");
    expect(deleted).toMatch(/partition: orders-0\s+low_watermark: 1\n/);
    expect(start).toContain("orders:0:1\n");
    // The columns are the producer's id, its epoch, that of the coordinator, and the last sequence.
    expect(producers).toMatch(/^\d+\s+0\s+-1\s+4\s/m);
    for (const api of ["Produce", "ListOffsets", "DeleteRecords", "DescribeProducers"]) {
      expect(await cluster.sum([RELAY], "weir_requests_total", { api }), api).toBeGreaterThan(0);
      expect(await cluster.sum([OWNER], "weir_requests_total", { api }), api).toBe(0);
    }
  },
  TIMEOUT_MS,
);

withTools(
  "small batches need a parcel for each five, and those of the documented batch.size do not",
  async () => {
    const documented = /batch\.size=(\d+)/.exec(readSection("scaling.md", "### How relaying works"))?.[1];
    await using cluster = await startForTools(ALWAYS_PARCELS);
    await cluster.createTopic(TOPIC, [OWNER], "all");
    const countParcels = async (batchSize: number): Promise<number> => {
      const before = await cluster.sum([RELAY], "weir_parcels_total");
      // Batches are sent when they are full, however slow the producer is.
      const settings = `--command-property batch.size=${batchSize} linger.ms=60000`;
      const invocation = `producer-perf-test @ --topic ${TOPIC} --num-records 1600 --record-size 1000 --throughput -1 ${settings}`;
      expect(Object.values(await runTools([invocation], cluster.get(OWNER).kafkaPort))[0]).toContain("1600 records sent");
      return (await cluster.sum([RELAY], "weir_parcels_total")) - before;
    };
    // 100 batches, of which at most five are in flight. A slow machine may send a few past the bucket.
    expect(await countParcels(16_384)).toBeGreaterThan(10);
    expect(await countParcels(Number(documented))).toBeLessThan(5);
  },
  TIMEOUT_MS,
);
