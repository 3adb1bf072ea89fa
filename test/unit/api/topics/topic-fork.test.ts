/** Forks through CreateTopics: who may make one of what, and what is refused before anything is uploaded. */
import { expect, spyOn, test } from "bun:test";
import { FORK_AT, FORK_SOURCE, UNDELETE_SOURCE } from "../../../../src/config/fork-settings.ts";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { createAclsApi, newAclCreation, newCreateAclsRequest } from "../../../../src/protocol/messages/create-acls.ts";
import {
  createTopicsApi,
  newCreatableTopic,
  newCreatableTopicConfig,
  newCreateTopicsRequest,
} from "../../../../src/protocol/messages/create-topics.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { settle } from "../../support/manual-clock.ts";

const TIMEOUT_MS = 10_000;

async function fork(api: ApiHarness, source: string, at: string, more: { readonly numPartitions?: number; readonly name?: string } = {}) {
  const configs = Object.entries({ [FORK_SOURCE]: source, [FORK_AT]: at, "segment.ms": "70000" });
  const topic = newCreatableTopic({
    name: "fork",
    numPartitions: -1,
    replicationFactor: -1,
    configs: configs.map(([name, value]) => newCreatableTopicConfig({ name, value })),
    ...more,
  });
  const answer = await api.call(createTopicsApi, 7, newCreateTopicsRequest({ topics: [topic], timeoutMs: TIMEOUT_MS }));
  return answer!.topics[0]!;
}

async function allow(api: ApiHarness, resourceName: string, operation: Operation): Promise<void> {
  api.connection.principal = "User:admin";
  const acl = { resourceType: AclResource.TOPIC, resourceName, resourcePatternType: 3, principal: "User:eve", host: "*" };
  const creations = [newAclCreation({ ...acl, operation, permissionType: 3 })];
  const answer = await api.call(createAclsApi, 3, newCreateAclsRequest({ creations }));
  expect(answer?.results[0]?.errorCode).toBe(0);
  api.connection.principal = "User:eve";
}

test("a fork takes the source's settings but for those that are given, and keeps none of its own", async () => {
  const api = new ApiHarness();
  api.metadata.addTopic("source", 2, { "retention.ms": "60000", "segment.ms": "60000" });
  const created = await fork(api, "source", "0,0+");
  expect(created).toMatchObject({ errorCode: 0, numPartitions: 2 });
  expect(created.configs?.find(({ name }) => name === FORK_AT)?.value).toBe("0,0");
  expect([...api.metadata.image.getTopic("fork")!.configs]).toEqual([
    ["retention.ms", "60000"],
    ["segment.ms", "70000"],
  ]);
});

test("what cannot be forked is refused with the reason", async () => {
  const api = new ApiHarness();
  api.metadata.addTopic("source", 2);
  expect(await fork(api, "nothing", "0")).toMatchObject({ errorCode: ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION });
  expect(await fork(api, "source", "0,0", { name: "__consumer_offsets" })).toMatchObject({
    errorCode: ErrorCodes.INVALID_TOPIC_EXCEPTION,
    errorMessage: expect.stringContaining("is internal"),
  });
  for (const at of ["0", "0,0,0", "", "0,-1", "0,x"]) {
    expect(await fork(api, "source", at)).toMatchObject({
      errorCode: ErrorCodes.INVALID_REQUEST,
      errorMessage: expect.stringContaining("2 partitions"),
    });
  }
  expect(await fork(api, "source", "0,0", { numPartitions: 3 })).toMatchObject({ errorCode: ErrorCodes.INVALID_REQUEST });
});

test("a fork right after a start opens the source's partition, so that its records in the WAL are uploaded", async () => {
  const api = new ApiHarness();
  const { topicId } = api.metadata.addTopic("source", 2);
  spyOn(api.services.storage, "flushToObjects").mockImplementation(async () => {
    if (api.partitions.getOpen(topicId, 0) !== undefined) api.metadata.setPartition(topicId, 0, { committedEndOffset: 9 });
  });
  const created = await fork(api, "source", "5+,0");
  expect(created.configs?.find(({ name }) => name === FORK_AT)?.value).toBe("9,0");
  expect(api.partitions.getOpen(topicId, 1)).toBeUndefined();
});

test("whoever forks a topic needs to read it, besides creating the new one", async () => {
  const api = new ApiHarness({ "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:admin" });
  api.metadata.addTopic("source");
  await allow(api, "fork", Operation.CREATE);
  expect((await fork(api, "source", "0")).errorCode).toBe(ErrorCodes.TOPIC_AUTHORIZATION_FAILED);
  await allow(api, "source", Operation.READ);
  expect((await fork(api, "source", "0")).errorCode).toBe(0);
});

test("an undeletion needs READ on the old name, and removes the deleted topic only with DELETE", async () => {
  const api = new ApiHarness({ "authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:admin" });
  const hidden = { cause: "deletion", hiddenAtMs: 0, slot: 1, sizeBytes: 0, oldestMs: undefined };
  const partitions = [{ logStartOffset: 0, committedEndOffset: 0, ranges: [] }];
  api.metadata.hidden.push({ ...api.metadata.addTopic("source"), hidden, partitions });
  const creations = spyOn(api.metadata, "createTopics");
  const undelete = async (name: string) => {
    await allow(api, name, Operation.CREATE);
    const configs = [newCreatableTopicConfig({ name: UNDELETE_SOURCE, value: "source" })];
    const topics = [newCreatableTopic({ name, numPartitions: -1, replicationFactor: -1, configs })];
    const { errorCode } = (await api.call(createTopicsApi, 7, newCreateTopicsRequest({ topics, timeoutMs: 1_000 })))!.topics[0]!;
    return errorCode === 0 ? creations.mock.lastCall![0][0]!.fork!.hiddenSource : errorCode;
  };
  expect(await undelete("a")).toBe(ErrorCodes.TOPIC_AUTHORIZATION_FAILED);
  await allow(api, "source", Operation.READ);
  expect(await undelete("b")).toBe("protected");
  await allow(api, "source", Operation.DELETE);
  expect(await undelete("c")).toBe("removed");
});

test.each(["opening", "upload", "other leader"] as const)("a fork that waits for the %s times out, and stops waiting", async (wait) => {
  const api = new ApiHarness();
  api.metadata.addTopic("source", 1);
  spyOn(api.partitions, "find").mockReturnValue(wait === "other leader" ? "not-owner" : undefined);
  // The opening takes most of the time, so the upload gets only the rest.
  spyOn(api.partitions, "openForClient").mockImplementation(async () => {
    await api.clock.sleep(wait === "opening" ? 10 * TIMEOUT_MS : 0.9 * TIMEOUT_MS);
    return "not-owner";
  });
  const flushes = spyOn(api.services.storage, "flushToObjects").mockImplementation((signal) => api.clock.sleep(10 * TIMEOUT_MS, signal));
  const polls = spyOn(api.metadata, "readOn");
  let errorCode: number | undefined;
  void fork(api, "source", "5").then((answer) => {
    errorCode = answer.errorCode;
  });
  await settle();
  await api.clock.advance(TIMEOUT_MS - 1);
  expect(errorCode).toBeUndefined();
  await api.clock.advance(1);
  expect(errorCode).toBe(ErrorCodes.REQUEST_TIMED_OUT);
  expect(flushes.mock.calls.map(([signal]) => signal?.aborted)).toEqual(wait === "upload" ? [true] : []);
  polls.mockClear();
  await api.clock.advance(TIMEOUT_MS);
  expect(polls).not.toHaveBeenCalled();
});
