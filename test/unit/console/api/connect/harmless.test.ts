/** What is shown of a connector's settings and traces. */
import { expect, test } from "bun:test";
import { showSettings } from "../../../../../src/console/api/connect/harmless-settings.ts";
import { makeTraceFilter } from "../../../../../src/console/api/connect/harmless-trace.ts";

const filter = (trace: string, settings: Record<string, string> = {}) => makeTraceFilter(settings, showSettings(settings))(trace);

test.each([
  ["database.password", "hunter2"],
  ["pin", "1234"],
  ["connection.url", "jdbc:pg://app:hunter2@db/x"],
  ["consumer.override.sasl.jaas.config", 'a.PlainLoginModule required password="hunter2";'],
  ["value.converter.basic.auth.user.info", "app:hunter2"],
  ["transforms.mask.replacement", "hunter2"],
  ["topic", "https://app:hunter2@host/"],
  ["tasks.max", "hunter2"],
])("the value of %s is hidden", (name, value) => {
  expect(showSettings({ [name]: value })).toEqual([{ name, value: null }]);
});

test("a piece of a secret that became a name is hidden", () => {
  expect(showSettings({ "MIIE+vQ/IBAD": "x", hunter2: "", aHVudGVy: "=" }).map(({ name }) => name)).toEqual(["…", "…", "…"]);
});

test.each(["hunter2", "sunshine", "1234", "aHVudGVyMg==", "password=hunter2", "(user:password@host)", "pass word"])(
  "the secret %s is hidden in a message, also if the settings do not have it",
  (secret) => {
    expect(filter(`java.sql.SQLException: Login with ${secret} failed.`)).toBe("java.sql.SQLException: Login with … failed.");
  },
);

test("a common word is hidden if it is in a hidden value, and harmless settings are shown", () => {
  const settings = { "db.password": "Magic", topics: "orders, bills" };
  expect(filter("a.BadException: Invalid value Magic for db.password of topic 'bills'", settings)).toBe(
    "a.BadException: Invalid value … for db.password of topic 'bills'",
  );
});

test("only exceptions and frames are left of the lines of a trace", () => {
  const lines = [
    "a.OuterException: Tolerance exceeded in error handler",
    "\tat java.base/a.B$C.lambda$run$0(B.java:12)",
    "\tat hunter2",
    "\t... 3 more",
    "Caused by: a.InnerError: Invalid key -----BEGIN",
    "hunter2",
    "Caused by: hunter2",
    "Caused by: java.io.EOFException",
  ];
  const expected = [lines[0], lines[1], "Caused by: a.InnerError: Invalid key …", lines[7]].join("\n");
  expect([filter(lines.join("\n")), filter(lines.join("\r\n")), filter("hunter2")]).toEqual([expected, expected, "…"]);
});

test("an error keeps the setting that it tells the user to change", () => {
  const trace = `a.DataException: JsonConverter with schemas.enable requires "schema" and "payload" fields. Set schemas.enable=false.`;
  expect(filter(trace, { "db.password": "hunter2" })).toBe(trace);
  expect(filter("a.BadException: Set schemas.enable=hunter2")).toBe("a.BadException: Set …");
  expect(filter("a.BadException: Bad password JsonConverter", { "db.password": "JsonConverter" })).toBe("a.BadException: Bad password …");
});

test("the quantities, switches and modes of a plugin are shown, unless their name or form could be a secret's", () => {
  const shown = { "auto.create": "true", "batch.size": "3000", "insert.mode": "upsert" };
  expect(showSettings(shown).map(({ value }) => value)).toEqual(Object.values(shown));
  const hidden = { "batch.size": "hunter2", "card.pin": "1234", "db.password": "true", "insert.mode": "hunter2", "secret.bytes": "1234" };
  expect(showSettings(hidden).filter(({ value }) => value !== null)).toEqual([]);
});

test.each(["3000", "record_key"])("the password %s is hidden, although another setting has that value", (password) => {
  const settings = { "batch.size": "3000", "pk.mode": "record_key", "db.password": password };
  expect(filter(`a.BadException: Bad password ${password}`, settings)).toBe("a.BadException: Bad password …");
});
