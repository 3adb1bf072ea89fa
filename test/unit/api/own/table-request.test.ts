/** What the calls of `weir table` show and allow, by the client's permissions. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import type { OwnCall } from "../../../../src/protocol/own-tags.ts";
import { DROP_TABLE_CALL, RESUME_TABLE_CALL, TABLES_CALL } from "../../../../src/protocol/tables/table-calls.ts";
import type { TableProblem } from "../../../../src/protocol/tables/table-report.ts";
import { Operation } from "../../../../src/security/authorizer.ts";
import type { TableCommands } from "../../../../src/table/table-commands.ts";
import { GuardedApi, SECURED, topicAcl } from "../../support/registry-guards.ts";
import { makeTableFields } from "../../support/table-fields.ts";

async function setUp() {
  const api = new GuardedApi(SECURED);
  const dropped: string[] = [];
  const resumed: string[] = [];
  const tables: TableCommands = {
    list: async (topics, isVisible) => topics.filter(({ name }) => isVisible(name)).map(({ name }) => makeTableFields(name)),
    drop: async ({ name }, isDryRun) => {
      if (name === "failing") throw new Trouble({ code: "table-away", message: "away", remedy: "wait", retryable: true });
      if (!isDryRun) dropped.push(name);
      return name === "plain" ? undefined : { name, mode: "append", isOutside: false };
    },
    resume: async ({ name }) => void resumed.push(name),
    describeEndpoint: () => null,
  };
  Object.assign(api.services, { tables });
  const { topicId } = api.metadata.addTopic("read", 2, { "weir.table": "append" });
  api.metadata.setPartition(topicId, 1, { logStartOffset: 7 });
  for (const name of ["described", "hidden"]) api.metadata.addTopic(name);
  await api.addAcls(topicAcl("eve", Operation.READ, "read"), topicAcl("eve", Operation.DESCRIBE, "described"));
  const ask = async <Question, Answer>(call: OwnCall<Question, Answer>, question: Question) => {
    const request = newDescribeClusterRequest({ unknownTaggedFields: call.request.write(question) });
    const response = await api.callOverWire(describeClusterApi, 2, request);
    return { errorCode: response.errorCode, answer: call.answer.read(response) };
  };
  return { api, ask, dropped, resumed };
}

test("a table's state needs DESCRIBE, and its location, columns and errors need READ", async () => {
  const { api, ask } = await setUp();
  api.connection.principal = "User:eve";
  const described = makeTableFields("described");
  const withoutRecords = { ...described, detail: { ...described.detail!, location: null, lastError: null, columns: [], warnings: [] } };
  expect((await ask(TABLES_CALL, { topics: null, hasDetail: true })).answer?.tables).toEqual([withoutRecords, makeTableFields("read")]);
  expect((await ask(TABLES_CALL, { topics: ["hidden", "missing"], hasDetail: true })).answer?.tables).toEqual([]);
});

test("the question for the cluster's health leaves out the tables that are off or well", async () => {
  const { api, ask } = await setUp();
  for (const name of ["stopped", "gap"]) api.metadata.addTopic(name, 1, { "weir.table": "append" });
  const gaps = [{ partition: 0, from: 0, to: 1 }];
  api.services.tables!.list = async (topics) =>
    topics.map(({ name }) => makeTableFields(name, name === "gap" ? { gaps } : name === "read" ? {} : { state: "stopped" }));
  const { answer } = await ask(TABLES_CALL, { topics: null, hasDetail: false, isForHealth: true });
  expect(answer?.tables.map(({ topic }) => topic)).toEqual(["gap", "stopped"]);
});

test("a table is resumed only with ALTER_CONFIGS, and only after a stop that it can pass", async () => {
  const { api, ask, resumed } = await setUp();
  const toProblem = (code: string) => ({ code, message: "m", remedy: "r" });
  const problems: Record<string, TableProblem> = { read: toProblem("table-changes-lost"), hidden: toProblem("table-ahead-of-log") };
  api.services.tables!.list = async (topics) =>
    topics.map(({ name }) => makeTableFields(name, problems[name] && { state: "stopped", problem: problems[name] }));
  const resume = (topic: string, isDryRun = false) => ask(RESUME_TABLE_CALL, { topic, isDryRun });
  expect((await resume("hidden")).answer).toEqual({ problem: problems.hidden! });
  expect((await resume("described")).answer).toMatchObject({ problem: { code: "table-not-stopped" } });
  expect((await resume("read", true)).answer).toEqual({ passed: problems.read! });
  await api.addAcls(topicAcl("ann", Operation.ALTER_CONFIGS, "read"));
  api.connection.principal = "User:eve";
  expect([(await resume("read")).errorCode, resumed]).toEqual([ErrorCodes.TOPIC_AUTHORIZATION_FAILED, []]);
  api.connection.principal = "User:ann";
  expect([(await resume("read")).answer, resumed]).toEqual([{ passed: problems.read! }, ["read"]]);
});

test("a drop needs DELETE on the topic, and says what it costs", async () => {
  const { api, ask, dropped } = await setUp();
  api.connection.principal = "User:eve";
  for (const topic of ["read", "missing"]) {
    expect(await ask(DROP_TABLE_CALL, { topic, isDryRun: false })).toEqual({
      errorCode: ErrorCodes.TOPIC_AUTHORIZATION_FAILED,
      answer: undefined,
    });
  }
  await api.addAcls(topicAcl("eve", Operation.DELETE, "*"));
  const facts = { topic: "read", table: "kafka.read", isOutside: false, isRebuilt: true, deletedOffsets: 7, isCompacted: false };
  for (const isDryRun of [true, false]) {
    expect((await ask(DROP_TABLE_CALL, { topic: "read", isDryRun })).answer).toEqual({ dropped: facts });
    expect(dropped).toEqual(isDryRun ? [] : ["read"]);
  }
  expect(api.logger.events.filter(({ fields }) => fields?.api === "table drop")).toHaveLength(1);

  for (const name of ["plain", "failing"]) api.metadata.addTopic(name);
  expect((await ask(DROP_TABLE_CALL, { topic: "plain", isDryRun: false })).answer).toMatchObject({ problem: { code: "no-table" } });
  expect((await ask(DROP_TABLE_CALL, { topic: "failing", isDryRun: false })).answer).toMatchObject({ problem: { remedy: "wait" } });
  expect((await ask(DROP_TABLE_CALL, { topic: "missing", isDryRun: false })).errorCode).toBe(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION);
});
