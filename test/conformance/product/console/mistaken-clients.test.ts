/** Real clients make common mistakes, and the broker names the application, the cause and the remedy of each. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { ApplicationFields } from "../../../../src/protocol/clients/clients-report.ts";
import { whyNoPythonClient } from "../../../support/installed-tools.ts";
import { basicLogin, ROOT } from "../../../support/secured-broker.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";
import { makeMistakes } from "../../support/mistakes.ts";

const whyNot = hasWeir ? whyNoPythonClient("confluent-kafka") : weirMissing;
const check = testIf(whyNot === undefined, whyNot ?? "");
const cleanup = new AsyncDisposableStack();
let stage: Awaited<ReturnType<typeof makeMistakes>>;
let applications: readonly ApplicationFields[];

beforeAll(async () => {
  if (whyNot !== undefined) return;
  stage = await makeMistakes(cleanup, { "logger.level": "debug" });
  ({ applications } = JSON.parse(await stage.broker.run(["cluster", "clients", "--output", "json"])));
}, 300_000);
afterAll(() => cleanup.disposeAsync());

const find = (clientId: string | null) => applications.find((each) => each.clientId === clientId)!;
const listProblems = (clientId: string | null) => find(clientId).errors.filter(({ isRoutine }) => !isRoutine);

/** The client id, what its error has, and words of the remedy. */
const MISTAKES: Record<string, [string | null, object, string]> = {
  "a record that is too large": [
    "alfa",
    { error: "MESSAGE_TOO_LARGE", topic: "orders", reason: "a batch of 293.0 KiB is above `max.message.bytes` of orders, 97.7 KiB" },
    "weir config set topic orders max.message.bytes=",
  ],
  "no key on a compacted topic": [
    "bravo",
    { error: "INVALID_RECORD", topic: "profiles", reason: "a record has no key, and profiles is compacted" },
    "Give each record a key",
  ],
  "a wrong password": [
    "charlie",
    { error: "SASL_AUTHENTICATION_FAILED", reason: expect.stringContaining("wrong password") },
    "set-password",
  ],
  "an unknown topic": [
    "delta",
    { error: "UNKNOWN_TOPIC_OR_PARTITION", topic: "ordres", reason: "the topic ordres does not exist" },
    "weir topic create ordres",
  ],
  "a missing ACL": [
    "echo",
    { error: "TOPIC_AUTHORIZATION_FAILED", topic: "salaries", reason: expect.stringContaining("no ACL allows User:shop") },
    "weir acl add --allow-principal User:shop --operation WRITE --topic salaries",
  ],
  "plaintext at a TLS port": [
    null,
    { error: "TLS_HANDSHAKE_FAILED", reason: expect.stringContaining("does not speak TLS") },
    "security.protocol",
  ],
  "two producers with one transactional id": [
    "golf",
    {
      transactionalId: "ledger",
      reason: expect.stringContaining("two producers use the transactional id ledger: the client hotel at 127.0.0.1"),
    },
    "its own `transactional.id`",
  ],
  "a quota": ["india", { error: "THROTTLED", reason: expect.stringContaining("`producer_byte_rate`, 9.8 KiB/s") }, "raise the quota"],
  "an offset out of range": [
    "juliett",
    {
      error: "OFFSET_OUT_OF_RANGE",
      topic: "orders",
      reason: expect.stringContaining("offset 1000000 of partition 0, which then began at offset 0"),
    },
    "auto.offset.reset",
  ],
  "a value that misses its schema": [
    "mike",
    { error: "INVALID_RECORD", topic: "payments", reason: expect.stringContaining("does not match the latest JSON Schema") },
    "register a schema",
  ],
};

for (const [mistake, [clientId, error, remedy]] of Object.entries(MISTAKES)) {
  check(`the broker explains ${mistake}`, () => {
    expect(stage.seen[clientId ?? "foxtrot"]).toBeString();
    expect(listProblems(clientId)).toContainEqual(expect.objectContaining({ ...error, remedy: expect.stringContaining(remedy) }));
  });
}

check("a client that works well has neither a problem nor a hint, and its topics and zone are known", () => {
  expect({ seen: stage.seen.kilo, problems: listProblems("kilo"), hints: find("kilo").hints }).toEqual({
    seen: null,
    problems: [],
    hints: [],
  });
  expect(find("kilo")).toMatchObject({ principal: "User:shop", addresses: ["127.0.0.1"], zones: ["zone-b"], topics: [{ name: "orders" }] });
  expect(find("kilo").software.join()).toContain("confluent-kafka-python");
});

check("a producer for each record gets a hint", () => {
  expect(find("lima").hints.map(({ name }) => name)).toEqual(["producer-per-record"]);
});

check("no reason quotes a record or a password", () => {
  expect(JSON.stringify(applications)).not.toMatch(/private|not the password/);
});

check("the metrics count each error, and the debug log has a sample", async () => {
  const metrics = await (await fetch(`${stage.broker.url}/metrics`, { headers: { authorization: basicLogin(ROOT) } })).text();
  expect(metrics).toContain('weir_request_errors_total{api="Produce",error="MESSAGE_TOO_LARGE",cause="client"} 1\n');
  expect(metrics).toContain('weir_request_errors_total{api="Produce",error="INVALID_RECORD",cause="client"} 2\n');
  expect(stage.broker.weir.log()).toMatch(/request\.error.*a record has no key.*bravo/);
});
