/** The broker loggers of Kafka's admin API, and `logger.level` as a dynamic setting. */
import { expect, test } from "bun:test";
import { ConfigResourceType } from "../../../src/protocol/config-resource.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { describeConfigsApi, newDescribeConfigsRequest } from "../../../src/protocol/messages/describe-configs.ts";
import { incrementalAlterConfigsApi, newIncrementalAlterConfigsRequest } from "../../../src/protocol/messages/incremental-alter-configs.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { GuardedApi, SECURED } from "../support/registry-guards.ts";

const { BROKER, BROKER_LOGGER } = ConfigResourceType;
const { NONE, INVALID_CONFIG, INVALID_REQUEST } = ErrorCodes;
const [DELETE, APPEND] = [1, 2];

type Change = readonly [name: string, value: string | null, operation?: number];

async function alter(api: ApiHarness, changes: readonly Change[], options: { type?: number; name?: string; validateOnly?: boolean } = {}) {
  const { type = BROKER_LOGGER, name = String(api.services.config.nodeId), validateOnly = false } = options;
  const configs = changes.map(([name, value, configOperation = 0]) => ({ name, value, configOperation }));
  const request = newIncrementalAlterConfigsRequest({ resources: [{ resourceType: type, resourceName: name, configs }], validateOnly });
  return (await api.callOverWire(incrementalAlterConfigsApi, 1, request)).responses[0]!;
}

async function describe(api: ApiHarness, resourceType: number, configurationKeys: string[] | null = null) {
  const resources = [{ resourceType, resourceName: String(api.services.config.nodeId), configurationKeys }];
  const { results } = await api.callOverWire(describeConfigsApi, 4, newDescribeConfigsRequest({ resources }));
  return results[0]!.configs.map(({ name, value, configSource }) => ({ name, value, source: configSource }));
}

test("as in Kafka, the level of root cannot be deleted if no client has set it", async () => {
  expect(await alter(new ApiHarness({ "logger.level": "warn" }), [["root", null, DELETE]])).toMatchObject({
    errorCode: INVALID_REQUEST,
    errorMessage: "Removing the log level of the root logger is not allowed",
  });
});

test("root is set and deleted, and both resources describe the level in force", async () => {
  const api = new ApiHarness({ "logger.level": "warn" });
  expect(await describe(api, BROKER_LOGGER)).toEqual([{ name: "root", value: "WARN", source: 6 }]);
  expect((await alter(api, [["root", "TRACE"]])).errorCode).toBe(NONE);
  expect(await describe(api, BROKER_LOGGER)).toEqual([{ name: "root", value: "TRACE", source: 6 }]);
  expect(await describe(api, BROKER, ["logger.level"])).toEqual([{ name: "logger.level", value: "debug", source: 6 }]);
  expect((await alter(api, [["root", null, DELETE]])).errorCode).toBe(NONE);
  expect(await describe(api, BROKER, ["logger.level"])).toEqual([{ name: "logger.level", value: "warn", source: 4 }]);
  expect(api.metadata.configs.size).toBe(0);
});

test("a rejected or validated request changes nothing", async () => {
  const api = new ApiHarness();
  const debug: Change = ["root", "DEBUG"];
  expect(await alter(api, [debug, ["kafka.request.logger", "DEBUG"]])).toMatchObject({
    errorCode: INVALID_CONFIG,
    errorMessage: expect.stringContaining("Set the level of root instead"),
  });
  expect({
    unknownLevel: (await alter(api, [["root", "constructor"]])).errorCode,
    append: (await alter(api, [["root", "DEBUG", APPEND]])).errorCode,
    otherBroker: (await alter(api, [debug], { name: "77" })).errorCode,
    validated: (await alter(api, [debug], { validateOnly: true })).errorCode,
  }).toEqual({ unknownLevel: INVALID_CONFIG, append: INVALID_REQUEST, otherBroker: INVALID_REQUEST, validated: NONE });
  expect(api.services.logLevel.level).toBe("info");
});

test("a change needs a permission on the cluster", async () => {
  const api = new GuardedApi(SECURED);
  api.connection.principal = "User:alice";
  expect((await alter(api, [["root", "DEBUG"]])).errorCode).toBe(ErrorCodes.CLUSTER_AUTHORIZATION_FAILED);
  expect(api.services.logLevel.level).toBe("info");
});

test("logger.level is stored under the name that existing clusters have", async () => {
  const api = new ApiHarness();
  const forAll = { type: BROKER, name: "" };
  const getStored = () => Object.fromEntries(api.metadata.image.getConfigs(BROKER, ""));
  expect((await alter(api, [["logger.level", "loud"]], forAll)).errorCode).toBe(INVALID_REQUEST);
  expect((await alter(api, [["dynamic.logger.level", "debug"]], forAll)).errorCode).toBe(INVALID_REQUEST);
  for (const level of ["debug", "warn"]) {
    expect((await alter(api, [["logger.level", level]], forAll)).errorCode).toBe(NONE);
    expect(getStored()).toEqual({ "dynamic.logger.level": level });
  }
  expect((await alter(api, [["logger.level", null, DELETE]], forAll)).errorCode).toBe(NONE);
  expect(getStored()).toEqual({});
});
