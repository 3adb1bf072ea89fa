/** What `weir topic delete` says about undoing it, against scripted answers. */
import { expect, test } from "bun:test";
import { nonRetryable } from "../../../../src/base/trouble.ts";
import { deleteTopics } from "../../../../src/cli/remote/topic-command.ts";
import { KafkaClient, type KafkaClientOptions } from "../../../../src/client/kafka-client.ts";
import { FORMAT_CALL } from "../../../../src/protocol/broker-report.ts";
import { deleteTopicsApi } from "../../../../src/protocol/messages/delete-topics.ts";
import type { OwnCall, Tagged } from "../../../../src/protocol/own-tags.ts";
import { DROP_TABLE_CALL, TABLES_CALL } from "../../../../src/protocol/tables/table-calls.ts";
import { DELETED_TOPICS_CALL, type DeletedTopics } from "../../../../src/protocol/topics/deleted-topics.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const KEPT: DeletedTopics = { undeleteMs: 1000, obstacle: null, topics: [] };

/** Without `kept`, the server does not know the call. */
async function remove(name: string, kept: DeletedTopics | undefined, purge = false) {
  const request = async (_: unknown, message: Tagged) => {
    const isListing = DELETED_TOPICS_CALL.request.read(message) !== undefined;
    const unknownTaggedFields = isListing && kept ? DELETED_TOPICS_CALL.answer.write(kept) : [];
    return { errorCode: 0, responses: [{ name, errorCode: 0 }], unknownTaggedFields };
  };
  const options: Partial<KafkaClientOptions> = { clock: new ManualClock(), random: new SeededRandom(1), retries: 1, retryBackoffMs: 1 };
  const connect = async () => ({ request, place: { host: "broker-1" } });
  const client = Object.assign(new KafkaClient(options as KafkaClientOptions), {
    any: connect,
    controller: connect,
    topics: async () => [],
  });
  const said: unknown[] = [];
  const print = async (text: string | Uint8Array) => said.push(JSON.parse(String(text)).undeleteMs[name]) > 0;
  const session = { client, registry: undefined, output: "json" as const, print, warn: (text: string) => void said.push(text) };
  expect(await deleteTopics(session, [name], { ifExists: false, purge })).toBe(0);
  return said;
}

test("a deletion says for how long it can be undone, or names the loss and its cause", async () => {
  const lost = (cause: string) => [0, expect.stringMatching(new RegExp(`cannot be undone.*${cause}`))];
  expect(await remove("orders", KEPT)).toEqual([1000]);
  expect(await remove("orders", { ...KEPT, undeleteMs: 0, obstacle: "It is off." })).toEqual(lost("It is off"));
  expect(await remove("orders", KEPT, true)).toEqual(lost("purge"));
  expect(await remove("__consumer_offsets", KEPT)).toEqual(lost("Internal"));
  expect(await remove("orders", undefined)).toEqual(lost("keeps no deleted topics"));
});

/** A number is the cluster format that a broker reports. A release before 0.2.0 reports none. */
type Broker = number | "early" | "silent";

/** The table has the only copy of some rows. The command talks to the first broker. */
async function removeWithTable(brokers: readonly Broker[], acceptDataLoss = false) {
  let isDeleted = false;
  const connect = async (nodeId = 0) => {
    const level = brokers[nodeId];
    if (level === "silent") throw nonRetryable("connection-failed", "no connection");
    const request = async (api: unknown, message: Tagged) => {
      isDeleted ||= api === deleteTopicsApi;
      const answer = <Question, Answer>(call: OwnCall<Question, Answer>, value: unknown) =>
        call.request.read(message) === undefined ? [] : call.answer.write(value as Answer);
      const unknownTaggedFields = [
        ...answer(DELETED_TOPICS_CALL, KEPT),
        ...answer(TABLES_CALL, { tables: [{ topic: "orders", namespace: "kafka", name: "orders", rows: 50 }] }),
        ...answer(DROP_TABLE_CALL, { dropped: { table: "kafka.orders", deletedOffsets: 50 } }),
        ...(level === "early" ? [] : answer(FORMAT_CALL, { level })),
      ];
      return { errorCode: 0, responses: [{ name: "orders", errorCode: 0 }], unknownTaggedFields };
    };
    return { request, place: { host: "broker" } };
  };
  const options: Partial<KafkaClientOptions> = { clock: new ManualClock(), random: new SeededRandom(1), retries: 1, retryBackoffMs: 1 };
  const routes = { any: connect, controller: connect, broker: connect, listBrokers: async () => [...brokers.keys()] };
  const client = Object.assign(new KafkaClient(options as KafkaClientOptions), routes);
  const said: string[] = [];
  const warn = (text: string) => void said.push(text);
  const session = { client, registry: undefined, output: "json" as const, print: async () => true, warn };
  await deleteTopics(session, ["orders"], { ifExists: false, purge: false, acceptDataLoss }).catch((error: Error) => warn(error.message));
  return { isDeleted, said: said.join("\n") };
}

test("a deletion promises the table back only as far as all brokers keep it", async () => {
  const outcome = (isDeleted: boolean, words: RegExp) => ({ isDeleted, said: expect.stringMatching(words) });
  expect(await removeWithTable([16, "silent"])).toEqual(outcome(true, /brings it back\.$/));
  expect(await removeWithTable([15, 15])).toEqual(outcome(true, /brings it back, unless an older broker starts/));
  expect(await removeWithTable(["early"])).toEqual(outcome(false, /Broker 0 runs a release before 0.2.0/));
  expect(await removeWithTable([15, "early"])).toEqual(outcome(false, /Broker 1 runs a release before 0.2.0/));
  expect(await removeWithTable([15, "silent"])).toEqual(outcome(false, /Broker 1 does not respond/));
  const accepted = await removeWithTable([15, "early"], true);
  expect(accepted).toEqual(outcome(true, /can be lost at once/));
  expect(accepted.said).not.toContain("brings it back");
});
