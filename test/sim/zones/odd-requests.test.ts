/** Requests that no usual client sends. Broker 2 owns partition 1, and relays partition 0. */
import { expect, test } from "bun:test";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { Writer } from "../../../src/protocol/writer.ts";
import { produceRequest } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { listParts, listValues, ScriptedZones, TOPIC } from "./scripted-zones.ts";

test("a transactional id that is no UTF-8 and cannot be encoded again closes the connection, and leaves no answer unawaited", () => {
  const cluster = new ScriptedZones();
  const transactionalId = "~".repeat(20_000);
  const withBadId: typeof produceApi = {
    ...produceApi,
    writeRequest(writer, request, version) {
      const inner = new Writer();
      produceApi.writeRequest(inner, request, version);
      writer.writeRaw(inner.toBytes().fill(0xff, 2, 2 + transactionalId.length));
    },
  };
  // With acks=0, the unknown partition makes the answer of the relay's own handler reject.
  const parts = [0, 1, 9].map((partition) => produceRequest(TOPIC, partition, encodeBatch({ values: ["one"] }), 0));
  const request = { ...parts[0]!, transactionalId, topicData: parts.flatMap(({ topicData }) => topicData) };
  expect(cluster.connect(2).send(withBadId, 7, request)()).toBeUndefined();
  cluster.run(1_000);
  expect([cluster.read(0), cluster.read(1)]).toEqual([[], []]);
  expect(cluster.history.findings).toMatchObject([{ detail: expect.stringContaining("transactionalId of 60000 bytes is too long") }]);
});

test.each(["client-id", "rack"] as const)(
  "a consumer with a zone by %s that ignores the preferred replica is served by the owner for a while",
  (by) => {
    const cluster = new ScriptedZones({ mode: "reads" });
    expect(cluster.connect(1).produce(0, "one")()).toBe(0);
    const consumer = cluster.connect(1, "b");
    consumer.connection.naming = { zone: "b", by };
    const ask = () => consumer.fetch({ 0: 0 })();
    for (let count = 0; count < 10; count++) expect(listParts(ask())).toMatchObject([{ preferredReadReplica: 2 }]);
    expect(listValues(ask())).toEqual(["one"]);
    cluster.run(30_000);
    expect(listParts(ask())).toMatchObject([{ preferredReadReplica: 2 }]);
    cluster.finish();
  },
);
