/** Listings that take several turns, while the cluster changes between them. */
import { expect, spyOn, test } from "bun:test";
import { findErrorSubjects } from "../../../src/api/applications/error-subjects.ts";
import type { SerialHandler } from "../../../src/api/handler.ts";
import { encodeResponse } from "../../../src/api/listings/encoded-response.ts";
import { LargeResponses, MAX_LARGE_RESPONSES } from "../../../src/api/listings/large-responses.ts";
import { OwnResourceType } from "../../../src/metadata/own-resources.ts";
import type { AnyApiDefinition } from "../../../src/protocol/api-definition.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { lazyList } from "../../../src/protocol/lists/lazy-list.ts";
import { MAX_KEPT_ERRORS } from "../../../src/protocol/lists/write-lists.ts";
import { describeConfigsApi, newDescribeConfigsRequest } from "../../../src/protocol/messages/describe-configs.ts";
import { describeGroupsApi, newDescribeGroupsRequest } from "../../../src/protocol/messages/describe-groups.ts";
import { describeLogDirsApi } from "../../../src/protocol/messages/describe-log-dirs.ts";
import { describeTopicPartitionsApi, newDescribeTopicPartitionsRequest } from "../../../src/protocol/messages/describe-topic-partitions.ts";
import { electLeadersApi, newElectLeadersRequest } from "../../../src/protocol/messages/elect-leaders.ts";
import { listConfigResourcesApi } from "../../../src/protocol/messages/list-config-resources.ts";
import { listGroupsApi, newListedGroup, newListGroupsResponse } from "../../../src/protocol/messages/list-groups.ts";
import { listOffsetsApi, newListOffsetsRequest } from "../../../src/protocol/messages/list-offsets.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { newOffsetFetchRequest, offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { nameQuotaEntity, QuotaKey } from "../../../src/security/quota-entity.ts";
import type { Lsn } from "../../../src/storage/types.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { BusyClock } from "../support/busy-clock.ts";
import { makeImage } from "../support/make-image.ts";

function setUp() {
  const clock = new BusyClock();
  const broker = { hasLease: true, confirmCount: 0 };
  const confirmations = { noteArrival: () => ({ callCount: 0, submittedLsn: 0 as Lsn }), confirm: async () => ++broker.confirmCount > 0 };
  const fencing = { confirmations, hasLease: () => broker.hasLease, reachesPeer: () => true };
  return { clock, broker, api: new ApiHarness({}, undefined, undefined, undefined, { clock, fencing }) };
}

/** They are valid as topic ids too. */
const NAMES = Array.from({ length: 800 }, (_, index) => `t${index}`.padEnd(22, "A"));
const resources = NAMES.map((resourceName) => ({ resourceType: 2, resourceName, configurationKeys: ["retention.ms"] }));
const endsOf = (name: string, length: number) => ({
  name,
  partitions: Array.from({ length }, (_, partitionIndex) => ({ partitionIndex, currentLeaderEpoch: -1, timestamp: -1n })),
});

const OF_THE_IMAGE: [AnyApiDefinition, unknown][] = [
  [metadataApi, newMetadataRequest({ topics: null })],
  [describeTopicPartitionsApi, newDescribeTopicPartitionsRequest()],
  [describeConfigsApi, newDescribeConfigsRequest({ resources })],
  [describeLogDirsApi, { topics: null }],
  [listConfigResourcesApi, { resourceTypes: [] }],
  [electLeadersApi, newElectLeadersRequest({ topicPartitions: NAMES.map((topic) => ({ topic, partitions: [0, 1] })) })],
];

for (const [definition, request] of OF_THE_IMAGE) {
  test(`${definition.name} shows one state of the metadata, although it changes in each turn`, async () => {
    const { api, clock } = setUp();
    const { nodeId } = api.services.config;
    const images = [NAMES, NAMES.filter((_, at) => at % 2 === 0)].map((names, at) =>
      makeImage({
        brokers: [{ nodeId }],
        topics: Object.fromEntries(names.map((name) => [name, Array(at + 1).fill(nodeId)])),
        topicConfigs: Object.fromEntries(names.map((name) => [name, { "retention.ms": `${at + 1}` }])),
      }),
    );
    let turn = 0;
    Object.defineProperty(api.metadata, "image", { get: () => images[turn % 2] });
    const ask = (between?: () => unknown) => clock.finish(api.callOverWire(definition, definition.maxVersion, request), between);
    const states = [await ask()];
    turn++;
    states.push(await ask());
    expect(states[0]).not.toEqual(states[1]);
    expect(states).toContainEqual(await ask(() => turn++));
    expect(turn).toBeGreaterThan(5);
  });
}

test("topics with different settings do not share their description", async () => {
  const { api, clock } = setUp();
  const values = NAMES.map((_, at) => `${at % 100}`);
  const topicConfigs = Object.fromEntries(NAMES.map((name, at) => [name, { "retention.ms": values[at]! }]));
  Object.defineProperty(api.metadata, "image", {
    value: makeImage({ brokers: [], topics: Object.fromEntries(NAMES.map((name) => [name, [1]])), topicConfigs }),
  });
  const other = { ...resources[0]!, configurationKeys: ["cleanup.policy"] };
  const { results } = await clock.finish(
    api.callOverWire(describeConfigsApi, 4, newDescribeConfigsRequest({ resources: [...resources, other] })),
  );
  expect(results.flatMap(({ configs }) => configs.map(({ value }) => value))).toEqual([...values, "delete"]);
});

test("a large topic is listed if only its last partition matches, and left out if none does", async () => {
  const { api, clock } = setUp();
  for (const name of ["last", "none", "all"]) api.metadata.addTopic(name, 500);
  const topics = [
    { topic: "last", partitions: [499] },
    { topic: "none", partitions: [500] },
    { topic: "all", partitions: [...Array(500).keys()] },
  ];
  const { results } = await clock.finish(api.callOverWire(describeLogDirsApi, 4, { topics }));
  const listed = results[0]!.topics.map(({ name, partitions }) => ({
    topic: name,
    partitions: partitions.map((each) => each.partitionIndex),
  }));
  expect(listed).toEqual([topics[0]!, topics[2]!]);
});

test("no log end is told if the lease ends while the entries are made", async () => {
  const { api, clock, broker } = setUp();
  api.metadata.addTopic("t", 400);
  const listCodes = async (between?: () => unknown) => {
    const { topics } = await clock.finish(
      api.callOverWire(listOffsetsApi, 7, newListOffsetsRequest({ topics: [endsOf("t", 400)] })),
      between,
    );
    return topics[0]!.partitions.map(({ errorCode }) => errorCode);
  };
  expect(await listCodes()).toEqual(Array(400).fill(ErrorCodes.NONE));
  const reads = spyOn(api.partitions, "find");
  const codes = await listCodes(() => Object.assign(broker, { hasLease: reads.mock.calls.length < 200 }));
  expect(codes).toEqual(Array(400).fill(ErrorCodes.NOT_LEADER_OR_FOLLOWER));
});

test("a listing needs a confirmation unless all its entries send the client elsewhere", async () => {
  const { api, clock, broker } = setUp();
  await clock.finish(api.callOverWire(describeGroupsApi, 5, newDescribeGroupsRequest({ groups: NAMES })));
  expect(broker.confirmCount).toBe(0);
  api.metadata.addTopic("t", 2);
  const find = api.partitions.find.bind(api.partitions);
  api.partitions.find = (topicId, partition) => (partition === 0 ? "not-owner" : find(topicId, partition));
  const { topics } = await clock.finish(api.callOverWire(listOffsetsApi, 7, newListOffsetsRequest({ topics: [endsOf("t", 2)] })));
  expect(topics[0]!.partitions.map(({ errorCode }) => errorCode)).toEqual([ErrorCodes.NOT_LEADER_OR_FOLLOWER, ErrorCodes.NONE]);
  expect(broker.confirmCount).toBe(1);
});

test("a coordinator that loses a group while it reads the offsets tells none of them", async () => {
  const { api, clock } = setUp();
  const { groups } = api.services;
  await groups.findCoordinator("g");
  await groups.describe("g");
  const reads = spyOn([...groups.listShards()][0]!.offsets, "get");
  const request = newOffsetFetchRequest({ groupId: "g", topics: [{ name: "t", partitionIndexes: [...Array(5000).keys()] }] });
  const response = await clock.finish(api.callOverWire(offsetFetchApi, 7, request), () => reads.mock.calls.length > 0 && groups.close());
  expect(response).toMatchObject({ errorCode: ErrorCodes.NOT_COORDINATOR, topics: [] });
});

test("the turns count for request_percentage, and the same response tells the throttle time", async () => {
  const { api, clock } = setUp();
  // The client may use 50 ms in ten seconds.
  const sets = [{ name: QuotaKey.REQUEST_PERCENTAGE, expected: undefined, value: "0.5" }];
  const name = nameQuotaEntity(new Map([["client-id", "test"]]));
  await api.metadata.alterConfigs([{ resource: { kind: "other", type: OwnResourceType.CLIENT_QUOTA, name }, sets }]);
  const ask = () => clock.finish(api.callOverWire(metadataApi, 12, newMetadataRequest({ topics: null })));
  expect((await ask()).throttleTimeMs).toBe(0);
  api.metadata.addTopic("t", 3000);
  const { throttleTimeMs, topics } = await ask();
  expect({ throttleTimeMs, partitions: topics[0]!.partitions.length, pauses: api.readingPauses }).toEqual({
    throttleTimeMs: 1000,
    partitions: 3000,
    pauses: [1000],
  });
});

test("all errors of a listing are counted, and the first ones keep their topic", async () => {
  const { api, clock } = setUp();
  const request = newListOffsetsRequest({ topics: [endsOf("a", 2), endsOf("b", 1000)] });
  const response = await clock.finish((api.handler(listOffsetsApi.key) as SerialHandler<unknown, object>).handle(request, api.context(7)));
  const { errors = [] } = await clock.finish(encodeResponse(clock, listOffsetsApi, response!, api.context(7)));
  const counted = errors.reduce((sum, { repeats = 0 }) => sum + 1 + repeats, 0);
  expect({ kept: errors.length, counted }).toEqual({ kept: MAX_KEPT_ERRORS + 1, counted: 1002 });
  expect(findErrorSubjects(request, response, errors, 10)).toMatchObject([
    { subject: { topic: "a" }, count: 2 },
    { subject: { topic: "b" } },
  ]);
});

test("few large responses grow at once, and one that waits or fails keeps no place", async () => {
  const { api, clock } = setUp();
  const large = new LargeResponses();
  const group = newListedGroup({ groupId: "g".repeat(30_000) });
  const encode = (make: (at: number) => unknown) =>
    encodeResponse(
      clock,
      listGroupsApi,
      { ...newListGroupsResponse(), groups: lazyList(Array(40).keys(), make) },
      { ...api.context(0), largeResponses: large },
    );
  const fail = (): never => {
    throw new Error("failed");
  };
  for (let count = 0; count < MAX_LARGE_RESPONSES; count++) {
    void encode((at) => (at < 20 ? group : new Promise(() => {})));
    await expect(clock.finish(encode((at) => (at < 20 ? group : fail())))).rejects.toThrow("failed");
  }
  let [growing, most] = [0, 0];
  const grow = (at: number) => {
    if (at === 15) most = Math.max(most, ++growing);
    if (at === 39) growing--;
    return group;
  };
  await clock.finish(Promise.all(Array.from({ length: 10 }, () => encode(grow))));
  expect(most).toBe(MAX_LARGE_RESPONSES);
});

test("a list has one pending entry for each key, and keeps its order", async () => {
  const { api, clock } = setUp();
  const log: string[] = [];
  const make = async (groupId: string) => {
    log.push(`begin ${groupId}`);
    await new Promise<void>((resolve) => clock.defer(resolve));
    log.push(`end ${groupId}`);
    return newListedGroup({ groupId });
  };
  const groups = lazyList(["a", "b", "a", "c"], make, String);
  await clock.finish(encodeResponse(clock, listGroupsApi, { ...newListGroupsResponse(), groups }, api.context(0)));
  expect(log).toEqual(["begin a", "begin b", "end a", "end b", "begin a", "begin c", "end a", "end c"]);
});
