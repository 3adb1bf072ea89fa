import { expect, test } from "bun:test";
import { LaneServer, type LaneServerParts } from "../../../../src/api/relay/lane-server.ts";
import {
  newShareAcknowledgeRequest,
  newShareAcknowledgeResponse,
  shareAcknowledgeApi,
} from "../../../../src/protocol/messages/share-acknowledge.ts";
import { ZERO_UUID } from "../../../../src/protocol/reader.ts";
import { Writer } from "../../../../src/protocol/writer.ts";
import { ApiHarness } from "../../support/api-harness.ts";

test("a relayed request that is decoded in turns is admitted only when its handler has it", async () => {
  const { clock, services } = new ApiHarness();
  let nowMs = 0;
  clock.monotonicMs = () => nowMs++;
  const events: string[] = [];
  const handle = () => {
    events.push("handled");
    return newShareAcknowledgeResponse();
  };
  const others = new Map([[shareAcknowledgeApi.key, { api: shareAcknowledgeApi, handle }]]);
  const client = { principal: "User:ANONYMOUS", host: "127.0.0.1", listenerName: "PLAINTEXT", clientId: "test" };
  const server = new LaneServer({ services, others } as unknown as LaneServerParts, client, new AbortController().signal, {} as never);
  const partitions = Array.from({ length: 20_000 }, (_, partitionIndex) => ({ partitionIndex, acknowledgementBatches: [] }));
  const writer = new Writer();
  shareAcknowledgeApi.writeRequest(writer, newShareAcknowledgeRequest({ topics: [{ topicId: ZERO_UUID, partitions }] }), 2);
  const request = { apiKey: shareAcknowledgeApi.key, apiVersion: 2, leftMs: 10_000, head: new Uint8Array(0), isFromParcel: false };
  const { admitted, answer } = server.begin(request, writer.toBytes());
  events.push("begun");
  void Promise.resolve(admitted).then(() => events.push("admitted"));
  await clock.settle();
  await answer;
  expect(events).toEqual(["begun", "handled", "admitted"]);
});
