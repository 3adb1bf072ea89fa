import { expect, test } from "bun:test";
import { TREND_STEP_MS } from "../../../../src/base/rates/trend.ts";
import { addApplications } from "../../../../src/client/admin/clients/add-applications.ts";
import { toApplicationTrend } from "../../../../src/client/admin/clients/application-trend.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import {
  initProducerIdApi,
  newInitProducerIdRequest,
  newInitProducerIdResponse,
} from "../../../../src/protocol/messages/init-producer-id.ts";
import { makeApplication } from "../../support/applications.ts";
import { ORDERS, Rig, SMALL_BATCH } from "./rig.ts";

test("only a request that starts a producer counts as a new producer", () => {
  const rig = new Rig();
  const init = (request: object, errorCode = 0) =>
    rig.connect("app").answer(initProducerIdApi, newInitProducerIdRequest(request), newInitProducerIdResponse({ errorCode }));
  init({ transactionalId: null });
  init({ transactionalId: "ledger" });
  init({ transactionalId: "ledger", producerId: 7n, producerEpoch: 1 });
  init({ transactionalId: "ledger" }, ErrorCodes.CONCURRENT_TRANSACTIONS);
  expect(rig.find("app").newProducers).toBe(2);
});

test("an application has the trends of its connections, errors and rates, added up over the brokers", async () => {
  const rig = new Rig();
  const [first, second] = [rig.connect("app").produce(), rig.connect("app").produce()];
  second.end();
  await rig.clock.advance(3 * TREND_STEP_MS);
  first.produce({ codes: [ErrorCodes.INVALID_RECORD, ErrorCodes.INVALID_RECORD, ErrorCodes.NOT_LEADER_OR_FOLLOWER] });
  expect(JSON.stringify(rig.applications.report())).not.toContain("steps");

  const [reported] = rig.applications.report({ trends: "all" }).applications;
  const nowMs = rig.clock.wallMs();
  const trend = toApplicationTrend(addApplications([reported!, reported!], nowMs)[0]!, nowMs)!;
  expect(trend).toMatchObject({ connections: [4, 2, 2, 2], errors: [0, 0, 0, 4], newProducers: [0, 0, 0, 0] });
  expect(trend.producedBytes).toEqual([expect.closeTo((4 * SMALL_BATCH.length) / 30, 1), 0, 0, 0]);
  expect(trend.timesMs.at(-1)).toBe(nowMs);

  const [mixed] = addApplications([reported!, makeApplication({ clientId: "app" })], nowMs);
  expect([toApplicationTrend(mixed!, nowMs), mixed!.newProducers]).toEqual([null, undefined]);
});

test("a topic that was created for an application is listed while it exists, for an hour", async () => {
  const rig = new Rig();
  const { activity } = rig.connect("app");
  for (const name of [ORDERS.name, "deleted-since"]) activity.noteCreatedTopic(name);
  expect(rig.find("app").createdTopics).toEqual([ORDERS.name]);
  await rig.clock.advance(3_600_001);
  expect(rig.find("app").createdTopics).toEqual([]);
});
