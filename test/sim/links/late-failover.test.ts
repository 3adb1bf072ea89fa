/** A broker that has not read a link's failover yet must not tell producers that the topic is a copy. They would give up. */
import { expect, test } from "bun:test";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import { askLinks } from "../../../src/client/links/ask-links.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { findCoordinator, joinTransaction, openProducer, sendRecord } from "./link-clients.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const PLACE = { topic: "t", partition: 0 };
const FAILOVER = { verb: "failover", name: "east", topics: ["t"], acceptsLoss: true } as const;
const CUT_MS = 15_000;
const refusal = (errorCode: number) => `error-${errorCode}`;
const toOutcome = (attempt: Promise<unknown>): Promise<string> =>
  attempt.then(
    () => "done",
    ({ code }) => code,
  );

/** The leader of the copy is not the controller. */
function start(partitionCount = 1): { west: Region; controller: number; other: number } {
  const { east, west } = new TwoRegions({ westBrokers: 2 });
  east.createTopic(1, "t", partitionCount);
  east.produce("t", "first");
  west.linkFrom(east);
  west.awaitState(east, "t", "following");
  const controller = west.image.controllerNodeId;
  const other = 3 - controller;
  west.reassign(controller, "t", 0, other);
  west.runUntil("it has moved", () => west.listOwners("t")[0] === other);
  west.run(2_000);
  return { west, controller, other };
}

/** Broker `blind` loses the bucket and the controller, which then fails the topic over. */
async function failOverWithout(west: Region, client: KafkaClient, blind: number): Promise<void> {
  west.faults.hostsWithoutStore.add(west.getNode(blind).host);
  west.network.cutBetween(west.hosts[0]!, west.hosts[1]!, west.scheduler.nowMs + CUT_MS);
  const connection = await client.broker(west.image.controllerNodeId);
  const { any } = client;
  client.any = async () => connection;
  expect((await askLinks(client, FAILOVER)).topics).toMatchObject([{ outcome: "done" }]);
  client.any = any;
}

async function openProducerAt(client: KafkaClient, nodeId: number) {
  for (let number = 0; ; number++) {
    const producer = await client.retrying(() => openProducer(client, `id-${number}`));
    if ((await findCoordinator(client, `id-${number}`)) === (await client.broker(nodeId))) return producer;
  }
}

test("a coordinator that cannot read the failover gives AddPartitionsToTxn a retriable error", () => {
  const { west, other } = start();
  const outcomes = west.withClient(async (client) => {
    const producer = await openProducerAt(client, other);
    const join = () => toOutcome(joinTransaction(client, producer, PLACE));
    const before = await join();
    await failOverWithout(west, client, other);
    const meanwhile = await join();
    west.faults.hostsWithoutStore.clear();
    await client.options.clock.sleep(CUT_MS);
    return [before, meanwhile, await toOutcome(client.retrying(() => joinTransaction(client, producer, PLACE)))];
  });
  expect(outcomes).toEqual([refusal(ErrorCodes.POLICY_VIOLATION), refusal(ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS), "done"]);
});

test.each([6_000, 0])("a leader that cannot read the failover gives Produce a retriable error, %d ms after a rejection", (pauseMs) => {
  const { west, other } = start();
  const outcomes = west.withClient(async (client) => {
    const { clock } = client.options;
    const producer = await client.retrying(() => openProducer(client, null));
    const send = (value: string) => toOutcome(sendRecord(client, producer, PLACE, value));
    const before = await send("early");
    await clock.sleep(pauseMs);
    await failOverWithout(west, client, other);
    const seen = new Set([await send("second")]);
    west.faults.hostsWithoutStore.clear();
    while (!seen.add(await send("second")).has("done")) await clock.sleep(200);
    return [before, [...seen][0], seen.has(refusal(ErrorCodes.POLICY_VIOLATION))];
  });
  expect(outcomes).toEqual([refusal(ErrorCodes.POLICY_VIOLATION), refusal(ErrorCodes.NOT_ENOUGH_REPLICAS), false]);
  expect(west.fetch("t")[0]).toEqual(["first", "second"]);
});

test("a connection that keeps writing to the partitions of a copy shares its reads of the metadata log", () => {
  const { west } = start(20);
  const [outcomes, elapsedMs] = west.withClient(async (client) => {
    const producer = await client.retrying(() => openProducer(client, null));
    const startMs = west.scheduler.nowMs;
    const sends = Array.from({ length: 20 }, (_, partition) => toOutcome(sendRecord(client, producer, { topic: "t", partition }, "wrong")));
    return [[...new Set(await Promise.all(sends))], west.scheduler.nowMs - startMs];
  });
  expect(outcomes).toEqual([refusal(ErrorCodes.POLICY_VIOLATION)]);
  // This is simulated time. Each of the two brokers waits twice, and twenty waits would take 5 s.
  expect(elapsedMs).toBeLessThan(1_000);
});
