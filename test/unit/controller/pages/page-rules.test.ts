/** The controller's rules for pages and settled counts, by their names in src/metadata/pages/README.md. */
import { beforeEach, describe, expect, test } from "bun:test";
import type { ChangeOutcome } from "../../../../src/controller/changes.ts";
import { isOrphan } from "../../../../src/controller/gc/orphan-sweep.ts";
import { migrate, signOff } from "../../../../src/controller/registration.ts";
import { parcelKey } from "../../../../src/metadata/log/keys.ts";
import { endedEpochNote } from "../../../../src/metadata/maps/ended-epochs.ts";
import { isSettled, listUnsweptEpochs, SETTLED_COUNTS } from "../../../../src/metadata/maps/settled-counts.ts";
import { type PageMember, toReplacedMember } from "../../../../src/metadata/pages/page-members.ts";
import { listLoweringRecords } from "../../support/lower-format.ts";
import { JudgedCluster } from "./judged-cluster.ts";

const DONE: ChangeOutcome = { kind: "done" };
let cluster: JudgedCluster;
/** Offsets 0 to 8, in four settled objects. */
let topic: string;

beforeEach(() => {
  cluster = new JudgedCluster();
  topic = cluster.create()!;
  for (let count = 0; count < 4; count++) cluster.commit(cluster.makeKey(), [topic]);
  cluster.settle();
});

const fork = (endOffset: number): string => cluster.create({ sourceTopicId: topic, endOffsets: [endOffset] })!;
const bordersOf = (topicId: string): string =>
  cluster
    .getRanges(topicId)
    .map(({ baseOffset, endOffset }) => `${baseOffset}-${endOffset}`)
    .join(" ");
const codeOf = (outcome: ChangeOutcome): string => (outcome.kind === "refused" ? outcome.code : outcome.kind);
const listGarbage = (): PageMember[] => Array.from(cluster.image.garbage.values(), toReplacedMember);
const getCounts = (epoch: number) => Object.fromEntries(SETTLED_COUNTS.get(cluster.image, epoch) ?? [["none", 0]]);
const forget = (epoch: number, ...walParts: string[]) => cluster.ask({ kind: "forget-epochs", swept: [{ epoch, walParts }] });

function pageOut(members: readonly PageMember[] = cluster.getRanges(topic)) {
  const key = cluster.makeKey();
  expect(cluster.pageOut(key, topic, members)).toEqual(DONE);
  return { key, members };
}

/** The members stay where they are, and the page is garbage like any other object. */
function expectRefused(topicId: string | undefined, members: readonly PageMember[], why: string): void {
  const key = cluster.makeKey();
  const before = members.map(({ object }) => cluster.image.getObject(object.key));
  expect(cluster.pageOut(key, topicId, members)).toEqual({ kind: "refused", code: "page-refused", message: expect.stringContaining(why) });
  expect(members.map(({ object }) => cluster.image.getObject(object.key))).toEqual(before);
  expect(cluster.image.garbage.get(key)!.object.page).toBeUndefined();
}

describe("paging out", () => {
  test("takes the members out of the image, and paging in brings the same entries back, also through snapshots", () => {
    const inner = pageOut(cluster.getRanges(topic).slice(1, 3));
    cluster.settle();
    const outer = pageOut();
    cluster.reload();
    expect([bordersOf(topic), cluster.image.parts.objects.size]).toEqual(["0-8", 1]);
    expect(cluster.image.getObject(outer.key)!.object.page).toMatchObject({ depth: 2, objectCount: 5, storedBytes: 4_100 });
    for (const { key, members } of [outer, inner]) expect(cluster.pageIn(key, topic, members)).toEqual(DONE);
    cluster.reload();
    expect(cluster.getRanges(topic)).toEqual([outer.members[0]!, ...inner.members, outer.members[2]!]);
    expect([...cluster.image.garbage.keys()].sort()).toEqual([inner.key, outer.key]);
  });

  test("needs the entries that the image has now (rule P1)", () => {
    const members = cluster.getRanges(topic);
    cluster.replace(cluster.makeKey(), topic, members.slice(1, 2));
    cluster.settle();
    expectRefused(topic, members, "no longer has");
    cluster.trim(topic, 2);
    expectRefused(topic, members.slice(0, 1), "no longer has");
  });

  test("takes no replaced object that was deleted, is listed twice or has references (rule P1)", () => {
    cluster.replace(cluster.makeKey(), topic, cluster.getRanges(topic).slice(0, 3));
    const members = listGarbage();
    cluster.ask({ kind: "remove-objects", objectKeys: [members[0]!.object.key] });
    const live = toReplacedMember(cluster.getRanges(topic)[1]!);
    for (const listed of [members, [members[1]!, members[1]!], [members[1]!, live]]) expectRefused(undefined, listed, "no longer has");
    expect(cluster.pageOut(cluster.makeKey(), undefined, members.slice(1))).toEqual(DONE);
    cluster.reload();
  });

  test("takes no object that another log, a checkpoint or a fork with other ranges refers to (rule P2)", () => {
    const other = cluster.create()!;
    cluster.commit(cluster.makeKey(), [topic, other]);
    cluster.commit(cluster.makeKey(), [topic], true);
    cluster.settle();
    const ranges = cluster.getRanges(topic);
    expectRefused(topic, ranges.slice(3, 5), "other references");
    expectRefused(topic, ranges.slice(5), "other references");
    fork(3);
    expectRefused(topic, ranges.slice(0, 2), "other references");
  });

  test("gives the page to all forks with the same ranges, hidden ones too (rule P2)", () => {
    const forks = [fork(8), fork(8)];
    cluster.ask({ kind: "delete-topic", topicId: forks[1]!, hiddenAtMs: 1 });
    const { key } = pageOut();
    expect({ borders: forks.map(bordersOf), references: cluster.image.getObject(key)!.references }).toEqual({
      borders: ["0-8", "0-8"],
      references: 3,
    });
  });

  test("waits until the compaction of these offsets can no longer be undone (rule P4)", () => {
    cluster.replace(cluster.makeKey(), topic, cluster.getRanges(topic).slice(0, 2), true);
    cluster.settle();
    expectRefused(topic, cluster.getRanges(topic).slice(0, 2), "undone");
    cluster.ask({ kind: "release-uncleaned", releases: [{ topicId: topic, partition: 0, lastSlot: cluster.image.slot }] });
    pageOut();
  });

  test("takes no object at or above the settled count, until its epoch has none (rule P5)", () => {
    const epoch = cluster.image.getBroker(1)!.brokerEpoch;
    cluster.commit(cluster.makeKey(), [topic]);
    cluster.replace(cluster.makeKey(), topic, cluster.getRanges(topic).slice(4));
    expectRefused(undefined, listGarbage(), "settled count");
    expectRefused(topic, cluster.getRanges(topic), "settled count");
    cluster.register(1);
    expectRefused(topic, cluster.getRanges(topic), "settled count");
    forget(epoch, "wal-1");
    pageOut();
  });
});

describe("paging in", () => {
  test("needs a page of the image and its own list, and happens once (rule I1)", () => {
    const all = cluster.getRanges(topic);
    const { key, members } = pageOut(all.slice(0, 2));
    const refusedKey = cluster.makeKey();
    cluster.pageOut(refusedKey, topic, members);
    expect(codeOf(cluster.pageIn(refusedKey, undefined, members))).toBe("page-unknown");
    expect(codeOf(cluster.pageIn(key, topic, members.slice(0, 1)))).toBe("page-refused");
    expect([cluster.pageIn(key, topic, members), cluster.pageIn(key, undefined, members)].map(codeOf)).toEqual(["done", "page-unknown"]);
    expect(cluster.getRanges(topic)).toEqual(all);
  });

  test("replaces the range of every fork, hidden ones too, and is refused to the collector (rule I2)", () => {
    const { key, members } = pageOut();
    const forks = [fork(8), fork(8)];
    cluster.ask({ kind: "delete-topic", topicId: forks[1]!, hiddenAtMs: 1 });
    expect(codeOf(cluster.pageIn(key, undefined, members))).toBe("page-refused");
    expect(cluster.pageIn(key, topic, members)).toEqual(DONE);
    for (const topicId of forks) expect(cluster.getRanges(topicId)).toEqual(members);
  });

  test("gives a fork the members up to its cut (rule I3)", () => {
    const { key, members } = pageOut();
    const cut = fork(3);
    cluster.commit(cluster.makeKey(), [cut]);
    cluster.pageIn(key, cut, members);
    expect({ source: bordersOf(topic), fork: bordersOf(cut) }).toEqual({ source: "0-2 2-4 4-6 6-8", fork: "0-2 2-3 3-5" });
  });

  test("leaves no hole behind a range that is still in the log", () => {
    cluster.replace(cluster.makeKey(), topic, cluster.getRanges(topic), true);
    cluster.commit(cluster.makeKey(), [topic], true);
    cluster.trim(topic, 5);
    const sourceTopicId = topic;
    topic = cluster.create({ sourceTopicId, endOffsets: [10], isUncleaned: true })!;
    cluster.ask({ kind: "delete-topic", topicId: sourceTopicId });
    const { key, members } = pageOut(cluster.getRanges(topic).slice(1, 4));
    cluster.pageIn(key, topic, members);
    expect(bordersOf(topic)).toBe("0-2 2-4 4-6 6-8 8-10");
  });

  test("drops the members below the log start that a checkpoint covers", () => {
    const { key, members } = pageOut();
    cluster.commit(cluster.makeKey(), [topic], true);
    cluster.trim(topic, 5);
    cluster.pageIn(key, topic, members);
    expect([bordersOf(topic), cluster.image.garbage.size]).toEqual(["4-6 6-8 8-10", 3]);
  });
});

test("a page is neither replaced nor removed from the image", () => {
  const { key } = pageOut();
  expect(cluster.replace(cluster.makeKey(), topic, cluster.getRanges(topic))).toEqual({ kind: "ranges", accepted: [false] });
  cluster.ask({ kind: "delete-topic", topicId: topic });
  cluster.ask({ kind: "remove-objects", objectKeys: [key] });
  expect(cluster.image.garbage.get(key)!.object.page).toBeDefined();
});

describe("settled counts", () => {
  test("a key below the count enters the image in no way", () => {
    const { key } = pageOut(cluster.getRanges(topic).slice(0, 2)).members[0]!.object;
    const rest = cluster.getRanges(topic).slice(1);
    const outcomes = [
      cluster.commit(key, [topic]),
      cluster.replace(key, topic, rest),
      cluster.pageOut(key, topic, rest),
      cluster.ask({ kind: "write-off-object", objectKey: key, walId: "wal-1" }),
    ];
    expect(outcomes.map(codeOf)).toEqual(new Array(4).fill("object-settled"));
    expect(cluster.image.getObject(key)).toBeUndefined();
  });

  test("a count never falls, and stays while its writer runs", () => {
    const epoch = cluster.image.getBroker(1)!.brokerEpoch;
    cluster.ask({ kind: "settle", count: 2 });
    forget(epoch, "wal-1");
    expect(getCounts(epoch)).toEqual({ "wal-1": 5 });
  });

  test("members of an ended epoch are no orphans (rule D2)", () => {
    const { members } = pageOut();
    const lost = cluster.makeKey();
    expect(isOrphan(lost, cluster.image)).toBe(false);
    cluster.register(1);
    expect([members[3]!.object.key, lost].map((key) => isOrphan(key, cluster.image))).toEqual([false, true]);
  });

  test("an epoch without a count has no orphans but its parcels, also under the note for every epoch (rule D3)", () => {
    const epoch = cluster.image.getBroker(1)!.brokerEpoch;
    const { members } = pageOut();
    cluster.register(1);
    forget(epoch, "wal-1");
    cluster.decide((evaluation) => evaluation.add(endedEpochNote(undefined)));
    expect([members[0]!.object.key, parcelKey(epoch, 1)].map((key) => isOrphan(key, cluster.image))).toEqual([false, true]);
  });

  test("brokers that register in one slot count, end and are swept independently", () => {
    const epoch = cluster.register(2, 3);
    const [slow, ended] = [cluster.makeKey(3), cluster.makeKey(2)];
    cluster.settle(2);
    const lost = cluster.makeKey(2);
    cluster.register(2);
    expect([slow, ended, lost].map((key) => isOrphan(key, cluster.image))).toEqual([false, false, true]);
    forget(epoch, "wal-2");
    expect([slow, lost].map((key) => [isSettled(cluster.image, key), isOrphan(key, cluster.image)])).toEqual([
      [false, false],
      [true, false],
    ]);
    cluster.register(3);
    // A second sweeper began before that end.
    forget(epoch, "wal-2");
    expect([isOrphan(slow, cluster.image), listUnsweptEpochs(cluster.image)]).toEqual([true, [epoch]]);
    forget(epoch, "wal-3");
    expect(SETTLED_COUNTS.get(cluster.image, epoch)).toBeUndefined();
  });

  test("the migration gives a count to running and unswept epochs only", () => {
    cluster = new JudgedCluster();
    const unswept = cluster.image.slot;
    const lost = cluster.makeKey();
    const running = cluster.register(1);
    const stopped = cluster.register(2);
    cluster.decide((evaluation) => signOff(evaluation, { kind: "sign-off", nodeId: 2, brokerEpoch: stopped, isWalEmpty: true }));
    const signedOff = cluster.image.slot;
    cluster.settle();
    cluster.decide((evaluation) => {
      for (const record of listLoweringRecords(cluster.image)) evaluation.add(record);
    });
    expect(getCounts(running)).toEqual({ none: 0 });
    cluster.decide(migrate);
    expect([unswept, running, stopped, signedOff].map(getCounts)).toEqual([{}, { "wal-1": 0 }, {}, { none: 0 }]);
    expect([isOrphan(lost, cluster.image), isSettled(cluster.image, lost)]).toEqual([true, false]);
  });
});
