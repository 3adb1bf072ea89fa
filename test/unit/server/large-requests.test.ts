/** A connection's requests that are decoded and encoded in turns. */
import { expect, test } from "bun:test";
import { lazyList } from "../../../src/protocol/lists/lazy-list.ts";
import {
  type DescribeGroupsRequest,
  describeGroupsApi,
  newDescribedGroup,
  newDescribeGroupsRequest,
} from "../../../src/protocol/messages/describe-groups.ts";
import { decodeResponse, encodeRequest, frame } from "../../support/kafka-connection.ts";
import { makeServer } from "./fakes.ts";

const MANY = Array.from({ length: 2000 }, (_, index) => `group-${index}`.padEnd(20, "x"));
const ask = (groups: string[], correlationId: number) =>
  encodeRequest(describeGroupsApi, 5, newDescribeGroupsRequest({ groups }), correlationId);

function setUp() {
  const made: string[] = [];
  const describe = (groupId: string) => {
    made.push(groupId);
    return newDescribedGroup({ groupId });
  };
  const handle = ({ groups }: DescribeGroupsRequest) => ({ throttleTimeMs: 0, groups: lazyList(groups, describe) });
  const server = makeServer([{ kind: "serial", api: describeGroupsApi, minVersion: 0, maxVersion: 5, handle }]);
  let nowMs = 0;
  server.clock.monotonicMs = () => nowMs++;
  return { server, made, ...server.connect() };
}

test("a large request lets other connections pass, and keeps the order of its own", async () => {
  const { server, made, connection, socket } = setUp();
  connection.data(Buffer.concat([frame(ask(MANY, 1)), frame(ask(["later"], 2))]));
  server.connect().connection.data(frame(ask(["other"], 1)));
  await server.clock.settle();
  expect(made).toEqual(["other", ...MANY, "later"]);
  const end = 4 + socket.sent.readInt32BE(0);
  expect(decodeResponse(describeGroupsApi, 5, socket.sent.subarray(4, end), 1).groups.map(({ groupId }) => groupId)).toEqual(MANY);
  expect(decodeResponse(describeGroupsApi, 5, socket.sent.subarray(end + 4), 2).groups).toHaveLength(1);
});

test("a large request that is cut short ends its connection as malformed", async () => {
  const { server, made, connection } = setUp();
  connection.data(frame(ask(MANY, 1).subarray(0, -10)));
  await server.clock.settle();
  expect({ made, reason: server.closes[0]?.reason, usedBytes: server.gate.budget.usedBytes }).toEqual({
    made: [],
    reason: "malformed",
    usedBytes: 0,
  });
});

test.each([0, 500])("the work ends when the connection closes after %d entries, and its memory is returned", async (count) => {
  const { server, made, connection } = setUp();
  connection.data(frame(ask(MANY, 1)));
  do await server.clock.endTurn();
  while (made.length < count);
  const madeCount = made.length;
  connection.ended();
  await server.clock.settle();
  expect(madeCount).toBeLessThan(MANY.length);
  expect({ madeCount: made.length, failures: server.failures, usedBytes: server.gate.budget.usedBytes }).toEqual({
    madeCount,
    failures: [],
    usedBytes: 0,
  });
});
