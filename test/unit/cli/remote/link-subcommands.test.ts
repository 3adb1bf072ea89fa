import { expect, test } from "bun:test";
import { buildProgram } from "../../../../src/cli/program.ts";
import type { BrokerSession } from "../../../../src/cli/remote/broker-session.ts";
import { planLink } from "../../../../src/cli/remote/links/plan-command.ts";
import { awaitFollowing, showStatus } from "../../../../src/cli/remote/links/status-command.ts";
import { switchTopics } from "../../../../src/cli/remote/links/switch-command.ts";
import { reportVerification } from "../../../../src/cli/remote/links/verify-command.ts";
import { connectionTrouble } from "../../../../src/client/client-troubles.ts";
import { KafkaClient, type KafkaClientOptions } from "../../../../src/client/kafka-client.ts";
import { verifyLink } from "../../../../src/client/links/verify-link.ts";
import { LINK_CALL, type LinkAnswer } from "../../../../src/protocol/links/link-call.ts";
import { batch, fail, makeStatus, ScriptedSides, SkippingClock } from "../../client/links/scripted-sides.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

/** The broker gives the answers in turn, and then repeats the last. */
function script(...answers: readonly (LinkAnswer | "silence")[]) {
  const seen = { requests: 0, output: "" };
  const options: Partial<KafkaClientOptions> = { clock: new SkippingClock(), random: new SeededRandom(1), retries: 5, retryBackoffMs: 1 };
  const request = async () => {
    const answer = answers[seen.requests++] ?? answers.at(-1)!;
    if (answer === "silence") throw connectionTrouble("weir:9092", "no answer");
    return { errorCode: 0, unknownTaggedFields: LINK_CALL.answer.write(answer) };
  };
  const client = Object.assign(new KafkaClient(options as KafkaClientOptions), { any: async () => ({ request }) });
  const print = async (text: string | Uint8Array): Promise<boolean> => {
    seen.output += text;
    return true;
  };
  const session: BrokerSession = { client, registry: undefined, output: "table", print, warn() {} };
  return { session, seen };
}

const status = (...topics: Parameters<typeof makeStatus>[0]): LinkAnswer => ({ kind: "status", links: [makeStatus(topics)] });
const PROMOTE = { verb: "promote", name: "old", topics: ["*"], isDryRun: false, isForced: false } as const;

test("the wait ends only when there are topics, and all are following", async () => {
  const { session, seen } = script(
    status(),
    status({}, { state: "waiting" }),
    status({}, { state: "copying" }),
    status({}, { state: "promoted" }),
  );
  expect([await awaitFollowing(session, "old"), seen.requests]).toEqual([0, 4]);
});

test("the wait fails for a stopped or conflicting topic, and when its time is over", async () => {
  for (const state of ["stopped", "conflict"] as const) expect(await awaitFollowing(script(status({}, { state })).session, "old")).toBe(1);
  await expect(awaitFollowing(script(status()).session, "old", 2000)).rejects.toMatchObject({ code: "wait-timed-out" });
});

test("a source's text cannot command the terminal", async () => {
  const text = "\u001b[2J\u009b";
  const { session, seen } = script(status({ topic: text, problem: { code: "x", message: text, remedy: text } }));
  await showStatus(session, null);
  await showStatus({ ...session, output: "json" }, null);
  expect(seen.output).toContain("\\x1b[2J");
  expect(seen.output.replaceAll("\n", "")).not.toMatch(/\p{Cc}/u);
});

test("a change without an answer is not repeated, but a dry run is", async () => {
  const answers = ["silence", { kind: "topics", topics: [{ topic: "orders", outcome: "planned" }] }] as const;
  const { session, seen } = script(...answers);
  await expect(switchTopics(session, PROMOTE)).rejects.toMatchObject({ code: "outcome-unknown" });
  expect(seen.requests).toBe(1);
  expect(await switchTopics(script(...answers).session, { ...PROMOTE, isDryRun: true })).toBe(0);
});

test("a refused topic, an obstacle and a loss that is not accepted fail the command", async () => {
  expect(await switchTopics(script({ kind: "topics", topics: [{ topic: "orders", outcome: "refused" }] }).session, PROMOTE)).toBe(1);
  const plan = { sourceClusterId: "s", topics: [], groups: [], aclCount: 0, quotaCount: 0, estimatedSeconds: null, warnings: [] };
  const obstructed = script({ kind: "plan", isApplied: false, plan: { ...plan, obstacles: [{ code: "x", message: "no right" }] } });
  await expect(planLink(obstructed.session, { verb: "create", name: "old", wish: {}, isDryRun: true })).rejects.toMatchObject({
    exitCode: 1,
  });
  const { session, seen } = script({
    kind: "topics",
    topics: [{ topic: "orders", outcome: "planned", lossSeconds: 0.42, lostRecords: null }],
  });
  const failing = switchTopics(session, { verb: "failover", name: "old", topics: ["*"], acceptsLoss: false });
  await expect(failing).rejects.toMatchObject({ code: "data-loss-not-accepted" });
  expect(seen.output).toMatch(/orders +possible +0.5 s +not known/);
});

test("verify exits with 1 and names one changed byte, one missing record, one group offset, and what it could not read", async () => {
  const report = async (sides: ScriptedSides) => reportVerification(script().session, await verifyLink(sides, { topics: ["*"] }));
  const failure = (text: string) => ({ exitCode: 1, message: expect.stringContaining(text) });
  const withCopy = (words: string) => new ScriptedSides([batch(0, "a=1 b=1 c=1")], [batch(0, words)]);
  await expect(report(withCopy("a=1 b=2 c=1"))).rejects.toMatchObject(
    failure("at topic orders, partition 0, offset 1: the records differ"),
  );
  await expect(report(withCopy("a=1 - c=1"))).rejects.toMatchObject(failure("at topic orders, partition 0, offset 1: the copy lacks"));
  const sides = withCopy("a=1 b=1 c=1");
  expect(await report(sides)).toBe(0);
  sides.copy.beforeFetch = fail;
  await expect(report(sides)).rejects.toMatchObject({ ...failure("at topic orders, partition 0: no answer"), code: "link-unverified" });
  sides.source.groups.set("billing", 2);
  sides.copy.groups.set("billing", 1);
  await expect(report(sides)).rejects.toMatchObject(failure("at group billing, topic orders, partition 0, offset 2"));
});

test.each(["promote old", "resync old --all --topic a", "return old", "return old --all --group g", "update old", "status --timeout 1s"])(
  "weir link %s is refused before it connects",
  async (line) => {
    await expect(buildProgram(() => {}).parseAsync(["link", ...line.split(" ")], { from: "user" })).rejects.toMatchObject({
      code: "usage",
    });
  },
);
