/** The routes for links, before a scripted broker. */
import { expect, test } from "bun:test";
import { connectionTrouble } from "../../../../../src/client/client-troubles.ts";
import { KafkaClient } from "../../../../../src/client/kafka-client.ts";
import { makeRouter } from "../../../../../src/console/api/api-router.ts";
import { addLinkRoutes } from "../../../../../src/console/api/links/link-routes.ts";
import { answerProblem } from "../../../../../src/console/api/problems.ts";
import { LINK_CALL, type LinkAnswer } from "../../../../../src/protocol/links/link-call.ts";
import type { LinkedTopicStatus, LinkPlan, LinkStatus } from "../../../../../src/protocol/links/link-reports.ts";

const PROGRESS = { lagRecords: 0, lagSeconds: 0.2, copiedShare: 1, bytesLeft: 0, bytesPerSecond: 0, secondsLeft: 0 };
const PLAN: LinkPlan = {
  sourceClusterId: "c",
  topics: [],
  groups: [],
  aclCount: 0,
  quotaCount: 0,
  estimatedSeconds: null,
  warnings: [],
  obstacles: [],
};
const DOWN = { code: "source-unreachable", message: "it is down", remedy: "start it" };

function makeTopic(topic: string, more: Partial<LinkedTopicStatus> = {}): LinkedTopicStatus {
  return { topic, partitions: 1, state: "following", problem: null, skippedOffsets: 0, directWriteAgeSeconds: null, ...PROGRESS, ...more };
}

function makeStatus(more: Partial<LinkStatus>): LinkAnswer {
  const options = { topicPatterns: [], excludePatterns: [], forwards: false, acls: "once" } as const;
  const link = { name: "old", from: null, sourceClusterId: "c", ...options, problems: [], warnings: [], topics: [], groups: [] };
  return { kind: "status", links: [{ ...link, ...PROGRESS, ...more }] };
}

function serve(answer: LinkAnswer | Error) {
  const asked: unknown[] = [];
  const request = async (_: unknown, sent: never) => {
    asked.push(LINK_CALL.request.read(sent));
    if (answer instanceof Error) throw answer;
    return { errorCode: 0, unknownTaggedFields: LINK_CALL.answer.write(answer) };
  };
  const options = {
    clock: { monotonicMs: () => 0, sleep: async () => {} },
    random: { nextFloat: () => 0.5 },
    retries: 1,
    retryBackoffMs: 1,
  };
  const kafka = { options, any: async () => ({ request, clock: options.clock }), retrying: KafkaClient.prototype.retrying };
  const api = makeRouter();
  api.use((context, next) => {
    context.set("kafka", kafka as never);
    context.set("user", { principal: "User:a", remoteAddress: "127.0.0.1:1" } as never);
    context.set("services", { clock: options.clock, authorizer: { isAllowed: () => false } } as never);
    return next();
  });
  addLinkRoutes(api);
  api.onError((error) => answerProblem(error, { logger: console, onBug: console.error } as never));
  const call = async (line: string, body?: object) => {
    const [method = "", path = ""] = line.split(" ");
    const init = { method, headers: { "content-type": "application/json" }, body: body ? JSON.stringify(body) : null };
    const response = await api.request(path, init);
    return { status: response.status, ...JSON.parse((await response.text()) || "{}") };
  };
  return { asked, call };
}

test("a link with 10,000 failing topics has small answers, which are searched, filtered, sorted and paged", async () => {
  const topics = Array.from({ length: 10_000 }, (_, at) =>
    makeTopic(`t-${String(at).padStart(4, "0")}`, {
      state: at % 1000 === 7 ? "stopped" : "copying",
      problem: DOWN,
      lagSeconds: at === 0 ? null : at,
      directWriteAgeSeconds: at < 25 ? 59 : 60,
    }),
  );
  const { call } = serve(makeStatus({ topics }));
  const names = async (query: string) => (await call(`GET /links/old/topics?${query}`)).items.map(({ topic }: LinkedTopicStatus) => topic);
  expect(await names("skip=9998")).toEqual(["t-9998", "t-9999"]);
  expect(await names("sort=lagSeconds&order=desc&limit=2")).toEqual(["t-9999", "t-9998"]);
  expect(await names("state=stopped&search=T-3")).toEqual(["t-3007"]);
  const page = await call("GET /links/old/topics");
  expect(JSON.stringify(page).length).toBeLessThan(30_000);
  expect(page).toMatchObject({ total: 10_000, link: { state: "problem", problems: 10_000, mayChange: false } });
  expect(page.link.notes).toEqual([{ ...DOWN, topic: "t-0000", severity: "problem", count: 10_000 }]);
  expect(page.link.sourceUse).toMatchObject({ writtenTopics: { total: 25 }, isComplete: false });
  expect(await call("GET /links/old/problems?search=t-9999")).toMatchObject({ total: 1, items: [{ topic: "t-9999", remedy: "start it" }] });
});

test.each([
  ["waiting", {}],
  ["problem", { problems: [DOWN], topics: [makeTopic("a")] }],
  ["copying", { topics: [makeTopic("a"), makeTopic("b", { state: "copying" })] }],
  ["following", { topics: [makeTopic("a"), makeTopic("b", { state: "promoted" })] }],
  ["switched", { problems: [DOWN], topics: [makeTopic("a", { state: "failed-over" })] }],
])("a link is %s", async (state, status) => {
  expect(await serve(makeStatus(status)).call("GET /links")).toMatchObject({ items: [{ name: "old", state }] });
});

test("a link says who uses its source, and which offsets it has skipped", async () => {
  const groups = [0, null, 3].map((membersAtSource) => ({
    group: `g-${membersAtSource}`,
    state: "copying" as const,
    membersAtSource,
    topics: [],
  }));
  const warnings = ["grown", "read"].map((message) => ({ code: "link-source-in-use", message, topic: "a" }));
  const topics = [makeTopic("a", { state: "promoted" }), makeTopic("b", { skippedOffsets: 4 })];
  const { items, link } = await serve(makeStatus({ topics, groups, warnings })).call(
    "GET /links/old/groups?sort=membersAtSource&order=desc",
  );
  expect(items).toMatchObject([{ group: "g-3" }, { group: "g-0" }, { group: "g-null", membersAtSource: null }]);
  expect(link.sourceUse).toEqual({
    writtenTopics: { first: [], total: 0 },
    groups: { first: ["g-3"], total: 1 },
    switchedTopics: { first: ["a"], total: 1 },
    isComplete: true,
  });
  expect(link.notes).toMatchObject([{ count: 2 }, { code: "offsets-skipped", topic: "b", severity: "warning" }]);
});

test("a request loses or deletes nothing unless it says so", async () => {
  const { asked, call } = serve({ kind: "topics", topics: [{ topic: "a", outcome: "planned", lossSeconds: null, lostRecords: 7 }] });
  await call("POST /links/old/promote", { topics: ["a"] });
  const loss = await call("POST /links/old/failover", { topics: ["*"] });
  expect(loss.topics).toMatchObject([{ outcome: "planned", lossSeconds: null, lostRecords: "7" }]);
  await call("DELETE /links/old");
  for (const body of [{}, { topics: [] }, { topics: ["*"], acceptDataLoss: true, dryRun: true }])
    expect(await call("POST /links/old/failover", body)).toMatchObject({ status: 400 });
  expect(asked).toEqual([
    { verb: "promote", name: "old", topics: ["a"], isDryRun: true, isForced: false },
    { verb: "failover", name: "old", topics: ["*"], acceptsLoss: false },
    { verb: "delete", name: "old", deletesTopics: false },
  ]);
});

test("an obstacle is a part of a dry run's answer, and an error of a creation", async () => {
  const { call } = serve({ kind: "plan", plan: { ...PLAN, obstacles: [DOWN] }, isApplied: false });
  expect(await call("POST /links", { name: "old", dryRun: true })).toMatchObject({ status: 200, obstacles: [DOWN] });
  expect(await call("POST /links", { name: "old" })).toEqual({ ...DOWN, status: 409, code: "link-obstructed" });
  expect(await serve({ kind: "plan", plan: PLAN, isApplied: true }).call("POST /links", { name: "old" })).toMatchObject({ status: 201 });
});

test.each([
  ["link-unknown", 404],
  ["link-request-invalid", 400],
  ["usage", 400],
  ["link-has-topics", 409],
  ["source-login-refused", 409],
  ["tenant-unknown", 409],
  ["link-controller-silent", 503],
  ["store-unavailable", 503],
])("the refusal %s has the status %d, and keeps its remedy", async (code, status) => {
  const { call } = serve({ kind: "refused", problem: { ...DOWN, code } });
  expect(await call("DELETE /links/old")).toEqual({ ...DOWN, code, status });
});

test("a status without an answer is asked again, and a change is not", async () => {
  const { asked, call } = serve(connectionTrouble("broker-1:0", "closed"));
  expect(await call("POST /links/old/failover", { topics: ["*"], acceptDataLoss: true })).toMatchObject({ status: 503 });
  expect(await call("GET /links")).toMatchObject({ status: 503 });
  expect(asked).toMatchObject([{ verb: "failover" }, { verb: "status" }, { verb: "status" }]);
});

test("a link's tenant is passed on only if it is given, and is shown", async () => {
  const { asked, call } = serve({ kind: "plan", plan: PLAN, isApplied: true });
  for (const more of [{}, { tenant: "shop" }]) await call("POST /links", { name: "old", ...more });
  expect(asked.map((each) => (each as { wish: { tenant?: string } }).wish.tenant)).toEqual([undefined, "shop"]);
  expect(await serve(makeStatus({ tenant: "shop" })).call("GET /links/old")).toMatchObject({ tenant: "shop" });
});
