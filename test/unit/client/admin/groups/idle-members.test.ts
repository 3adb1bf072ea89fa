import { expect, test } from "bun:test";
import type { GroupView } from "../../../../../src/client/admin/groups/group-view.ts";
import { explainIdleMembers } from "../../../../../src/client/admin/groups/idle-members.ts";

/** Each assignment is like "a0 b1": a letter for the topic, and a digit for the partition. */
function explain(assignments: readonly string[], fields: Partial<GroupView> = {}): string | null {
  const members = assignments.map((text, index) => ({
    ...({ member: `m${index}`, instance: null, client: "c", host: "h", epoch: null, protocol: "classic", target: null } as const),
    subscribed: null,
    pattern: null,
    assigned: (text.match(/\w\d/g) ?? []).map((name) => ({ topic: name[0]!, partition: Number(name[1]) })),
  }));
  return explainIdleMembers({
    group: "g",
    state: "Stable",
    type: "classic",
    assignor: "sticky",
    epoch: null,
    targetEpoch: null,
    members,
    ...fields,
  });
}

test("members without partitions are explained if there are too few partitions", () => {
  expect(explain(["a0", "a1", ""])).toBe("1 of 3 members has no partitions, because the group has more members than partitions (2).");
  expect(explain(["a0 b0", "a1 b1", ""], { assignor: "range" })).toContain("no topic has more partitions than 2");
});

test("nothing is said if the numbers do not show the cause", () => {
  expect({
    allBusy: explain(["a0", "a1"]),
    enoughPartitions: explain(["a0 b0", "a1 b1", ""]),
    rebalancing: explain(["a0", "", ""], { state: "Reconciling" }),
    connectWorkers: explain(["", ""]),
    share: explain(["a0", ""], { type: "share" }),
  }).toEqual({ allBusy: null, enoughPartitions: null, rebalancing: null, connectWorkers: null, share: null });
});
