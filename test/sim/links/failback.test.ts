/** A failover and the way back, with real copies. */

import { expect, spyOn, test } from "bun:test";
import { alterShareStarts, readShareStarts } from "../../../src/client/admin/groups/share-offsets.ts";
import { deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import { askOverKafka } from "../../../src/client/registry/over-kafka.ts";
import { ControllerLinkEditor } from "../../../src/controller/links/controller-link-editor.ts";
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

function openTransaction(region: Region) {
  return region.withClient(async (client) => {
    const opened = await client.retrying(() => openProducer(client, "id"));
    await joinTransaction(client, opened, PLACE);
    await sendRecord(client, opened, PLACE, "in doubt");
    return opened;
  });
}

test("a transaction that the failover has aborted is aborted after the resync, although the former source has committed it", () => {
  const regions = start();
  const { east, west } = regions;
  const producer = openTransaction(east);
  failOver(regions, () => east.withClient((client) => endTransaction(client, producer, true)));
  expect(resync(east, west).commonEnds).toEqual([1]);
  expect([readCommitted(west), readCommitted(east)]).toEqual([["first"], ["first"]]);
  expect(readCommitted(east, "__t.before-resync")).toEqual(["first", "in doubt"]);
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

test("a resync gives a share group the source's start offset, also a lower one", () => {
  const regions = start();
  const { east, west } = regions;
  const setStart = (region: Region, offset: bigint) =>
    region.withClient((client) => client.retrying(() => alterShareStarts(client, "queue", [{ ...PLACE, offset }], "reset")));
  const readStart = (region: Region) => region.withClient((client) => client.retrying(() => readShareStarts(client, "queue")))[0]?.start;
  failOver(regions, () => {
    east.produce("t", "stranded");
    setStart(east, 2n);
  });
  setStart(west, 1n);
  resync(east, west);
  east.run(10_000);
  expect([east.readStatus(west).groups.map(({ state }) => state), readStart(east)]).toEqual([["copying"], 1n]);
});

/** The answer's JSON. */
function askRegistry(region: Region, method: string, target: string, type?: string) {
  const body = type === undefined ? new Uint8Array() : Buffer.from(JSON.stringify({ schema: `"${type}"` }));
  return JSON.parse(Buffer.from(region.withClient((client) => askOverKafka(client)({ method, target, body })).body).toString());
}

const register = (region: Region, type: string) => askRegistry(region, "POST", `/subjects/${type}/versions`, type);

function failOverSchemas(): TwoRegions {
  const regions = start();
  const { east, west } = regions;
  expect(register(east, "int")).toMatchObject({ id: 1 });
  west.awaitState(east, "_schemas", "following");
  failOver(regions, () => expect(register(east, "float")).toMatchObject({ id: 2 }));
  expect(register(west, "long")).toMatchObject({ id: 10_002 });
  return regions;
}

test("the registry goes to the second region and back, and no id gets a second schema", () => {
  const { east, west } = failOverSchemas();
  expect(resync(east, west)).toMatchObject({ topic: "_schemas", commonEnds: [1] });
  expect(askRegistry(east, "GET", "/schemas/ids/10002")).toMatchObject({ schema: '"long"' });
  expect([askRegistry(east, "GET", "/subjects"), register(east, "string").error_code]).toEqual([["int", "long"], 42205]);
  east.command({ verb: "promote", name: "west", topics: ["*"], isDryRun: false, isForced: true });
  expect(register(east, "string")).toMatchObject({ id: 10_003 });
  resync(west, east);
  expect(askRegistry(west, "GET", "/schemas/ids/10003")).toMatchObject({ schema: '"string"' });
  expect(east.history.findings).toEqual([]);
});

test("the registry takes schemas again after a resync that has failed in its last step", () => {
  const { east, west } = failOverSchemas();
  const { editLinks } = ControllerLinkEditor.prototype;
  using _refusing = spyOn(ControllerLinkEditor.prototype, "editLinks").mockImplementation(function (
    this: ControllerLinkEditor,
    edit,
    deadlineMs,
  ) {
    return editLinks.call(this, edit.op === "finish-resync" ? { ...edit, endOffsets: [-1] } : edit, deadlineMs);
  });
  expect(east.command({ verb: "resync", name: west.name, topics: ["_schemas"] }).topics).toMatchObject([{ outcome: "refused" }]);
  expect(register(east, "string")).toMatchObject({ id: 3 });
});

test("a resync inside a transaction that the source has committed does not abort it", () => {
  const regions = start();
  const { east, west } = regions;
  const producer = openTransaction(east);
  failOver(regions, () => east.withClient((client) => endTransaction(client, producer, true)));
  expect([readCommitted(west), resync(west, east).commonEnds]).toEqual([["first"], [2]]);
  expect(readCommitted(west)).toEqual(["first", "in doubt"]);
});

test("a topic that the source has created again stops alone, and a resync copies the new one", () => {
  const { east, west } = start();
  east.command({ verb: "delete", name: "west", deletesTopics: false });
  east.createTopic(1, "other", 1);
  west.awaitState(east, "other", "following");
  east.withClient((client) => deleteTopic(client, "t"));
  east.createTopic(1, "t", 1);
  for (const topic of ["t", "t", "other"]) east.produce(topic, "new");
  west.awaitState(east, "t", "stopped");
  east.produce("other", "later");
  west.run(1_000);
  expect([readCommitted(west), readCommitted(west, "other")]).toEqual([["first"], ["new", "later"]]);
  west.command({ verb: "resync", name: "east", topics: ["t"] });
  west.awaitState(east, "t", "following");
  expect([readCommitted(west), readCommitted(west, "__t.before-resync")]).toEqual([["new", "new"], ["first"]]);
});

test("a copy of a fork that was cut inside a committed transaction shows its records", () => {
  const { east, west } = new TwoRegions();
  east.createTopic(1, "t", 1);
  const producer = openTransaction(east);
  east.withClient((client) => endTransaction(client, producer, true));
  east.run(1_000);
  east.createTopic(1, "cut", -1, { "weir.fork.source": "t", "weir.fork.at": "1" });
  expect(readCommitted(east, "cut")).toEqual(["in doubt"]);
  west.linkFrom(east);
  west.awaitState(east, "cut", "following");
  west.run(3_000);
  expect(readCommitted(west, "cut")).toEqual(["in doubt"]);
});
