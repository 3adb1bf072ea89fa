import { expect, test } from "bun:test";
import { renderHistory } from "../../../../../src/cli/remote/groups/group-notes.ts";
import { renderOwners } from "../../../../../src/cli/remote/groups/transaction-command.ts";
import type { GroupEventFields } from "../../../../../src/protocol/groups/group-history.ts";

function makeRebalance(text: string, durationMs: number | null = 3200): GroupEventFields {
  const member = { memberId: text, clientId: text, host: text };
  return { kind: "rebalance", atMs: 60_000, durationMs, cause: "left", member, reason: text, memberCount: 2 };
}

const QUIET = { sinceMs: 0, rewinds: { steps: [], latest: [] }, replacements: { steps: [], latest: [] } };

test("a history has its beginning, the latest events with their durations, and the number of the others", () => {
  const events = [makeRebalance("latest", null), makeRebalance("earlier"), makeRebalance("oldest")];
  expect(renderHistory({ ...QUIET, events }, 2).split("\n")).toEqual([
    "History, as the coordinator knows it since 1970-01-01T00:00:00Z:",
    expect.stringMatching(/^TIME +DURATION +MEMBERS +CLIENT +HOST +MEMBER +EVENT$/),
    expect.stringMatching(/^1970-01-01T00:01:00Z +not ended +2 +latest +latest +latest +Left.*"latest"/),
    expect.stringMatching(/^1970-01-01T00:01:00Z +3\.2 s +2 .*earlier/),
    "and 1 earlier event; --history shows all",
    "",
  ]);
});

test("no reason, member or transactional id commands the terminal, begins a line or floods it", () => {
  const text = `a\x1b[2J\r\nforged\u202e${"x".repeat(30_000)}`;
  const owners = renderOwners([{ transactionalId: text }, { transactionalId: text }], () => [{ id: "", principal: text, clientId: text }]);
  const lines = (renderHistory({ ...QUIET, events: [makeRebalance(text)] }) + owners).trimEnd().split("\n");
  expect(lines).toEqual(Array(4).fill(expect.stringMatching(/^[ -~…]{1,1300}$/)));
});
