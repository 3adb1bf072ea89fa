// Slow: `npm test` leaves this file to CI.
/** What a broker answers while it cannot rule out that it was taken over. `test/sim/machines/zombie.test.ts` has whole brokers. */
import { describe, expect, test } from "bun:test";
import { ANSWER_RULES, fenceHandlers } from "../../../src/api/fencing/answer-rules.ts";
import type { ApiHandler } from "../../../src/api/handler.ts";
import type { Fencing } from "../../../src/api/services.ts";
import { ERROR_CAUSE, OWN_CLIENT_SOFTWARE } from "../../../src/protocol/causes/error-causes.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { apiVersionsApi, newApiVersionsRequest } from "../../../src/protocol/messages/api-versions.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { heartbeatApi, newHeartbeatRequest } from "../../../src/protocol/messages/heartbeat.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import type { Lsn } from "../../../src/storage/types.ts";
import { REQUESTS } from "../../support/every-request.ts";
import { fetchRequest } from "../../support/raw-client.ts";
import { ApiHarness, ApiHarnessOver } from "../support/api-harness.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { FakeStorage } from "../support/fake-storage.ts";
import { settle } from "../support/manual-clock.ts";
import { produce, ScriptedGate } from "../support/transactions.ts";
import { joinAndSync, fetchRequest as offsetFetchRequest, SETTINGS } from "./groups-harness.ts";

const { NONE, NOT_LEADER_OR_FOLLOWER, NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS } = ErrorCodes;

async function setUp() {
  const broker = { isConfirmed: true, hasLease: true, reachesPeer: false, confirmCount: 0, onConfirm: () => {} };
  const fencing: Fencing = {
    confirmations: {
      noteArrival: () => ({ callCount: 0, submittedLsn: 0 as Lsn }),
      async confirm() {
        broker.confirmCount += 1;
        broker.onConfirm();
        return broker.isConfirmed;
      },
    },
    hasLease: () => broker.hasLease,
    reachesPeer: () => broker.reachesPeer,
  };
  const gate = new ScriptedGate();
  const api = new ApiHarnessOver(SETTINGS, new FakeStorage(), new FakeMetadata(), gate, { fencing });
  const { topicId } = api.metadata.addTopic("t", 2);
  await api.services.groups.findCoordinator("g");
  return { api, broker, gate, topicId };
}

function listErrorCodes(value: unknown): number[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) => (/errorCode$/i.test(key) ? [inner as number] : listErrorCodes(inner)));
}

describe("the table of answer rules", () => {
  const { handlers, services } = new ApiHarness();

  test("names every API that is served, and an API without an entry is a bug", () => {
    expect(Object.keys(ANSWER_RULES).sort()).toEqual([...handlers.values()].map(({ api }) => api.name).sort());
    expect(() => fenceHandlers(services, [{ api: { name: "Unheard" } } as ApiHandler])).toThrow("Unheard has no entry");
  });

  test("leaves the handlers of a broker with a file as they are", () => {
    for (const handler of handlers.values()) expect(fenceHandlers(services, [handler])[0]).toBe(handler);
  });

  for (const { api: definition, minVersion, maxVersion } of handlers.values()) {
    const { kind } = ANSWER_RULES[definition.name]!;
    if (kind === "free" || kind === "own" || kind === "directions") continue;
    test(`${definition.name} gets a retriable error in every version`, async () => {
      const { api, broker, topicId } = await setUp();
      for (let version = minVersion; version <= maxVersion; version++) {
        for (const doubt of kind === "confirmed" ? ["isConfirmed", "hasLease"] : ["hasLease"]) {
          Object.assign(broker, { isConfirmed: true, hasLease: true, [doubt]: false });
          const response = await api.callOverWire(definition, version, REQUESTS.get(definition.key)!(version, "t", topicId));
          const codes = new Set(listErrorCodes(response).filter((code) => code !== NONE));
          expect([...codes], `version ${version}`).toEqual([expect.any(Number)]);
          expect<number[]>([NOT_LEADER_OR_FOLLOWER, NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS]).toContain([...codes][0]!);
        }
      }
    });
  }
});

describe("Produce", () => {
  const idempotent = { producerId: 7, isTransactional: false };

  test("asks for no confirmation when it appends, and holds back a duplicate and errors that end the producer", async () => {
    const { api, broker, gate } = await setUp();
    await produce(api, { ...idempotent, epoch: 1, sequence: 0 });
    await produce(api, { producerId: 8, sequence: 0 });
    expect(broker.confirmCount).toBe(0);
    const sendAll = async () => {
      gate.answers.push(ErrorCodes.INVALID_PRODUCER_ID_MAPPING);
      const batches = [
        { ...idempotent, epoch: 1, sequence: 0 },
        { ...idempotent, epoch: 1, sequence: 5 },
        { ...idempotent, epoch: 0, sequence: 0 },
        { producerId: 9, sequence: 0 },
      ];
      const codes: number[] = [];
      for (const batch of batches) codes.push((await produce(api, batch)).errorCode);
      return codes;
    };
    const { OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, INVALID_PRODUCER_ID_MAPPING, REQUEST_TIMED_OUT } = ErrorCodes;
    expect(await sendAll()).toEqual([NONE, OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, INVALID_PRODUCER_ID_MAPPING]);
    broker.isConfirmed = false;
    expect(await sendAll()).toEqual([REQUEST_TIMED_OUT, NOT_LEADER_OR_FOLLOWER, NOT_LEADER_OR_FOLLOWER, NOT_LEADER_OR_FOLLOWER]);
  });

  test("appends nothing without the lease, and a new producer keeps its order when the lease returns", async () => {
    const { api, broker } = await setUp();
    await produce(api, { producerId: -1, sequence: -1, isTransactional: false });
    broker.hasLease = false;
    expect((await produce(api, { ...idempotent, sequence: 0 })).errorCode).toBe(NOT_LEADER_OR_FOLLOWER);
    broker.hasLease = true;
    expect((await produce(api, { ...idempotent, sequence: 1 })).errorCode).toBe(NOT_LEADER_OR_FOLLOWER);
    expect(await produce(api, { ...idempotent, sequence: 0 })).toMatchObject({ errorCode: NONE, baseOffset: 1n });
  });
});

describe("Fetch", () => {
  test("confirms a diverging epoch, and names no leader when it cannot", async () => {
    const { api, broker, topicId } = await setUp();
    await produce(api, { producerId: -1, sequence: -1, isTransactional: false });
    const request = fetchRequest("t", 0, 5);
    Object.assign(request.topics[0]!, { topicId }).partitions[0]!.lastFetchedEpoch = 0;
    const fetch = async () => (await api.call(fetchApi, 16, request))?.responses[0]?.partitions[0];
    expect(await fetch()).toMatchObject({ errorCode: NONE, divergingEpoch: { endOffset: 1n } });
    broker.isConfirmed = false;
    const refused = {
      errorCode: NOT_LEADER_OR_FOLLOWER,
      highWatermark: -1n,
      divergingEpoch: { epoch: -1 },
      currentLeader: { leaderId: -1 },
    };
    expect(await fetch()).toMatchObject(refused);
  });

  test("of a session is refused without the lease, also for partitions that have had no news", async () => {
    const { api, broker } = await setUp();
    const { sessionId } = (await api.call(fetchApi, 12, { ...fetchRequest("t", 0, 0), maxWaitMs: 0, sessionEpoch: 0 }))!;
    const goOn = async (sessionEpoch: number) =>
      (await api.call(fetchApi, 12, { ...fetchRequest("t", 0, 0), maxWaitMs: 0, sessionId, sessionEpoch, topics: [] }))?.responses[0]
        ?.partitions[0];
    expect(await goOn(1)).toBeUndefined();
    broker.hasLease = false;
    expect(await goOn(2)).toMatchObject({ errorCode: NOT_LEADER_OR_FOLLOWER });
    broker.hasLease = true;
    expect(await goOn(3)).toMatchObject({ errorCode: NONE, highWatermark: 0n });
  });

  test("that began to wait before a freeze is refused after it", async () => {
    const { api, broker } = await setUp();
    const waiting = api.call(fetchApi, 12, fetchRequest("t", 0, 0, { maxWaitMs: 500 }));
    for (let round = 0; api.waiters.size === 0 && round < 10; round++) await settle();
    broker.hasLease = false;
    await api.clock.advance(500);
    expect((await waiting)?.responses[0]?.partitions[0]?.errorCode).toBe(NOT_LEADER_OR_FOLLOWER);
    expect(broker.confirmCount).toBe(0);
  });
});

describe("a member of a group", () => {
  test("costs no confirmation with its heartbeats, but is not expelled without one", async () => {
    const { api, broker } = await setUp();
    const { memberId, generation: generationId } = await joinAndSync(api);
    const beat = async (id: string) =>
      (await api.call(heartbeatApi, 4, newHeartbeatRequest({ groupId: "g", memberId: id, generationId })))?.errorCode;
    broker.isConfirmed = false;
    expect([await beat(memberId), await beat("stranger")]).toEqual([NONE, NOT_COORDINATOR]);
    broker.hasLease = false;
    for (let second = 0; second < 120; second++) {
      await api.clock.advance(1_000);
      expect(await beat(memberId)).toBe(NOT_COORDINATOR);
    }
    broker.hasLease = true;
    expect(await beat(memberId)).toBe(NONE);
  });

  test("gets no offset that was decided before a freeze", async () => {
    const { api, broker } = await setUp();
    broker.onConfirm = () => Object.assign(broker, { hasLease: false });
    expect((await api.call(offsetFetchApi, 9, offsetFetchRequest()))?.groups[0]?.errorCode).toBe(NOT_COORDINATOR);
  });
});

test("Metadata is answered without the lease only while another broker answers", async () => {
  const { api, broker } = await setUp();
  const ask = () => api.call(metadataApi, 12, newMetadataRequest({ topics: [] }));
  Object.assign(broker, { hasLease: false, reachesPeer: true });
  expect((await ask())?.brokers).toHaveLength(1);
  broker.reachesPeer = false;
  await expect(ask()).rejects.toMatchObject({ code: "broker-cut-off" });
});

test("a broker that is cut off tells Weir's own client why, and lists the brokers for it, but no leaders", async () => {
  const { api, broker } = await setUp();
  const greet = async (clientSoftwareName: string) =>
    ERROR_CAUSE.read((await api.call(apiVersionsApi, 4, newApiVersionsRequest({ clientSoftwareName, clientSoftwareVersion: "1" })))!);
  const describeCluster = () => api.call(describeClusterApi, 1, newDescribeClusterRequest());
  expect(await greet(OWN_CLIENT_SOFTWARE)).toBeUndefined();
  broker.hasLease = false;
  expect(await greet("java")).toBeUndefined();
  await expect(describeCluster()).rejects.toMatchObject({ code: "broker-cut-off" });
  expect(await greet(OWN_CLIENT_SOFTWARE)).toEqual({ kind: "cut-off" });
  expect((await describeCluster())?.brokers).toHaveLength(1);
  expect((await api.call(metadataApi, 12, newMetadataRequest({ topics: [] })))?.brokers).toHaveLength(1);
  await expect(api.call(metadataApi, 12, newMetadataRequest({ topics: null }))).rejects.toMatchObject({ code: "broker-cut-off" });
});

test("a broker that is not the coordinator says so without waiting for a confirmation", async () => {
  const { api, broker, topicId } = await setUp();
  const { api: endTxn } = [...api.handlers.values()].find((handler) => handler.api.name === "EndTxn")!;
  const response = await api.call(endTxn, 5, REQUESTS.get(endTxn.key)!(5, "t", topicId));
  expect(listErrorCodes(response)).toEqual([NOT_COORDINATOR]);
  expect(broker.confirmCount).toBe(0);
});
