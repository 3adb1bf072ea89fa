// Slow: `npm test` leaves this file to CI.
import { describe, expect, spyOn, test } from "bun:test";
import { MAX_APPLICATIONS, OTHER_CLIENTS } from "../../../../src/api/applications/applications.ts";
import { MAX_EXAMINED_ERRORS } from "../../../../src/api/applications/error-subjects.ts";
import { refuseLateAppend, type VerifiedAppend } from "../../../../src/api/produce/produce-verification.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import {
  fetchApi,
  newFetchableTopicResponse,
  newFetchRequest,
  newFetchResponse,
  newPartitionData,
} from "../../../../src/protocol/messages/fetch.ts";
import { heartbeatApi, newHeartbeatRequest, newHeartbeatResponse } from "../../../../src/protocol/messages/heartbeat.ts";
import { newPartitionProduceResponse } from "../../../../src/protocol/messages/produce.ts";
import { saslAuthenticateApi } from "../../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeRequest, newSaslHandshakeResponse, saslHandshakeApi } from "../../../../src/protocol/messages/sasl-handshake.ts";
import { WRONG_PASSWORD } from "../../../../src/security/sasl/exchange.ts";
import { Rig, SMALL_BATCH } from "./rig.ts";

const { NONE, MESSAGE_TOO_LARGE, NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_OR_PARTITION, REQUEST_TIMED_OUT } = ErrorCodes;
const HOUR_MS = 3_600_000;

describe("errors", () => {
  test("each partition's error is counted, with who has caused it", async () => {
    const rig = new Rig();
    rig.connect("shop").produce({ codes: [NOT_LEADER_OR_FOLLOWER, NONE, NOT_LEADER_OR_FOLLOWER, MESSAGE_TOO_LARGE, REQUEST_TIMED_OUT] });
    expect((await rig.metrics.render()).split("\n").filter((line) => line.startsWith("weir_request_errors_total"))).toEqual([
      'weir_request_errors_total{api="Produce",error="NOT_LEADER_OR_FOLLOWER",cause="routine"} 2',
      'weir_request_errors_total{api="Produce",error="MESSAGE_TOO_LARGE",cause="client"} 1',
      'weir_request_errors_total{api="Produce",error="REQUEST_TIMED_OUT",cause="broker"} 1',
    ]);
    expect(rig.find("shop").errors.map(({ error, count, isRoutine }) => ({ error, count, isRoutine }))).toEqual([
      { error: "REQUEST_TIMED_OUT", count: 1, isRoutine: false },
      { error: "MESSAGE_TOO_LARGE", count: 1, isRoutine: false },
      { error: "NOT_LEADER_OR_FOLLOWER", count: 2, isRoutine: true },
    ]);
  });

  test("NOT_ENOUGH_REPLICAS is routine after a late marker or a coordinator's move, and not if something is unavailable", async () => {
    const rig = new Rig();
    const late = newPartitionProduceResponse();
    refuseLateAppend({ guard: 7, answer: late } as VerifiedAppend, 12);
    const client = rig.connect("shop");
    for (const errorMessage of [late.errorMessage, "Underlying error: NOT_COORDINATOR", "Underlying error: NETWORK_EXCEPTION", null])
      client.produce({ codes: [late.errorCode], errorMessage });
    expect((await rig.metrics.render()).split("\n").filter((line) => line.startsWith("weir_request_errors_total"))).toEqual([
      'weir_request_errors_total{api="Produce",error="NOT_ENOUGH_REPLICAS",cause="routine"} 2',
      'weir_request_errors_total{api="Produce",error="NOT_ENOUGH_REPLICAS",cause="broker"} 2',
    ]);
    expect(rig.find("shop").errors).toMatchObject([
      { isRoutine: false, count: 2 },
      { isRoutine: true, count: 2 },
    ]);
  });

  test("the routine errors of a move do not push out an error that needs attention", () => {
    const rig = new Rig();
    const client = rig.connect("shop").produce({ codes: [MESSAGE_TOO_LARGE] });
    for (let topic = 0; topic < 100; topic++) client.produce({ name: `topic-${topic}`, codes: [NOT_LEADER_OR_FOLLOWER] });
    expect(rig.find("shop").errors).toHaveLength(10);
    expect(rig.find("shop").errors.at(-1)?.error).toBe("MESSAGE_TOO_LARGE");
  });

  test("an error that repeats is counted each time, and logged once a second", async () => {
    const rig = new Rig();
    const client = rig.connect("shop");
    for (let time = 0; time < 20; time++) {
      client.produce({ codes: [MESSAGE_TOO_LARGE] });
      await rig.clock.advance(100);
    }
    const { count, firstMs, lastMs } = rig.find("shop").errors[0]!;
    expect({ count, spanMs: lastMs - firstMs, lines: rig.logger.names() }).toEqual({
      count: 20,
      spanMs: 1900,
      lines: ["request.error", "request.error"],
    });
  });

  test("a client that has not authenticated is listed only when it fails, under the user that it has tried", () => {
    const rig = new Rig();
    const client = rig.connect("shop", { principal: "User:ANONYMOUS", login: { isDone: false } }).produce();
    expect(rig.applications.report().applications).toEqual([]);
    client.activity.noteFailedLogin({ ...WRONG_PASSWORD, reason: "in other words" }, "bob");
    expect(rig.find("shop")).toMatchObject({ principal: "User:bob", connections: 0, errors: [{ error: "SASL_AUTHENTICATION_FAILED" }] });
    expect(rig.find("shop").errors[0]!.remedy).toContain("weir user set-password");
  });

  test("the last bare SASL token of a login makes no application without a client id", () => {
    const rig = new Rig();
    const client = rig.connect("shop", { login: { isDone: true } });
    const token = { handler: { api: saslAuthenticateApi }, clientId: null, isBare: true, frame: new Uint8Array(), receivedMs: 0 };
    client.activity.noteAnswered({ ...token, message: {}, errors: undefined }, {}, 1, 0);
    client.produce();
    expect(rig.applications.report().applications).toMatchObject([{ clientId: "shop", connections: 1 }]);
  });

  test("failed handshakes are listed by address", () => {
    const rig = new Rig();
    for (const remote of ["10.0.0.1:1", "10.0.0.1:2", "10.0.0.2:1"])
      rig.applications.noteRefused("TLS_HANDSHAKE_FAILED", { reason: "no" }, "SSL", remote);
    expect(rig.applications.report().applications).toMatchObject([
      { principal: null, clientId: null, addresses: ["10.0.0.1"], errors: [{ count: 2 }] },
      { addresses: ["10.0.0.2"], errors: [{ count: 1 }] },
    ]);
  });
});

describe("rates", () => {
  test("a steady rate is reported at any moment, and rejected batches do not count", async () => {
    const rig = new Rig();
    const client = rig.connect("shop");
    for (let second = 1; second <= 150; second++) {
      client.produce({ codes: [NONE, MESSAGE_TOO_LARGE] });
      await rig.clock.advance(1000);
      const { rates, topics } = rig.find("shop");
      expect(rates).toEqual({ producedBytes: SMALL_BATCH.length, fetchedBytes: 0, requests: 1 });
      expect(topics).toMatchObject([{ name: "orders", producedBytes: SMALL_BATCH.length, fetchedBytes: null }]);
    }
  });

  test("after a minute of silence the rates are 0, and the topic is still listed", async () => {
    const rig = new Rig();
    rig.connect("shop").produce();
    await rig.clock.advance(61_000);
    expect(rig.find("shop")).toMatchObject({ connections: 1, rates: { producedBytes: 0 }, topics: [{ name: "orders", producedBytes: 0 }] });
  });

  test("throttle times that overlap count once, and a long one counts until it ends", async () => {
    const rig = new Rig();
    const quota = { quota: "produce", rate: 1024, isOfTenant: false } as const;
    for (let connection = 0; connection < 3; connection++) rig.connect("shop").activity.noteThrottled(5_000, quota);
    rig.connect("batch").activity.noteThrottled(600_000, quota);
    await rig.clock.advance(20_000);
    expect(rig.find("shop").throttledShare).toBe(0.25);
    await rig.clock.advance(200_000);
    expect({ shop: rig.find("shop").throttledShare, batch: rig.find("batch").throttledShare }).toEqual({ shop: 0, batch: 1 });
  });
});

describe("bounds", () => {
  test("an application without connections is forgotten after an hour", async () => {
    const rig = new Rig();
    rig.connect("gone").produce().end();
    rig.connect("silent").produce({ codes: [MESSAGE_TOO_LARGE] });
    await rig.clock.advance(HOUR_MS + 1);
    expect(rig.applications.report()).toMatchObject({ applications: [{ clientId: "silent", errors: [], topics: [] }], forgottenCount: 0 });
  });

  test("a response that comes after the end of its connection leaves no connection behind", () => {
    const rig = new Rig();
    const client = rig.connect("shop").produce();
    client.end();
    client.produce({ codes: [MESSAGE_TOO_LARGE] }).activity.noteThrottled(1);
    expect(rig.find("shop").connections).toBe(0);
  });

  test("a new client id for each connection pushes out neither a running application nor a failed one", () => {
    const rig = new Rig();
    rig.connect("running").produce();
    rig
      .connect("failed")
      .produce({ codes: [MESSAGE_TOO_LARGE] })
      .end();
    for (let id = 0; id < 3 * MAX_APPLICATIONS; id++) rig.connect(`job-${id}`).produce().end();
    const { applications, forgottenCount } = rig.applications.report();
    expect({ count: applications.length, forgottenCount }).toEqual({
      count: MAX_APPLICATIONS + 1,
      forgottenCount: 2 * MAX_APPLICATIONS + 2,
    });
    expect(applications.slice(0, 2).map(({ clientId }) => clientId)).toEqual(["running", "failed"]);
  });

  test("during a flood of client ids few entries are replaced, and a connection that lasts gets its own", async () => {
    const rig = new Rig();
    for (let id = 0; id < 3 * MAX_APPLICATIONS; id++) rig.connect(`job-${id}`).produce().end();
    const client = rig.connect("shop").produce();
    const before = { hasOldJob: rig.find("job-200") !== undefined, hasShop: rig.find("shop") !== undefined };
    await rig.clock.advance(1_000);
    for (let id = 0; id < 100; id++) rig.connect(`later-${id}`).produce().end();
    client.produce();
    expect(before).toEqual({ hasOldJob: true, hasShop: false });
    expect({ shop: rig.find("shop").connections, shared: rig.find(OTHER_CLIENTS).connections }).toEqual({ shop: 1, shared: 0 });
  });

  test("above the limit, connected clients share one entry, which has their errors", () => {
    const rig = new Rig();
    for (let id = 0; id < MAX_APPLICATIONS + 5; id++) rig.connect(`job-${id}`).produce();
    rig.connect("late").produce({ codes: [MESSAGE_TOO_LARGE] });
    expect(rig.find(OTHER_CLIENTS)).toMatchObject({ principal: null, connections: 6, errors: [{ topic: "orders" }] });
  });

  test("a long topic name is not copied for each partition that has an error", () => {
    const rig = new Rig();
    const name = "x".repeat(30_000);
    using stringify = spyOn(JSON, "stringify");
    rig.connect("shop").produce({ name, codes: Array(200).fill(UNKNOWN_TOPIC_OR_PARTITION) });
    expect(stringify.mock.results.reduce((sum, { value }) => sum + String(value).length, 0)).toBeLessThan(2 * name.length);
    expect(rig.find("shop").errors).toMatchObject([{ count: 200 }]);
  });

  test("of a response with very many errors only the first are examined, and the metric has all", async () => {
    const rig = new Rig();
    rig.connect("shop").produce({ codes: Array(MAX_EXAMINED_ERRORS + 1).fill(NOT_LEADER_OR_FOLLOWER) });
    expect(rig.find("shop").errors).toMatchObject([{ count: MAX_EXAMINED_ERRORS }]);
    expect(await rig.metrics.render()).toContain(`cause="routine"} ${MAX_EXAMINED_ERRORS + 1}`);
  });

  test("long names and many topics and addresses make a short report", () => {
    const rig = new Rig();
    const long = (at: number) => `${at}${"x".repeat(30_000)}`;
    for (let at = 0; at < 200; at++) {
      const client = rig.connect(long(0), { host: `10.0.0.${at}`, clientSoftwareName: long(at) });
      client.produce({ name: long(at), codes: [UNKNOWN_TOPIC_OR_PARTITION] }).produce({ name: `topic-${at}` });
    }
    expect(JSON.stringify(rig.applications.report()).length).toBeLessThan(20_000);
  });
});

test("empty fetches, heartbeats and logins count as requests without records, and a connection as four", () => {
  const rig = new Rig();
  const client = rig.connect("shop").produce();
  const fetch = (records: Uint8Array | null): void => {
    const responses = [newFetchableTopicResponse({ topic: "orders", partitions: [newPartitionData({ records })] })];
    client.answer(fetchApi, newFetchRequest(), newFetchResponse({ responses }), { version: 12 });
  };
  fetch(SMALL_BATCH);
  expect(rig.applications.requestsWithoutRecords).toBe(4);
  fetch(null);
  client.answer(heartbeatApi, newHeartbeatRequest(), newHeartbeatResponse());
  rig.connect("new", { login: { isDone: false } }).answer(saslHandshakeApi, newSaslHandshakeRequest(), newSaslHandshakeResponse());
  expect(rig.applications.requestsWithoutRecords).toBe(11);
  rig.applications.noteRefused("TLS_HANDSHAKE_FAILED", { reason: "too late" }, "OUTSIDE", "10.0.0.2:5000");
  expect(rig.applications.requestsWithoutRecords).toBe(15);
});
