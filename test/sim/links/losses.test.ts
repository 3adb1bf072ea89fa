// Slow: `npm test` leaves this file to CI.
/** What a copy and its failover show when log compaction, retention or a lost WAL has removed something. */
import { expect, test } from "bun:test";
import { deleteRecords } from "../../../src/client/admin/topic-changes.ts";
import { LINKED_TOPICS } from "../../../src/metadata/topics/copied-topics.ts";
import { SKIPPED_OFFSETS } from "../../../src/partition/offset-gap.ts";
import { abandonWal } from "../../../src/recovery/abandonment.ts";
import { SCRIPTED_SIZES } from "../scripted-world.ts";
import { endTransaction, joinTransaction, openProducer, type Producer, sendRecord } from "./link-clients.ts";
import { readLog } from "./link-reads.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const PLACE = { topic: "t", partition: 0 };
const SETTINGS = ["transaction.state.log.num.partitions=1", "log.cleaner.backoff.ms=1000"];
const UPLOAD_MS = 3_000;
const FAILOVER = { verb: "failover", name: "east", topics: ["*"], acceptsLoss: true } as const;

function start({ configs = {}, uploadIntervalMs = UPLOAD_MS, brokers = 1 } = {}): TwoRegions {
  const regions = new TwoRegions({ brokers, sizes: { ...SCRIPTED_SIZES, uploadIntervalMs, settings: SETTINGS } });
  const { east, west } = regions;
  east.createTopic(1, "t", 1, configs);
  west.linkFrom(east);
  west.awaitState(east, "t", "following");
  return regions;
}

const open = (region: Region, id: string | null = "id"): Producer =>
  region.withClient((client) => client.retrying(() => openProducer(client, id)));

/** Without an outcome the transaction stays open. */
function transact(region: Region, producer: Producer, value: string, outcome?: "commit" | "abort"): void {
  region.withClient(async (client) => {
    await client.retrying(() => joinTransaction(client, producer, PLACE));
    await sendRecord(client, producer, PLACE, value);
  });
  if (outcome !== undefined) end(region, producer, outcome);
}

function end(region: Region, producer: Producer, outcome: "commit" | "abort"): void {
  region.withClient((client) => endTransaction(client, producer, outcome === "commit"));
  region.run(200);
}

function readCommitted(region: Region): string[] {
  const { batches } = region.withClient((client) => client.retrying(() => readLog(client, PLACE, 0, true)));
  return batches.flatMap(({ records, isAborted }) => (isAborted ? [] : records.map(({ value }) => value)));
}

function loseWal(region: Region, nodeId: number): void {
  const { walId } = region.image.getBroker(nodeId)!;
  region.kill(nodeId);
  region.brokers.loseVolume(region.getNode(nodeId));
  region.run(3_000);
  const command = region.runCommand(region.name, (config, world) => abandonWal(config, world, { walId, accept: () => true }));
  region.runUntil("the WAL is abandoned", () => command.result !== undefined);
  expect(command.result).toBe("done");
  region.run(1_000);
}

const getView = ({ image }: Region) => image.getPartition(image.getTopic("t")!.topicId, 0)!;
const getEntry = ({ image }: Region) => LINKED_TOPICS.get(image, image.getTopic("t")!.topicId);

/** The copy has the first record of an open transaction, and is cut off. */
function startCompacted() {
  const regions = start({ configs: { "cleanup.policy": "compact", "max.compaction.lag.ms": "5000" } });
  const producer = open(regions.east);
  transact(regions.east, producer, "first");
  regions.west.run(1_000);
  regions.cut();
  return { regions, producer };
}

const listMarkers = (region: Region): number[] =>
  region.withClient((client) => readLog(client, PLACE)).batches.flatMap(({ marker, baseOffset }) => (marker ? [baseOffset] : []));

test.each([
  ["commit", "abort"],
  ["abort", "commit"],
] as const)("after a removed %s marker and a later %s the copy reads as the source does, also after a crash", (first, second) => {
  const { regions, producer } = startCompacted();
  const { east, west } = regions;
  end(east, producer, first);
  transact(east, producer, "second", second);
  for (let round = 0; listMarkers(east).includes(1); round++, east.run(15_000)) transact(east, open(east, "other"), `${round}`, "commit");
  const wanted = readCommitted(east);
  expect(wanted).not.toBeEmpty();
  regions.join();
  west.runUntil("the copy has the source's end", () => getView(west).committedEndOffset >= getView(east).committedEndOffset);
  expect(readCommitted(west)).toEqual(wanted);
  regions.cut();
  west.kill(1);
  west.start(1);
  west.runUntil("it serves", () => west.brokers.isWhole);
  expect([readCommitted(west), listMarkers(west)[0]]).toEqual([wanted, 1]);
  expect(west.history.findings).toEqual([]);
});

test("records whose abort marker the source has deleted never read as committed", () => {
  const regions = start();
  const { east, west } = regions;
  const producer = open(east);
  transact(east, producer, "aborted");
  west.run(1_000);
  regions.cut();
  end(east, producer, "abort");
  transact(east, producer, "committed", "commit");
  east.withClient((client) => deleteRecords(client, "t", 0, 2n));
  regions.join();
  const seen = new Set<string>();
  for (let step = 0; step < 60; step++, west.run(250)) for (const value of readCommitted(west)) seen.add(value);
  expect([[...seen], west.readStatus(east).topics[0]?.skippedOffsets]).toEqual([["committed"], 1]);
});

test("the upload of a failover's gap aborts no transaction", () => {
  const { east, west } = start();
  const producer = open(west);
  east.produce("t", "copied");
  west.run(1_000);
  west.command(FAILOVER);
  transact(west, producer, "early");
  expect(getView(west).committedEndOffset).toBeLessThan(SKIPPED_OFFSETS);
  west.run(2 * UPLOAD_MS);
  expect(getView(west).committedEndOffset).toBeGreaterThan(SKIPPED_OFFSETS);
  end(west, producer, "commit");
  expect(readCommitted(west)).toEqual(["copied", "early"]);
});

/** Two brokers, and no uploads. Broker 1 coordinates transactions, and broker 2 has the copy. */
function startWithoutUploads(configs = {}) {
  const regions = start({ configs, brokers: 2, uploadIntervalMs: SCRIPTED_SIZES.uploadIntervalMs });
  const { west } = regions;
  const producer = open(west);
  for (const [topic, nodeId] of Object.entries({ __transaction_state: 1, t: 2 })) expect(west.reassign(1, topic, 0, nodeId)).toBe(0);
  west.run(3_000);
  return { regions, producer };
}

test("a WAL that is lost after a failover still aborts the transactions that had records in it", () => {
  const { regions, producer } = startWithoutUploads();
  const { west } = regions;
  west.command(FAILOVER);
  transact(west, producer, "lost");
  loseWal(west, 2);
  // The coordinator learns of the loss at its next poll of the metadata log. An earlier commit counts as one before the abandonment.
  west.run(5_000);
  expect(() => end(west, producer, "commit")).toThrow("EndTxn");
  // The failover's gap was lost too, and the lost record lay behind it.
  expect(getView(west).committedEndOffset).toBe(2 * SKIPPED_OFFSETS);
});

test("after a lost WAL the lag covers what it held, and the records are fetched again at their offsets", () => {
  // The time of following is renewed after a quarter of `delete.retention.ms`.
  const { regions } = startWithoutUploads({ "cleanup.policy": "compact", "delete.retention.ms": "20000" });
  const { east, west } = regions;
  const writer = open(east, null);
  east.withClient((client) => sendRecord(client, writer, PLACE, "only in the WAL"));
  const writtenMs = west.scheduler.nowMs;
  west.run(90_000);
  const { followingAtMs } = getEntry(west)!;
  west.runUntil("the time of following is renewed", () => getEntry(west)!.followingAtMs !== followingAtMs);
  expect(west.fetch("t")).toEqual([["only in the WAL"]]);
  regions.cut();
  loseWal(west, 2);
  expect([west.fetch("t"), getView(west).committedEndOffset]).toEqual([[[]], 0]);
  const lostSeconds = (west.scheduler.nowMs - writtenMs) / 1000;
  expect(west.readStatus(east).lagSeconds ?? Number.POSITIVE_INFINITY).toBeGreaterThan(lostSeconds);
  expect(west.command({ ...FAILOVER, acceptsLoss: false }).topics[0]?.lossSeconds ?? Number.POSITIVE_INFINITY).toBeGreaterThan(lostSeconds);
  regions.join();
  east.withClient((client) => sendRecord(client, writer, PLACE, "later"));
  west.awaitState(east, "t", "following");
  const [here, there] = [west, east].map((region) => region.withClient((client) => readLog(client, PLACE)));
  expect([here, here!.endOffset]).toEqual([there, 2]);
  expect(west.history.findings).toEqual([]);
});

test("a WAL that is lost while a resync holds an ordinary topic leaves a gap", () => {
  const regions = new TwoRegions({ brokers: 2 });
  const { east, west } = regions;
  for (const region of [east, west]) region.createTopic(1, "t", 1);
  west.produce("t", "lost");
  west.linkFrom(east);
  const owner = west.listOwners("t")[0]!;
  west.startLinkCommand({ verb: "resync", name: "east", topics: ["*"] });
  west.runUntil("the topic is stopped", () => getEntry(west)?.resync !== undefined);
  regions.cut();
  loseWal(west, owner);
  expect(getView(west).committedEndOffset).toBe(SKIPPED_OFFSETS);
});

test.each(["before", "after"])("a WAL with the whole copy is lost %s a failover, and no offset is used again", (when) => {
  const regions = new TwoRegions({ brokers: 2 });
  const { east, west } = regions;
  east.createTopic(1, "t", 1);
  loseWal(east, east.listOwners("t")[0]!);
  const write = (region: Region) =>
    region.withClient((client) => client.retrying(async () => sendRecord(client, await openProducer(client, null), PLACE, "v")));
  const offsets = [write(east)];
  west.linkFrom(east);
  west.awaitState(east, "t", "following");
  west.run(6_000);
  regions.cut();
  if (when === "before") loseWal(west, west.listOwners("t")[0]!);
  west.command(FAILOVER);
  offsets.push(write(west));
  if (when === "after") {
    loseWal(west, west.listOwners("t")[0]!);
    offsets.push(write(west));
  }
  expect(offsets[0]).toBe(SKIPPED_OFFSETS);
  expect(offsets.filter((offset, index) => offset <= (offsets[index - 1] ?? -1))).toEqual([]);
});

test("neither a fork nor a resync ends a copy with offsets that have no batch", () => {
  const regions = new TwoRegions({ brokers: 2 });
  const { east, west } = regions;
  east.createTopic(1, "t", 1);
  loseWal(east, east.listOwners("t")[0]!);
  const producer = open(east);
  transact(east, producer, "aborted later");
  west.linkFrom(east);
  west.awaitState(east, "t", "following");
  west.createTopic(1, "cut", -1, { "weir.fork.source": "t", "weir.fork.at": `${SKIPPED_OFFSETS}` });
  west.command(FAILOVER);
  end(east, producer, "abort");
  const { commonEnds } = west.command({ verb: "resync", name: "east", topics: ["*"] }).topics[0]!;
  const cut = west.image.getPartition(west.image.getTopic("cut")!.topicId, 0);
  expect([cut?.committedEndOffset, commonEnds]).toEqual([0, [0]]);
});
