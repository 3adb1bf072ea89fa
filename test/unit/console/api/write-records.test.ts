/** A write of three megabytes to three partitions. The leader throttles each user for a minute, but only a limited user is expected to wait. */
import { expect, test } from "bun:test";
import type { KafkaClient, TopicInfo } from "../../../../src/client/kafka-client.ts";
import { RecordLimits } from "../../../../src/console/api/records/record-limits.ts";
import { RecordWriter } from "../../../../src/console/api/records/write-records.ts";
import type { ConsoleServices } from "../../../../src/console/console-services.ts";
import { TENANTS } from "../../../../src/metadata/maps/tenants.ts";
import { newPartitionProduceResponse, type ProduceRequest } from "../../../../src/protocol/messages/produce.ts";
import { QUOTAS, type QuotaEntityType, QuotaKey } from "../../../../src/security/quota-entity.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const { PRODUCER_BYTE_RATE, CONSUMER_BYTE_RATE, REQUEST_PERCENTAGE } = QuotaKey;
const PARTITIONS = [0, 1, 2];
const [PACED, AT_ONCE] = [
  ["stored", "quota-exceeded", "quota-exceeded"],
  ["stored", "stored", "stored"],
];

/** Returns the status or the error code of each record. */
async function write({ clock, metadata }: ApiHarness, principal: string): Promise<unknown[]> {
  const request = async (_api: unknown, { topicData }: ProduceRequest) => {
    await clock.sleep(10);
    const partitionResponses = topicData[0]!.partitionData.map(({ index }) => newPartitionProduceResponse({ index }));
    return { throttleTimeMs: 60_000, responses: [{ partitionResponses }] };
  };
  const kafka = { options: { clock }, retrying: (send: () => unknown) => send(), broker: async () => ({ request }) };
  const writer = new RecordWriter({
    services: { clock, metadata, crc32c: tableCrc32c } as unknown as ConsoleServices,
    limits: new RecordLimits(clock),
    kafka: kafka as unknown as KafkaClient,
    principal,
    topic: { name: "t", partitions: PARTITIONS.map(() => ({ leaderId: 1 })) } as unknown as TopicInfo,
    sequence: undefined,
  });
  const value = new Uint8Array(1_000_000);
  await drive(clock, writer.write(PARTITIONS.map((index) => ({ index, partition: index, key: null, value, timestamp: 1n }))));
  return writer.outcomes.map((outcome) => (outcome.status === "not-stored" ? outcome.code : outcome.status));
}

test.each([
  ["user", "ann", PRODUCER_BYTE_RATE, PACED],
  ["user", null, REQUEST_PERCENTAGE, PACED],
  ["client-id", "weir-http", PRODUCER_BYTE_RATE, PACED],
  ["user", "bob", PRODUCER_BYTE_RATE, AT_ONCE],
  ["client-id", "billing", PRODUCER_BYTE_RATE, AT_ONCE],
  ["user", "ann", CONSUMER_BYTE_RATE, AT_ONCE],
] as const)("ann's write waits for each megabyte only under a quota that can throttle it: %s %s %s", async (type, name, key, expected) => {
  const api = new ApiHarness();
  const entity = new Map<QuotaEntityType, string | null>([[type, name]]);
  await api.metadata.alterConfigs(QUOTAS.planChanges(api.metadata.image, [[[entity, key], 1]]));
  expect(await write(api, "User:ann")).toEqual([...expected]);
});

test("a tenant's rate counts as a quota of its members", async () => {
  const api = new ApiHarness();
  const tenant = { name: "shop", admins: [], limits: { produceBytesPerSecond: 1000 }, isClosed: false };
  await api.metadata.alterConfigs(TENANTS.planChanges(api.metadata.image, [["shop", tenant]]));
  expect([await write(api, "User:shop.ann"), await write(api, "User:ann")]).toEqual([PACED, AT_ONCE]);
});
