import { expect, test } from "bun:test";
import { renderWriters } from "../../../../../src/cli/remote/clients/client-notes.ts";
import { escapeInvisible, renderDetail, renderList } from "../../../../../src/cli/remote/clients/render-applications.ts";
import { addApplications } from "../../../../../src/client/admin/clients/add-applications.ts";
import { makeApplication, makeClientError, makeClientTopic } from "../../../support/applications.ts";

function renderWith(text: string): string {
  const [list, errors] = [[text], [makeClientError({ topic: text, group: text, transactionalId: text, reason: text, remedy: text })]];
  const fields = { principal: `User:${text}`, clientId: text, software: list, addresses: list, listeners: list, zones: list };
  const all = addApplications([makeApplication({ ...fields, errors, topics: [makeClientTopic(text)], hints: [{ name: "", text }] })], 0);
  return renderList(all, 0) + renderDetail(all[0]!, 0) + renderWriters({ writers: all, writersMissingFrom: [] }).join();
}

test("no text of a client commands the terminal, reorders a line or begins one", () => {
  const shown = renderWith("a\x1b[2J\x9b\r\nforged\u202e\u2066\u2028");
  expect(shown).toContain("a\\x1b[2J\\x9b\\x0d\\x0aforged\\u202e");
  expect(shown.replaceAll("\n", "")).toMatch(/^[ -~]+$/);
  expect(shown.split("\n")).toHaveLength(renderWith("plain").split("\n").length);
});

test("a long text is cut", () => {
  expect(
    Math.max(
      ...renderWith("x".repeat(30_000))
        .split("\n")
        .map(({ length }) => length),
    ),
  ).toBeLessThan(1100);
});

test("JSON keeps the value of a directional mark, and does not contain it", () => {
  const json = escapeInvisible(JSON.stringify("a\u202eb"));
  expect({ json, value: JSON.parse(json) }).toEqual({ json: '"a\\u202eb"', value: "a\u202eb" });
});

test("the list has the problems with their remedies, and only the detail has routine errors", () => {
  const errors = [
    makeClientError({ topic: "orders", count: 26, remedy: "raise `max.message.bytes`" }),
    makeClientError({ error: "NOT_LEADER_OR_FOLLOWER", isRoutine: true }),
  ];
  const all = addApplications([makeApplication({ errors })], 5000);
  expect(renderList(all, 5000)).toEndWith(`
checkout (user alice)
  error    MESSAGE_TOO_LARGE in Produce, topic orders, 26 times, last 5 s ago
    reason a batch is too large
    remedy raise \`max.message.bytes\`
`);
  expect(renderDetail(all[0]!, 5000)).toContain("routine  NOT_LEADER_OR_FOLLOWER");
});

test("a topic's writers name the broker that has not reported", () => {
  expect(renderWriters({ writers: [makeApplication()], writersMissingFrom: [2] })).toEqual([
    ["writers", "checkout (user alice), unknown at broker 2"],
  ]);
});
