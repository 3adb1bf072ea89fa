/** The tagged fields of `weir cluster balance`, `drain --keep-empty` and `undrain`. */
import { expect, test } from "bun:test";
import { reportBalance } from "../../../../src/api/own/balance-report.ts";
import { MARK_ORDER } from "../../../../src/protocol/balance-report.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
} from "../../../../src/protocol/messages/alter-partition-reassignments.ts";
import { ApiHarness } from "../../support/api-harness.ts";

test("an explanation names only the topics that the client may describe", async () => {
  const api = new ApiHarness();
  const [open, secret] = ["open", "secret"].map((name) => ({ topicId: api.metadata.addTopic(name, 1).topicId, partition: 0 }));
  api.admin.balance = {
    ...{ planner: 1, mode: "load", meanUse: 0.5, patienceMs: 30_000, clusterUse: 0.5, brokersWanted: 1, brokers: [] },
    nextRound: [{ from: 1, to: 2, reason: "load", why: "", partitions: [open!, secret!] }],
    holds: [{ rule: "hot", message: "", partition: secret }],
  };
  const text = JSON.stringify(await reportBalance(api.services, { isExplained: true }, (name) => name === "open"));
  expect(text).toContain('{"topic":"open","partition":0}');
  for (const hidden of ["secret", secret!.topicId]) expect(text).not.toContain(hidden);
});

test("the answer repeats a mark that was set, and refuses one of a broker that does not run", async () => {
  const api = new ApiHarness();
  const order = (nodeId: number) => {
    const unknownTaggedFields = MARK_ORDER.write({ nodeId, isKeptEmpty: true });
    return api.callOverWire(alterPartitionReassignmentsApi, 0, newAlterPartitionReassignmentsRequest({ topics: [], unknownTaggedFields }));
  };
  expect(MARK_ORDER.read(await order(1))).toEqual({ nodeId: 1, isKeptEmpty: true });
  const refused = await order(9);
  expect([refused.errorCode, MARK_ORDER.read(refused)]).toEqual([ErrorCodes.INVALID_REQUEST, undefined]);
  expect([...api.admin.keptEmpty]).toEqual([[1, true]]);
});
