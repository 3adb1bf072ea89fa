import { expect, test } from "bun:test";
import { CutOff, connectionTrouble, kafkaTrouble, peerTrouble, RequestTimeout } from "../../../../src/client/client-troubles.ts";
import { toProblem } from "../../../../src/console/api/problems.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";

test("a broker that does not answer is named by its id, without advice for the command line", () => {
  const trouble = connectionTrouble("broker-3:0", "the broker closed the connection (set security.protocol in --command-config)");
  const { status, message, remedy } = toProblem(trouble, {} as never);
  expect([status, message]).toEqual([503, "broker 3 does not respond"]);
  expect(remedy).toContain("peer.listener");
});

test("a broker that is cut off is said to lack the object store", () => {
  const trouble = connectionTrouble("broker-1:0", "the broker closed the connection", new CutOff());
  for (const each of [trouble, peerTrouble("broker 1", trouble)])
    expect(toProblem(each, {} as never)).toMatchObject({
      status: 503,
      message: "broker 1 reaches neither the object store nor another broker",
    });
});

test("a request that has timed out points to the object store, not to an upgrade", () => {
  const trouble = connectionTrouble("broker-1:0", "no answer within 15000 ms", new RequestTimeout());
  for (const each of [trouble, peerTrouble("broker 1", trouble)]) expect(toProblem(each, {} as never).remedy).toContain("object store");
});

test("a partition that cannot be opened is named plainly", () => {
  const { status, message } = toProblem(kafkaTrouble(ErrorCodes.NOT_LEADER_OR_FOLLOWER, "offsets of orders-0"), {} as never);
  expect([status, message]).toEqual([503, "offsets of orders-0: the partition is not served now"]);
});
