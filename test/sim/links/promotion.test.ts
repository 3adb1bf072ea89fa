// Slow: `npm test` leaves this file to CI.
/** Promotions: what refuses one, what it waits for, and brokers that die during one. */
import { expect, test } from "bun:test";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import { askLinks } from "../../../src/client/links/ask-links.ts";
import { UNKNOWN_OUTCOME_MS } from "../../../src/link/forward/unknown-outcomes.ts";
import { LINKED_TOPICS } from "../../../src/metadata/topics/copied-topics.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { produceRequest } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { endTransaction, joinTransaction, openProducer, sendRecord } from "./link-clients.ts";
import { findLeader } from "./link-reads.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const PLACE = { topic: "t", partition: 0 };
const TWO_POLLS_MS = 11_000;

function start(brokers = 1): TwoRegions {
  const regions = new TwoRegions({ brokers });
  const { east, west } = regions;
  east.createTopic(1, "t", 1);
  east.produce("t", "first");
  west.linkFrom(east, { forwards: true });
  west.awaitState(east, "t", "following");
  return regions;
}

const toQuestion = (isForced: boolean, isDryRun = false) => ({ verb: "promote", name: "east", topics: ["t"], isDryRun, isForced }) as const;
const getState = (west: Region) => LINKED_TOPICS.get(west.image, west.image.getTopic("t")!.topicId)!.state;

/** Gives the code of a refusal, or the outcome. */
function promote(west: Region, isForced = false, isDryRun = false): string {
  const { outcome, problem } = west.command(toQuestion(isForced, isDryRun)).topics[0]!;
  return problem?.code ?? outcome;
}

/** The test goes on meanwhile. */
function begin<Answer>(region: Region, talk: (client: KafkaClient) => Promise<Answer>): PromiseSettledResult<Answer>[] {
  const process = region.brokers.makeProcess("client", "client");
  const outcomes: PromiseSettledResult<Answer>[] = [];
  process.post(0, "test.begin", async () => outcomes.push(...(await Promise.allSettled([talk(region.openClient(process))]))));
  return outcomes;
}

/** Without a producer id. Gives the error code. */
async function sendPlain(client: KafkaClient, value: string): Promise<number> {
  const leader = await client.broker(await findLeader(client, PLACE));
  const answer = await leader.request(produceApi, produceRequest("t", 0, encodeBatch({ values: [value] })), { max: 11 });
  return answer.responses[0]!.partitionResponses[0]!.errorCode;
}

/** The owner forwards "late", which takes 12 s to the source. Its later packets are not delayed. Gives the owner. */
function forwardSlowly({ east, west }: TwoRegions, isKilled: boolean): number {
  const { network, scheduler } = west;
  const owner = west.listOwners("t")[0]!;
  const delay = (byMs: number) =>
    network.cutOneWay(west.getNode(owner).host, east.getNode(east.listOwners("t")[0]!).host, scheduler.nowMs + byMs);
  let isConnected = false;
  begin(west, async (client) => {
    await sendPlain(client, "second");
    isConnected = true;
    delay(12_000);
    await sendPlain(client, "late");
  });
  west.runUntil("a batch was forwarded", () => isConnected);
  west.run(100);
  // The reset must not overtake the batch.
  delay(13_000);
  if (isKilled) west.kill(owner);
  network.heal(scheduler.nowMs);
  return owner;
}

test("a direct write refuses a promotion for 10 s, a forwarded one does not, and --force skips only that check", () => {
  const { east, west } = start();
  west.produce("t", "forwarded");
  expect([promote(west, false, true), getState(west)]).toEqual(["planned", "copying"]);
  east.produce("t", "direct");
  west.run(3_000);
  expect(promote(west)).toBe("link-source-written");
  west.run(8_000);
  expect(promote(west, false, true)).toBe("planned");

  const producer = east.withClient(async (client) => {
    const opened = await client.retrying(() => openProducer(client, "id"));
    await joinTransaction(client, opened, PLACE);
    await sendRecord(client, opened, PLACE, "in a transaction");
    return opened;
  });
  expect([promote(west, true), getState(west)]).toEqual(["link-transaction-open", "copying"]);
  east.withClient((client) => endTransaction(client, producer, true));
  west.run(500);
  east.produce("t", "last");
  expect([promote(west, true), promote(west, true)]).toEqual(["done", "unchanged"]);
  expect(west.fetch("t")).toEqual(east.fetch("t"));
});

test("--force does not promote without the source", () => {
  const regions = start();
  regions.cut();
  expect([promote(regions.west, true), getState(regions.west)]).toEqual(["source-slow", "copying"]);
});

test.each(["promote", "failover"] as const)("a write at the source after `%s` is reported until the link is deleted", (verb) => {
  const { east, west } = start();
  const listWarnings = () => west.readStatus(east).warnings.map(({ code, topic }) => `${code} ${topic}`);
  west.command(verb === "promote" ? toQuestion(false) : { verb, name: "east", topics: ["t"], acceptsLoss: true });
  west.run(TWO_POLLS_MS);
  west.produce("t", "here");
  expect(listWarnings()).toEqual([]);
  east.produce("t", "forgotten");
  west.run(6 * TWO_POLLS_MS);
  expect(listWarnings()).toEqual(["link-source-in-use t"]);
  expect(west.fetch("t")[0]).toEqual(["first", "here"]);
});

test("a move repeats no batch of a producer without idempotence, and delays no promotion", () => {
  const { east, west } = start(2);
  const acknowledged = ["first"];
  const codes = new Set<number>();
  let isRunning = true;
  const producing = begin(west, async (client) => {
    while (isRunning) {
      const value = `v${acknowledged.length}`;
      const code = await sendPlain(client, value);
      codes.add(code);
      if (code === ErrorCodes.NONE) acknowledged.push(value);
    }
  });
  for (let moves = 0; moves < 4; moves++) {
    west.run(50);
    const owner = west.listOwners("t")[0]!;
    // The source's answers are late, so a batch is on its way when the move begins.
    for (const host of east.hosts) west.network.cutOneWay(host, west.getNode(owner).host, west.scheduler.nowMs + 700);
    expect(west.reassign(owner, "t", 0, 3 - owner)).toBe(ErrorCodes.NONE);
    west.runUntil("it has moved", () => west.listOwners("t")[0] !== owner);
    const count = acknowledged.length;
    west.runUntil("the new owner forwards", () => acknowledged.length > count + 1);
  }
  const askedMs = west.scheduler.nowMs;
  expect(promote(west, true)).toBe("done");
  expect(west.scheduler.nowMs - askedMs).toBeLessThan(UNKNOWN_OUTCOME_MS / 2);
  isRunning = false;
  west.runUntil("the producer has ended", () => producing.length > 0);
  expect([producing[0]!.status, codes.has(ErrorCodes.REQUEST_TIMED_OUT)]).toEqual(["fulfilled", false]);
  expect(west.fetch("t")[0]).toEqual(acknowledged);
});

test.each(["moved", "was lost", "restarted"])("a promotion waits for a batch that was on its way when its owner %s", (event) => {
  const regions = start(event === "restarted" ? 1 : 2);
  const { east, west } = regions;
  const owner = forwardSlowly(regions, event !== "moved");
  if (event === "moved") west.reassign(owner, "t", 0, 3 - owner);
  if (event === "restarted") west.start(owner);
  west.runUntil("it has a new owner", () => (event === "restarted" ? west.brokers.isWhole : west.listOwners("t")[0] === 3 - owner));
  west.awaitState(east, "t", "following");
  expect(east.fetch("t")[0]).toEqual(["first", "second"]);
  // After a move the connection is still open, so the doubt lasts longer than a promotion waits.
  if (event === "moved") expect([promote(west, true), getState(west)]).toEqual(["link-forward-in-doubt", "copying"]);
  expect(promote(west, true)).toBe("done");
  west.run(UNKNOWN_OUTCOME_MS);
  expect([east.fetch("t")[0], west.fetch("t")[0]]).toEqual(Array(2).fill(["first", "second", "late"]));
});

const STEPS = ["checks", "promoting", "promoted"] as const;
const DEATHS = (["asked broker", "controller", "owner"] as const).flatMap((victim) => STEPS.map((step) => [victim, step] as const));

test.each(DEATHS)("if the %s dies at the step %p, no record is lost or repeated, and the command can be repeated", (victim, step) => {
  const { east, west } = start(3);
  const controller = west.image.controllerNodeId;
  const [asked = 0, owner = 0] = [1, 2, 3].filter((nodeId) => nodeId !== controller);
  west.reassign(controller, "t", 0, owner);
  west.runUntil("it has moved", () => west.listOwners("t")[0] === owner);
  const acknowledged = ["first"];
  let isRunning = true;
  const producing = begin(west, async (client) => {
    const { clock } = client.options;
    const producer = await client.retrying(() => openProducer(client, null));
    while (isRunning) {
      const value = `v${acknowledged.length}`;
      while ((await sendRecord(client, producer, PLACE, value).catch(() => undefined)) === undefined) await clock.sleep(200);
      acknowledged.push(value);
      await clock.sleep(200);
    }
  });
  west.run(2_000);
  const promoting = begin(west, async (client) => {
    const connection = await client.broker(asked);
    client.any = async () => connection;
    return askLinks(client, toQuestion(false));
  });
  if (step === "checks") west.run(1_000);
  else west.runUntil(`it is ${step}`, () => getState(west) === step);
  expect(promoting).toEqual([]);
  west.kill({ "asked broker": asked, controller, owner }[victim]);

  const count = acknowledged.length;
  west.runUntil("the command has ended", () => promoting.length > 0);
  west.runUntil("the producer goes on", () => acknowledged.length > count + 2 && getState(west) !== "promoting", 30_000);
  // A batch whose answer was lost with its broker counts as a direct write.
  west.run(TWO_POLLS_MS);
  expect(promote(west)).toBeOneOf(["done", "unchanged"]);
  west.run(1_000);
  isRunning = false;
  west.runUntil("the producer has ended", () => producing.length > 0);
  expect(west.fetch("t")[0]).toEqual(acknowledged);
  const { endOffsets } = LINKED_TOPICS.get(west.image, west.image.getTopic("t")!.topicId)!;
  expect(east.fetch("t")[0]).toEqual(acknowledged.slice(0, endOffsets![0]));
  expect(endOffsets![0]).toBeWithin(2, acknowledged.length);
  expect(west.history.findings).toEqual([]);
});
