/** The metadata can hold a setting that this release does not have. */
import { expect, test } from "bun:test";
import { FORK_AT, FORK_SOURCE } from "../../../src/config/fork-settings.ts";
import { ConfigResourceType } from "../../../src/protocol/config-resource.ts";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../../src/protocol/messages/create-topics.ts";
import { describeConfigsApi, newDescribeConfigsRequest } from "../../../src/protocol/messages/describe-configs.ts";
import { incrementalAlterConfigsApi, newIncrementalAlterConfigsRequest } from "../../../src/protocol/messages/incremental-alter-configs.ts";
import { ApiHarness } from "../support/api-harness.ts";

const { BROKER, CLIENT_METRICS, GROUP, TOPIC } = ConfigResourceType;
const REMOVED = "weir.removed";

test.each([
  ["a topic", TOPIC, "t", "retention.ms"],
  ["a group", GROUP, "g", "consumer.session.timeout.ms"],
  ["a subscription", CLIENT_METRICS, "s", "interval.ms"],
  ["all brokers", BROKER, "", "log.retention.ms"],
])(
  "a removed setting of %s blocks neither a change nor a description, and can be deleted",
  async (_, resourceType, resourceName, other) => {
    const api = new ApiHarness();
    if (resourceType === TOPIC) api.metadata.addTopic(resourceName, 1, { [REMOVED]: "x" });
    else api.metadata.replaceConfigs(`${resourceType}:${resourceName}`, new Map([[REMOVED, "x"]]));
    const alter = async (name: string, value: string | null) => {
      const resources = [{ resourceType, resourceName, configs: [{ name, value, configOperation: value === null ? 1 : 0 }] }];
      const { responses } = await api.callOverWire(incrementalAlterConfigsApi, 1, newIncrementalAlterConfigsRequest({ resources }));
      return responses[0]!.errorMessage;
    };
    const getStored = () => {
      const { image } = api.metadata;
      return Object.fromEntries(image.getTopic(resourceName)?.configs ?? image.getConfigs(resourceType, resourceName));
    };

    expect(await alter(other, "50000")).toBeNull();
    expect(getStored()).toEqual({ [REMOVED]: "x", [other]: "50000" });
    const resources = [{ resourceType, resourceName, configurationKeys: null }];
    const { results } = await api.callOverWire(describeConfigsApi, 4, newDescribeConfigsRequest({ resources }));
    expect(results[0]!.configs).toContainEqual(expect.objectContaining({ name: other, value: "50000" }));
    if (resourceType !== BROKER) expect(await alter(REMOVED, "y")).toStartWith("Unknown");
    expect(await alter(REMOVED, null)).toBeNull();
    expect(getStored()).toEqual({ [other]: "50000" });
  },
);

test("a fork does not inherit a removed setting", async () => {
  const api = new ApiHarness();
  api.metadata.addTopic("source", 1, { [REMOVED]: "x", "retention.ms": "50000" });
  const configs = Object.entries({ [FORK_SOURCE]: "source", [FORK_AT]: "0" }).map(([name, value]) => ({ name, value }));
  const topics = [newCreatableTopic({ name: "fork", numPartitions: -1, replicationFactor: -1, configs })];
  await api.call(createTopicsApi, 7, newCreateTopicsRequest({ topics, timeoutMs: 10_000 }));
  expect(api.metadata.image.getTopic("fork")?.configs).toEqual(new Map([["retention.ms", "50000"]]));
});
