import { expect, test } from "bun:test";
import { judgeClientState } from "../../../../src/client/admin/state-attention.ts";

const application = { principal: "User:shop", clientId: "job-*\n", host: "*", items: 900, isRejected: true };
const groups = { kind: "groups", items: 1_000, bytes: 1_024, limitBytes: 1_024, application };
const total = { kind: "total", items: 1_000, bytes: 1_024, limitBytes: 1_024 };

test("a full kind is one warning, which names the application", () => {
  expect(judgeClientState(2, [groups, total])).toMatchObject([
    {
      severity: "warning",
      message: expect.stringMatching(
        /^Broker 2 has 1000 groups, in .* The application "job-\*\\n" of User:shop at several hosts has added 900 of them, and is rejected\.$/,
      ),
    },
  ]);
});

test("a rejection is shown also if only the sum of all kinds is full", () => {
  expect(judgeClientState(2, [{ ...groups, bytes: 100 }, total]).map(({ message }) => message)).toEqual([
    expect.stringContaining("All kinds of client state together"),
  ]);
});

test("a kind that is nearly full is a note until the broker rejects or rations it", () => {
  const near = { ...groups, bytes: 900, application: { ...application, isRejected: false } };
  const connections = { kind: "connections", items: 9, limitItems: 10 };
  const judge = (...kinds: Parameters<typeof judgeClientState>[1]) => judgeClientState(1, kinds).map(({ severity }) => severity);
  expect(judge(near, connections)).toEqual(["info", "info"]);
  expect(judge(near, total, { ...connections, application })).toEqual(["warning", "warning"]);
});

test("a limit that only costs efficiency is a note, and room or a full table of applications is nothing", () => {
  const kinds = ["fetch_sessions", "applications"].map((kind) => ({ kind, items: 10, limitItems: 10 }));
  const roomy = { ...groups, bytes: 800, application: { ...application, isRejected: false } };
  expect(judgeClientState(1, [...kinds, roomy]).map(({ severity }) => severity)).toEqual(["info"]);
});
