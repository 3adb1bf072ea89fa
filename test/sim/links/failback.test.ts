/** A failover and the way back, with real copies. */
import { expect, test } from "bun:test";
import { endTransaction, joinTransaction, openProducer, sendRecord } from "./link-clients.ts";
import { readLog } from "./link-reads.ts";
import { type Region, TwoRegions } from "./two-regions.ts";

const PLACE = { topic: "t", partition: 0 };

function readCommitted(region: Region, topic = "t"): string[] {
  const { batches } = region.withClient((client) => client.retrying(() => readLog(client, { topic, partition: 0 }, 0, true)));
  return batches.flatMap(({ records, isAborted }) => (isAborted ? [] : records.map(({ value }) => value)));
}

function start(): TwoRegions {
  const regions = new TwoRegions();
  const { east, west } = regions;
  east.createTopic(1, "t", 1);
  east.produce("t", "first");
  west.linkFrom(east);
  east.linkFrom(west);
  west.awaitState(east, "t", "following");
  return regions;
}

function failOver(regions: TwoRegions, meanwhile: () => void): void {
  regions.west.run(2_000);
  regions.cut();
  meanwhile();
  regions.west.command({ verb: "failover", name: "east", topics: ["*"], acceptsLoss: true });
  regions.join();
}

function resync(copy: Region, source: Region) {
  const [result] = copy.command({ verb: "resync", name: source.name, topics: ["*"] }).topics;
  expect(result).toMatchObject({ outcome: "done" });
  copy.awaitState(source, "t", "following");
  return result!;
}

test("a transaction that the failover has aborted is aborted after the resync, although the former source has committed it", () => {
  const regions = start();
  const { east, west } = regions;
  const producer = east.withClient(async (client) => {
    const opened = await client.retrying(() => openProducer(client, "id"));
    await joinTransaction(client, opened, PLACE);
    await sendRecord(client, opened, PLACE, "in doubt");
    return opened;
  });
  failOver(regions, () => east.withClient((client) => endTransaction(client, producer, true)));
  expect(resync(east, west).commonEnds).toEqual([1]);
  expect([readCommitted(west), readCommitted(east)]).toEqual([["first"], ["first"]]);
  expect(readCommitted(east, "t.before-resync")).toEqual(["first", "in doubt"]);
});

test("the way to the second region and back works twice in a row", () => {
  const regions = start();
  const { east, west } = regions;
  const values = ["first"];
  for (const round of [1, 2]) {
    failOver(regions, () => east.produce("t", `stranded ${round}`));
    west.produce("t", `west ${round}`);
    expect(readCommitted(east, resync(east, west).keptAs)).toEqual([...values, `stranded ${round}`]);
    const { topics } = east.command({ verb: "promote", name: "west", topics: ["*"], isDryRun: false, isForced: true });
    expect(topics).toMatchObject([{ outcome: "done" }]);
    east.produce("t", `east ${round}`);
    expect(resync(west, east).commonEnds![0]).toBeGreaterThan(round * 2 ** 32);
    values.push(`west ${round}`, `east ${round}`);
    expect([readCommitted(east), readCommitted(west)]).toEqual([values, values]);
  }
  expect(east.history.findings).toEqual([]);
});
