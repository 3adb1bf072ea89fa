/** Weir's own calls and fields: the bytes that released commands and brokers exchange, and the permissions of the table. */
import { expect, test } from "bun:test";
import { OWN_SERVICES } from "../../../../src/api/own/own-calls.ts";
import { BALANCE_CALL, MARK_ORDER } from "../../../../src/protocol/balance-report.ts";
import { BROKERS_CALL, EVENTS_CALL } from "../../../../src/protocol/broker-report.ts";
import { REPORT_CALL } from "../../../../src/protocol/bug-report-call.ts";
import { COSTS_CALL } from "../../../../src/protocol/cost-report.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import {
  EMPTY,
  OFFLINE_GROUPS,
  OWN_ADDRESSES,
  OWNER_LISTING,
  OWNER_MOVE,
  type OwnField,
  ownField,
} from "../../../../src/protocol/own-tags.ts";
import { PROFILE_CALL } from "../../../../src/protocol/profile-call.ts";
import { SCHEMAS_CALL } from "../../../../src/protocol/registry-request.ts";
import { STATS_CALL } from "../../../../src/protocol/stats-report.ts";
import { GuardedApi, SECURED } from "../../support/registry-guards.ts";

function expectBytes<Value>(field: OwnField<Value>, value: Value, tag: number, bytes: string): void {
  const unknownTaggedFields = field.write(value);
  expect(unknownTaggedFields.map((each) => [each.tag, Buffer.from(each.data).toString("latin1")])).toEqual([[tag, bytes]]);
  expect(field.read({ unknownTaggedFields })).toEqual(value);
}

test("the tags and their bytes stay the same, for a rolling upgrade", () => {
  const body = Buffer.from("{}");
  expectBytes(BROKERS_CALL.request, null, 10_100, "");
  expectBytes(BROKERS_CALL.answer, [], 10_100, "[]");
  expectBytes(COSTS_CALL.request, null, 10_101, "");
  expectBytes(OWNER_MOVE, { isDrain: false }, 10_102, "");
  expectBytes(OWNER_MOVE, { isDrain: true }, 10_102, "\x01");
  expectBytes(BALANCE_CALL.request, { isExplained: true }, 10_103, "\x01");
  expectBytes(MARK_ORDER, { nodeId: 258, isKeptEmpty: true }, 10_104, "\x00\x00\x01\x02\x01");
  expectBytes(OWNER_LISTING, null, 10_105, "");
  expectBytes(OFFLINE_GROUPS.answer, 17, 10_106, "17");
  expectBytes(OWN_ADDRESSES, null, 10_107, "");
  expectBytes(STATS_CALL.request, { isSurveyed: true, hasMoves: false }, 10_110, '{"isSurveyed":true,"hasMoves":false}');
  expectBytes(SCHEMAS_CALL.request, { method: "PUT", target: "/mode", body }, 10_111, "PUT /mode\n{}");
  expectBytes(SCHEMAS_CALL.answer, { status: 200, body }, 10_111, "200{}");
});

test("a tag cannot be declared twice", () => {
  expect(() => ownField(10_100, EMPTY)).toThrow("declared twice");
});

test("the calls about the whole cluster are refused without DESCRIBE on it", async () => {
  const api = new GuardedApi(SECURED);
  const guarded = OWN_SERVICES.filter(({ permission }) => permission !== "per-resource").map(({ call }) => call);
  expect(guarded).toEqual([BROKERS_CALL, COSTS_CALL, BALANCE_CALL, EVENTS_CALL, REPORT_CALL, PROFILE_CALL]);
  api.connection.principal = "User:alice";
  for (const { request: field, answer } of guarded) {
    const request = newDescribeClusterRequest({ unknownTaggedFields: field.write({}) });
    const response = await api.callOverWire(describeClusterApi, 2, request);
    expect([response.errorCode, answer.read(response)]).toEqual([ErrorCodes.CLUSTER_AUTHORIZATION_FAILED, undefined]);
  }
});
