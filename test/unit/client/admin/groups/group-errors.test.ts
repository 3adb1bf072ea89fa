import { expect, test } from "bun:test";
import { addApplications } from "../../../../../src/client/admin/clients/add-applications.ts";
import { GroupErrors } from "../../../../../src/client/admin/groups/group-errors.ts";
import { rankGroup } from "../../../../../src/client/admin/groups/group-order.ts";
import { makeApplication, makeClientError } from "../../../support/applications.ts";

const coordinator = makeApplication({
  groups: ["billing", "audit"],
  errors: [
    makeClientError({ api: "Heartbeat", error: "UNKNOWN_MEMBER_ID", group: "billing", count: 1 }),
    makeClientError({ api: "Heartbeat", error: "REBALANCE_IN_PROGRESS", group: "audit", isRoutine: true }),
  ],
});
const leader = makeApplication({
  errors: [makeClientError({ api: "Fetch", topic: "orders", count: 10 }), makeClientError({ api: "Produce", topic: "orders", count: 100 })],
});
const tool = makeApplication({ clientId: "weir-cli", errors: [makeClientError({ group: "audit" })] });
const applications = addApplications([coordinator, leader, tool], 0);

test("a group has the errors that name it, and those of reading its topics at any broker", () => {
  const errors = new GroupErrors(applications, true);
  expect([
    errors.count("billing", new Set(["orders"])),
    errors.count("audit", new Set(["clicks"])),
    errors.count("other", new Set(["orders"])),
  ]).toEqual([11, 0, 0]);
});

test("the only group of an application has its error for a misspelled topic", () => {
  const application = makeApplication({ groups: ["billing"], errors: [makeClientError({ api: "Metadata", topic: "ordres" })] });
  expect(new GroupErrors(addApplications([application], 0), true).count("billing", new Set(["orders"]))).toBe(1);
});

test("an error that has gone on for longer counts only with its last hour", () => {
  const errors = [makeClientError({ group: "billing", count: 900, steps: [2, 0, 3] })];
  expect(new GroupErrors(addApplications([makeApplication({ errors })], 0), true).count("billing", new Set())).toBe(5);
});

test("without all reports, a group is not known to have no errors", () => {
  const errors = new GroupErrors(applications, false);
  expect([errors.count("billing", new Set()), errors.count("audit", new Set())]).toEqual([1, null]);
});

test("troubled, stuck and running groups come before abandoned ones, also before those that have just ended", () => {
  const nowMs = 1e12;
  const ranks = [
    { state: "Stable", isTroubled: true, committedAtMs: null },
    { state: "Stable", isTroubled: false, isStanding: true, committedAtMs: 0 },
    { state: "Empty", isTroubled: true, committedAtMs: 0 },
    { state: "Empty", isTroubled: false, isStanding: true, committedAtMs: 0 },
    { state: "Stable", isTroubled: false, committedAtMs: 0 },
    { state: "Empty", isTroubled: false, committedAtMs: nowMs - 1_000 },
    { state: "Empty", isTroubled: false, committedAtMs: nowMs - 3_600_000 },
    { state: "Empty", isTroubled: false, committedAtMs: nowMs - 7_200_000 },
    { state: "Empty", isTroubled: false, committedAtMs: null },
  ].map((status) => rankGroup({ isStanding: false, ...status }, nowMs));
  expect(ranks).toEqual([...new Set(ranks)].sort((left, right) => left - right));
});
