import { expect, test } from "bun:test";
import type { MemberView } from "../../../../../src/client/admin/groups/group-view.ts";
import { compareSubscriptions } from "../../../../../src/client/admin/groups/subscriptions.ts";

const PARTITIONS = new Map(Object.entries({ shipments: 2, returns: 2, typo: 0 }));

function member(client: string, subscribed: string[], owned: Record<string, number[]>, pattern: string | null = null): MemberView {
  const assigned = Object.entries(owned).flatMap(([topic, partitions]) => partitions.map((partition) => ({ topic, partition })));
  return {
    member: client,
    instance: null,
    client,
    host: "h",
    epoch: null,
    protocol: "classic",
    target: null,
    subscribed,
    pattern,
    assigned,
  };
}

const listProblems = (members: MemberView[], state = "Stable") =>
  compareSubscriptions({ state, members }, PARTITIONS).flatMap(({ problem }) => problem ?? []);

test("a leader that assigns only its own topic leaves both topics with unread partitions", () => {
  const members = [member("first", ["shipments"], { shipments: [0] }), member("second", ["returns"], { shipments: [1] })];
  expect(listProblems(members)).toEqual([
    '1 of 2 members (client "second") subscribes to returns. Of its 2 partitions, 2 are assigned to no member.',
    '1 of 2 members (client "first") subscribes to shipments. Of its 2 partitions, 1 is assigned to a member that does not subscribe to it.',
  ]);
  expect(listProblems(members, "Reconciling")).toEqual([]);
});

test("a topic that does not exist is named, and one whose partitions are not known is not", () => {
  expect(listProblems([member("only", ["typo", "hidden"], {})])).toEqual(["The group subscribes to typo, which does not exist."]);
});

test("different subscriptions, a pattern and an idle member are no problem", () => {
  const members = [
    member("a", ["shipments"], { shipments: [0] }),
    member("b", [], { shipments: [1], returns: [0, 1] }, ".*s"),
    member("c", ["returns"], {}),
  ];
  expect(listProblems(members)).toEqual([]);
});
