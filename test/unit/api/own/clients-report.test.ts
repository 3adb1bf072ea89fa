import { expect, test } from "bun:test";
import { ANSWER_CHARACTERS_MAX } from "../../../../src/api/own/clients-report.ts";
import {
  type AbortFields,
  type ApplicationFields,
  CLIENTS_CALL,
  type ClientsRequest,
  toApplicationId,
} from "../../../../src/protocol/clients/clients-report.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import { makeApplication, makeClientError, makeClientTopic } from "../../support/applications.ts";
import { OPERATOR, startTenants } from "../tenants/tenant-harness.ts";

async function startWith(make: (nowMs: number) => readonly ApplicationFields[], aborts: readonly AbortFields[] = []) {
  const { api, as } = await startTenants();
  const applications = make(api.clock.wallMs());
  Object.assign(api.services, { applications: { report: () => ({ applications, aborts, forgottenCount: 7 }) } });
  const ask = async (principal: string, request: ClientsRequest = {}) => {
    const message = newDescribeClusterRequest({ unknownTaggedFields: CLIENTS_CALL.request.write(request) });
    return CLIENTS_CALL.answer.read(await as(principal)(describeClusterApi, 2, message))!;
  };
  const listIds = async (principal: string, request?: ClientsRequest) =>
    (await ask(principal, request)).applications.map(({ clientId }) => clientId);
  return { ask, listIds };
}

test("an operator sees all applications, an administrator those of its tenant, and other users their own", async () => {
  const users = ["shop.alice", "shop.bob", "bank.boss", "olga", "shopper"];
  const { ask, listIds } = await startWith(() => [
    ...users.map((user) => makeApplication({ principal: `User:${user}`, clientId: user })),
    makeApplication({ principal: null, clientId: "stranger" }),
  ]);
  expect({
    operator: await listIds(OPERATOR),
    administrator: await listIds("User:shop.alice"),
    administratorOutside: await listIds("User:olga"),
    member: await listIds("User:shop.bob"),
    memberAskingForAnother: await listIds("User:shop.bob", { principal: "User:shop.alice" }),
    ordinary: await listIds("User:shopper"),
  }).toEqual({
    operator: [...users, "stranger"],
    administrator: ["shop.alice", "shop.bob"],
    administratorOutside: ["shop.alice", "shop.bob", "olga"],
    member: ["shop.bob"],
    memberAskingForAnother: [],
    ordinary: ["shopper"],
  });
  expect(await ask(OPERATOR)).toMatchObject({ forgottenCount: 7 });
  expect(await ask("User:shop.alice")).toMatchObject({ forgottenCount: 0, isRestricted: true });
});

test("a name that the asker may not describe is in no field and no text, and the filter does not find it", async () => {
  const errors = (["topic", "group", "transactionalId"] as const).flatMap((field) =>
    ["shop.own", "bank.secret"].map((name) => makeClientError({ [field]: name, reason: `about ${name}`, remedy: `change ${name}` })),
  );
  const topics = [makeClientTopic("shop.own"), makeClientTopic("bank.secret")];
  const { ask, listIds } = await startWith(() => [
    makeApplication({ principal: "User:shop.bob", topics, errors, createdTopics: ["bank.secret"] }),
  ]);
  const answer = await ask("User:shop.alice");
  expect(JSON.stringify(answer)).not.toContain("secret");
  expect(answer.applications[0]!.errors.filter(({ remedy }) => remedy === "change shop.own")).toHaveLength(3);
  expect(answer.applications[0]!.errors).toHaveLength(6);
  expect({
    hidden: await listIds("User:shop.alice", { topic: "bank.secret" }),
    own: await listIds("User:shop.alice", { topic: "shop.own" }),
    ofOperator: await listIds(OPERATOR, { topic: "bank.secret" }),
  }).toEqual({ hidden: [], own: ["checkout"], ofOperator: ["checkout"] });
});

test("a large answer is cut, keeps the applications with problems, and a filter still finds the others", async () => {
  const quiet = (index: number) => makeApplication({ clientId: `quiet-${index}`, software: ["x".repeat(1000)] });
  const { ask, listIds } = await startWith((lastMs) => [
    ...Array.from({ length: 2000 }, (_, index) => quiet(index)),
    makeApplication({ clientId: "routine", errors: [makeClientError({ lastMs, isRoutine: true })] }),
    makeApplication({ clientId: "failing", errors: [makeClientError({ lastMs })] }),
  ]);
  const { applications, omittedCount } = await ask(OPERATOR);
  expect(JSON.stringify(applications).length).toBeLessThan(ANSWER_CHARACTERS_MAX * 1.01);
  expect({ first: applications[0]!.clientId, all: applications.length + omittedCount }).toEqual({ first: "failing", all: 2002 });
  expect({
    byClientId: await listIds(OPERATOR, { clientId: "quiet-1999" }),
    byId: await listIds(OPERATOR, { id: toApplicationId(quiet(1998)) }),
    failing: await listIds(OPERATOR, { isFailing: true }),
  }).toEqual({ byClientId: ["quiet-1999"], byId: ["quiet-1998"], failing: ["failing"] });
});

test("groups and transactional ids that the asker may not describe are hidden, also from the filter", async () => {
  const names = ["shop.own", "bank.secret"];
  const { ask, listIds } = await startWith(() => [makeApplication({ principal: "User:shop.bob", groups: names, transactionalIds: names })]);
  expect((await ask("User:shop.alice")).applications).toMatchObject([{ groups: ["shop.own"], transactionalIds: ["shop.own"] }]);
  expect({
    hidden: await listIds("User:shop.alice", { groups: ["bank.secret"], transactionalIds: ["bank.secret"] }),
    own: await listIds("User:shop.alice", { transactionalIds: ["shop.own"] }),
  }).toEqual({ hidden: [], own: ["checkout"] });
});

test("an abort is reported only to those who may describe its transactional id", async () => {
  const aborts = ["shop.own", "bank.secret"].map((transactionalId) => ({ transactionalId, producerEpoch: 0, reason: "", remedy: null }));
  const { ask } = await startWith(() => [], aborts);
  expect((await ask("User:shop.alice")).aborts).toEqual(aborts.slice(0, 1));
});
