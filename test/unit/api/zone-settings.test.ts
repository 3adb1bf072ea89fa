/** What clients may set of the zone settings, and what they are shown. */
import { expect, test } from "bun:test";
import { LiveConfig } from "../../../src/config/live-config.ts";
import { TopicRulesCache } from "../../../src/partition/topic-rules.ts";
import { ConfigResourceType } from "../../../src/protocol/config-resource.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../src/protocol/messages/create-topics.ts";
import {
  describeConfigsApi,
  newDescribeConfigsRequest,
  newDescribeConfigsResource,
} from "../../../src/protocol/messages/describe-configs.ts";
import {
  incrementalAlterConfigsApi,
  newAlterableConfig,
  newAlterConfigsResource,
  newIncrementalAlterConfigsRequest,
} from "../../../src/protocol/messages/incremental-alter-configs.ts";
import { ApiHarness } from "../support/api-harness.ts";

const { TOPIC, BROKER } = ConfigResourceType;

/** Each answers the error's message, or null. */
async function create(api: ApiHarness, topicName: string, name: string, value: string): Promise<string | null> {
  const topic = newCreatableTopic({ name: topicName, numPartitions: 1, replicationFactor: 1, configs: [{ name, value }] });
  return (await api.callOverWire(createTopicsApi, 7, newCreateTopicsRequest({ topics: [topic] }))).topics[0]!.errorMessage;
}

async function set(api: ApiHarness, resourceType: number, resourceName: string, name: string, value: string): Promise<string | null> {
  const resource = newAlterConfigsResource({
    resourceType,
    resourceName,
    configs: [newAlterableConfig({ name, value, configOperation: 0 })],
  });
  const answer = await api.callOverWire(incrementalAlterConfigsApi, 1, newIncrementalAlterConfigsRequest({ resources: [resource] }));
  return answer.responses[0]!.errorCode === 0 ? null : answer.responses[0]!.errorMessage;
}

test.each([
  ["weir.zone", "a", "a\u001b[2J"],
  ["weir.zone.parcels", "true", "sometimes"],
])("%s needs a valid value and an ordinary topic", async (name, value, wrong) => {
  const api = new ApiHarness();
  api.metadata.addTopic("old", 1);
  api.metadata.addTopic("__consumer_offsets", 1);
  expect([await create(api, "new", name, value), await set(api, TOPIC, "old", name, value)]).toEqual([null, null]);
  expect(await set(api, TOPIC, "old", name, wrong)).toStartWith("Invalid value");
  expect(await set(api, TOPIC, "__consumer_offsets", name, value)).toContain("internal topic");
  expect(await create(api, "__transaction_state", name, value)).toContain("internal topic");
});

test("a topic shows them only where they are set, as Kafka's tools expect", async () => {
  const api = new ApiHarness();
  await create(api, "t", "weir.zone", "a");
  const resources = [newDescribeConfigsResource({ resourceType: TOPIC, resourceName: "t", configurationKeys: null })];
  const { results } = await api.callOverWire(describeConfigsApi, 4, newDescribeConfigsRequest({ resources }));
  expect(results[0]!.configs.filter(({ name }) => name.startsWith("weir."))).toMatchObject([{ name: "weir.zone", value: "a" }]);
});

test("zone.relay can be set at run time for all brokers only, and other settings of Weir not at all", async () => {
  const api = new ApiHarness();
  expect(await set(api, BROKER, "", "zone.relay", "all")).toBeNull();
  expect(await set(api, BROKER, "", "zone.relay", "some")).toContain("none, reads, all");
  expect(await set(api, BROKER, "1", "zone.relay", "all")).toContain("whole cluster");
  expect(await set(api, BROKER, "", "zone.parcel.ms", "5")).toContain("Cannot update these configs dynamically");
});

test("a topic follows zone.parcels unless it has its own value, and a stored weir.zone.relay changes nothing", async () => {
  const api = new ApiHarness();
  await create(api, "own", "weir.zone.parcels", " false ");
  const topics = [api.metadata.addTopic("plain", 1, { "weir.zone.relay": "all" }), api.metadata.image.getTopic("own")!];
  const config = new LiveConfig(api.services.config);
  const rules = new TopicRulesCache(config);
  expect(topics.map((topic) => rules.get(topic).allowsParcels)).toEqual([false, false]);
  config.follow(new Map([["zone.parcels", "true "]]), new Map());
  expect(topics.map((topic) => rules.get(topic).allowsParcels)).toEqual([true, false]);
});
