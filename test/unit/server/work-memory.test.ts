// Slow: `npm test` leaves this file to CI.
/** A connection charges the items and the responses of its requests. `nightly/cluster/request-limits.test.ts` does that with every API. */
import { expect, test } from "bun:test";
import type { ApiHandler } from "../../../src/api/handler.ts";
import { lazyList } from "../../../src/protocol/lists/lazy-list.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../src/protocol/messages/describe-cluster.ts";
import {
  type DescribeGroupsRequest,
  describeGroupsApi,
  newDescribedGroup,
  newDescribeGroupsRequest,
  newDescribeGroupsResponse,
} from "../../../src/protocol/messages/describe-groups.ts";
import { ITEM_BYTES } from "../../../src/protocol/reader.ts";
import { encodeRequest, frame } from "../../support/kafka-connection.ts";
import { makeServer, TEST_LIMITS, TEST_WORK_BYTES } from "./fakes.ts";

const MOST_ITEMS = TEST_WORK_BYTES / ITEM_BYTES;
const LARGE_GROUP = newDescribedGroup({ groupId: "g".repeat(32_000) });
const describeGroups = (count: number, name = "") =>
  frame(encodeRequest(describeGroupsApi, 0, newDescribeGroupsRequest({ groups: Array(count).fill(name) }), 1));

/** The group "large" has a large entry, and a request that begins with "held" waits for `release`. */
function start() {
  const held = Promise.withResolvers<void>();
  const begun: number[] = [];
  const handle = async ({ groups }: DescribeGroupsRequest) => {
    begun.push(groups.length);
    if (groups[0] === "held") await held.promise;
    return { ...newDescribeGroupsResponse(), groups: lazyList(groups, (name) => (name === "large" ? LARGE_GROUP : undefined)) };
  };
  const serial = { kind: "serial", minVersion: 0, maxVersion: 2, handle } as const;
  const handlers: ApiHandler[] = [describeGroupsApi, describeClusterApi].map((api) => ({ ...serial, api }));
  const server = makeServer(handlers, { maxFrameBytes: 5_000_000 });
  const send = async (request: Buffer, room = Number.POSITIVE_INFINITY) => {
    const client = server.connect();
    client.socket.room = room;
    client.connection.data(request);
    await runTurns();
    return client;
  };
  const runTurns = async (): Promise<void> => {
    for (let round = 0; round < 600; round++) await server.clock.settle();
  };
  return { server, send, runTurns, begun, release: held.resolve, work: server.shared.dispatcher.work };
}

const ownCall = newDescribeClusterRequest({ unknownTaggedFields: [{ tag: 10_140, data: new Uint8Array(2_000_000) }] });

test.each([
  ["too many items", describeGroups(MOST_ITEMS + 1)],
  ["too much JSON", frame(encodeRequest(describeClusterApi, 2, ownCall, 1))],
  ["too large a response", describeGroups(1_100, "large")],
])("a request with %s closes its connection, and leaves no memory", async (_, request) => {
  const { server, send, work } = start();
  const { socket } = await send(request);
  expect(server.closes).toMatchObject([{ reason: "too-large", message: expect.stringContaining(`more than ${TEST_WORK_BYTES} bytes`) }]);
  expect({ sent: socket.sent.length, usedBytes: work.usedBytes }).toEqual({ sent: 0, usedBytes: 0 });
});

test("requests with many items wait for each other, and a small one passes them", async () => {
  const { send, runTurns, begun, release, work } = start();
  await send(describeGroups(30_000, "held"));
  await send(describeGroups(15_000, "held"));
  // The first of these is decoded in steps, and the others at once.
  await send(describeGroups(20_000));
  await send(describeGroups(10_000));
  (await send(describeGroups(10_001))).connection.ended();
  await send(describeGroups(100));
  expect(begun).toEqual([30_000, 15_000, 100]);
  release();
  await runTurns();
  expect(begun.slice(3).toSorted()).toEqual([10_000, 20_000]);
  expect({ usedBytes: work.usedBytes, waiting: work.waitingCount }).toEqual({ usedBytes: 0, waiting: 0 });
});

test("a client that does not read its response loses its connection only if others wait for that memory", async () => {
  const { server, send, runTurns, work } = start();
  const { connection, socket } = await send(describeGroups(1_000, "large"), 0);
  const checkLater = () => connection.checkDeadlines(server.clock.monotonicMs() + TEST_LIMITS.progressTimeoutMs + 1);
  await send(describeGroups(1_000, "large"), 0);
  checkLater();
  expect(socket.state).toBe("open");
  const waiting = await send(describeGroups(500, "large"));
  expect({ sent: waiting.socket.sent.length, waiting: work.waitingCount }).toEqual({ sent: 0, waiting: 1 });
  checkLater();
  expect(socket.state).toBe("terminated");
  connection.ended();
  await runTurns();
  expect(waiting.socket.sent.length).toBeGreaterThan(500 * 32_000);
});
