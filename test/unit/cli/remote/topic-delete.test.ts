/** What `weir topic delete` says about undoing it, against scripted answers. */
import { expect, test } from "bun:test";
import { deleteTopics } from "../../../../src/cli/remote/topic-command.ts";
import { KafkaClient, type KafkaClientOptions } from "../../../../src/client/kafka-client.ts";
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

test("a deletion that can be undone needs no consent for a table with the only copy of rows, and promises it back", async () => {
  let isDeleted = false;
  const connect = async () => {
    const request = async (api: unknown, message: Tagged) => {
      isDeleted ||= api === deleteTopicsApi;
      const answer = <Question, Answer>(call: OwnCall<Question, Answer>, value: unknown) =>
        call.request.read(message) === undefined ? [] : call.answer.write(value as Answer);
      const unknownTaggedFields = [
        ...answer(DELETED_TOPICS_CALL, KEPT),
        ...answer(TABLES_CALL, { tables: [{ topic: "orders", namespace: "kafka", name: "orders", rows: 50 }] }),
        ...answer(DROP_TABLE_CALL, { dropped: { table: "kafka.orders", deletedOffsets: 50 } }),
      ];
      return { errorCode: 0, responses: [{ name: "orders", errorCode: 0 }], unknownTaggedFields };
    };
    return { request, place: { host: "broker" } };
  };
  const options: Partial<KafkaClientOptions> = { clock: new ManualClock(), random: new SeededRandom(1), retries: 1, retryBackoffMs: 1 };
  const routes = { any: connect, controller: connect };
  const client = Object.assign(new KafkaClient(options as KafkaClientOptions), routes);
  const said: string[] = [];
  const warn = (text: string) => void said.push(text);
  const session = { client, registry: undefined, output: "json" as const, print: async () => true, warn };
  await deleteTopics(session, ["orders"], { ifExists: false, purge: false });
  expect({ isDeleted, said: said.join("\n") }).toEqual({ isDeleted: true, said: expect.stringMatching(/brings it back\.$/) });
});
