/**
 * Random histories against the controller's real rules. Two brokers upload, merge, compact, fork, hide, trim and page, and crash in between.
 * Collectors and sweeps overlap and act on old images. After each step every record must be readable. At the end the bucket must be empty.
 */
import { expect, test } from "bun:test";
import { assert } from "../../../../src/base/assert.ts";
import { isOrphan } from "../../../../src/controller/gc/orphan-sweep.ts";
import type { TopicState } from "../../../../src/metadata/entities.ts";
import { writerEpochOf } from "../../../../src/metadata/log/keys.ts";
import { listUnsweptEpochs, listUnsweptWriters } from "../../../../src/metadata/maps/settled-counts.ts";
import { type PageMember, toReplacedMember } from "../../../../src/metadata/pages/page-members.ts";
import type { RangeEntry } from "../../../../src/metadata/range-run.ts";
import { undoSteps } from "../../../../src/metadata/uncleaned.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { countOf, JudgedCluster } from "./judged-cluster.ts";

const SEEDS = Number(process.env.WEIR_PAGE_MODEL_SEEDS ?? 24);
const STEPS = 600;
const NODE_IDS = [1, 2];

/** Others act at each `yield`. */
type Job = Generator<undefined, void>;
type Stored = { readonly records: Set<string> } | { readonly members: readonly PageMember[] };

class History {
  readonly cluster = new JudgedCluster(NODE_IDS);
  readonly bucket = new Map<string, Stored>();
  /** What has happened, so that the test can tell that the histories are no idle ones. */
  readonly reached = new Set<string>();
  readonly #random: SeededRandom;
  /** By topic: the record at each offset. */
  readonly #records = new Map<string, string[]>();
  readonly #unsettled = new Map(NODE_IDS.map((nodeId) => [nodeId, new Set<string>()]));
  /** `nodeId` undefined: it outlives its broker, as a slow deletion does. */
  #jobs: { readonly job: Job; readonly nodeId: number | undefined; readonly speed: number }[] = [];

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    for (const nodeId of NODE_IDS) this.#records.set(this.cluster.create(undefined, nodeId)!, []);
  }

  step(): void {
    const random = this.#random;
    if (this.#jobs.length > 0 && random.chance(70)) {
      const running = random.pick(this.#jobs);
      if (random.chance(running.speed) && running.job.next().done) this.#jobs.splice(this.#jobs.indexOf(running), 1);
      return;
    }
    const topic = random.pick([...this.cluster.image.topicsAndHidden()]);
    const nodeId = topic.partitions[0]!.ownerNodeId;
    const begin = (job: Job, owner?: number): unknown => this.#jobs.push({ job, nodeId: owner, speed: random.pick([10, 100, 100]) });
    const actions: readonly (readonly [weight: number, act: () => unknown])[] = [
      [20, () => begin(this.#upload(topic.topicId, nodeId), nodeId)],
      [5, () => begin(this.#merge(topic.topicId, nodeId), nodeId)],
      [16, () => begin(this.#pageOut(topic.topicId, this.#pickRun(topic.topicId), nodeId), nodeId)],
      [2, () => begin(this.#pageOut(undefined, Array.from(this.cluster.image.garbage.values().take(3), toReplacedMember), nodeId), nodeId)],
      [4, () => begin(this.#pageIn(topic.topicId))],
      [3, () => begin(this.#collect())],
      [3, () => begin(this.#sweep())],
      [10, () => this.#settle(nodeId)],
      [1, () => this.#crash(random.pick([[1], [2], NODE_IDS]))],
      [2, () => this.#release(topic.topicId)],
      [1, () => this.#trim(topic)],
      [2, () => this.#fork(topic, nodeId)],
      [2, () => this.#delete(topic)],
      [1, () => this.#shortenRetention(topic)],
      [1, () => this.cluster.reload()],
    ];
    random.pick(actions.flatMap(([weight, act]) => new Array<() => unknown>(weight).fill(act)))();
  }

  check(): void {
    const { image } = this.cluster;
    for (const { topicId, partitions } of image.topicsAndHidden()) {
      for (const { ranges, logStartOffset, committedEndOffset } of [partitions[0]!, undoSteps(partitions[0]!)]) {
        const wanted = this.#records.get(topicId)!;
        const end = this.#read(wanted, ranges, logStartOffset, Number.POSITIVE_INFINITY);
        assert(end === committedEndOffset && end === wanted.length, "a log has lost or gained records", topicId);
      }
    }
    const owned = new Set<string>();
    const own = ({ object: { key, page } }: Pick<RangeEntry, "object">): void => {
      assert(!owned.has(key), "an object has two owners", key);
      owned.add(key);
      if (page !== undefined) this.#getMembers(key).forEach(own);
    };
    for (const state of image.parts.objects.values()) own(state);
  }

  finish(): void {
    this.#crash(NODE_IDS);
    for (const { job } of this.#jobs) Array.from(job);
    this.check();
    const { cluster } = this;
    for (const { topicId } of [...cluster.image.topicsAndHidden()]) this.#remove(topicId);
    for (let round = 0; round < 100 && cluster.image.garbage.size + listUnsweptEpochs(cluster.image).length > 0; round++) {
      Array.from(this.#collect());
      Array.from(this.#sweep());
    }
  }

  /** Answers the next offset. */
  #read(wanted: readonly string[], ranges: Iterable<RangeEntry>, from: number, limit: number): number {
    let next = from;
    for (const { baseOffset, endOffset, object } of ranges) {
      const end = Math.min(endOffset, limit);
      if (end <= next) continue;
      assert(baseOffset <= next, "a log has a hole", object.key);
      const stored = this.bucket.get(object.key);
      assert(stored !== undefined, "a live object is deleted", object.key);
      if ("members" in stored) next = this.#read(wanted, stored.members, next, end);
      else for (; next < end; next++) assert(stored.records.has(wanted[next]!), "an object lacks a record", object.key);
    }
    return next;
  }

  #getMembers(key: string): readonly PageMember[] {
    const stored = this.bucket.get(key);
    assert(stored !== undefined && "members" in stored, "a page is deleted before it is paged in", key);
    return stored.members;
  }

  #pickRun(topicId: string): readonly RangeEntry[] {
    const ranges = this.cluster.getRanges(topicId);
    const at = this.#random.nextInt(ranges.length);
    return ranges.slice(at, at + 1 + this.#random.nextInt(3));
  }

  #isTopic(topicId: string): boolean {
    return this.cluster.image.getTopicById(topicId) !== undefined;
  }

  /** The caller commits the key in the step in which this ends. */
  *#write(stored: Stored, nodeId: number): Generator<undefined, string> {
    const key = this.cluster.makeKey(nodeId);
    this.#unsettled.get(nodeId)!.add(key);
    yield;
    this.bucket.set(key, stored);
    yield;
    this.#unsettled.get(nodeId)!.delete(key);
    return key;
  }

  *#upload(topicId: string, nodeId: number): Job {
    const { cluster } = this;
    const records = new Set<string>();
    const key = yield* this.#write({ records }, nodeId);
    const shares = (id: string): boolean => id === topicId || (cluster.getLog(id).ownerNodeId === nodeId && this.#random.chance(10));
    const topicIds = [...this.#records.keys()].filter((id) => this.#isTopic(id) && shares(id));
    const outcome = cluster.commit(key, topicIds, this.#random.chance(30), nodeId);
    assert(outcome.kind === "ranges" && outcome.accepted.every(Boolean), "an upload is refused", key);
    for (const id of topicIds) {
      const added = [`${key} ${id} first`, `${key} ${id} second`];
      this.#records.get(id)!.push(...added);
      for (const record of added) records.add(record);
    }
  }

  *#merge(topicId: string, nodeId: number): Job {
    const run = this.#isTopic(topicId) ? this.#pickRun(topicId) : [];
    if (run.length === 0) return;
    const records = new Set(this.#records.get(topicId)!.slice(run[0]!.baseOffset, run.at(-1)!.endOffset));
    this.cluster.replace(yield* this.#write({ records }, nodeId), topicId, run, this.#random.chance(20), nodeId);
  }

  *#pageOut(topicId: string | undefined, members: readonly PageMember[], nodeId: number): Job {
    if (members.length === 0) return;
    const key = yield* this.#write({ members }, nodeId);
    if (this.cluster.pageOut(key, topicId, members, nodeId).kind !== "done") return;
    const { references, object } = this.cluster.image.getObject(key)!;
    this.reached.add(["a page of garbage", "a page"][references] ?? "a shared page");
    if (object.page!.depth > 1) this.reached.add("a deep page");
  }

  /** Of any page in the bucket, also of a refused one. */
  *#pageIn(topicId: string): Job {
    const pages = [...this.bucket].flatMap(([key, stored]) => ("members" in stored ? [{ key, ...stored }] : []));
    if (pages.length === 0) return;
    const { key, members } = this.#random.pick(pages);
    yield;
    const references = this.cluster.image.getObject(key)?.references ?? 0;
    if (this.cluster.pageIn(key, topicId, members).kind === "done" && references > 1) this.reached.add("a shared page paged in");
  }

  *#collect(): Job {
    for (const { object } of [...this.cluster.image.garbage.values()]) {
      const stored = this.bucket.get(object.key);
      yield;
      if (object.page === undefined) {
        this.bucket.delete(object.key);
        yield;
        this.cluster.ask({ kind: "remove-objects", objectKeys: [object.key] });
      } else if (stored !== undefined && "members" in stored) this.cluster.pageIn(object.key, undefined, stored.members);
    }
  }

  *#sweep(): Job {
    const epochs = listUnsweptEpochs(this.cluster.image);
    if (epochs.length === 0) return;
    const epoch = this.#random.pick(epochs);
    const walParts = listUnsweptWriters(this.cluster.image, epoch);
    const listed = [...this.bucket.keys()].filter((key) => writerEpochOf(key) === epoch);
    yield;
    const orphans = listed.filter((key) => isOrphan(key, this.cluster.image));
    yield;
    for (const key of orphans) if (this.bucket.delete(key)) this.reached.add("an orphan");
    yield;
    this.cluster.ask({ kind: "forget-epochs", swept: [{ epoch, walParts }] });
  }

  #settle(nodeId: number): void {
    const [oldest = this.cluster.makeKey(nodeId)] = this.#unsettled.get(nodeId)!;
    this.cluster.ask({ kind: "settle", count: countOf(oldest) }, nodeId);
  }

  #crash(nodeIds: readonly number[]): void {
    this.#jobs = this.#jobs.filter(({ nodeId }) => nodeId === undefined || !nodeIds.includes(nodeId));
    for (const nodeId of nodeIds) this.#unsettled.get(nodeId)!.clear();
    this.cluster.register(...nodeIds);
  }

  #release(topicId: string): void {
    const [oldest] = this.cluster.getLog(topicId).uncleaned ?? [];
    if (oldest !== undefined) this.cluster.ask({ kind: "release-uncleaned", releases: [{ topicId, partition: 0, lastSlot: oldest.slot }] });
  }

  #trim({ topicId, partitions }: TopicState): void {
    const { logStartOffset, committedEndOffset } = partitions[0]!;
    const offset = Math.min(committedEndOffset, logStartOffset + this.#random.nextInt(6));
    this.cluster.trim(topicId, offset, this.#random.pick([0, offset]));
  }

  #fork({ topicId: sourceTopicId, partitions, hidden }: TopicState, nodeId: number): void {
    if (this.#records.size > 4) return;
    const { logStartOffset: start, committedEndOffset: end, uncleaned } = partitions[0]!;
    const cut = this.#random.pick([end, start + this.#random.nextInt(end - start + 1)]);
    const isUncleaned = uncleaned !== undefined && this.#random.chance(50);
    const fork = { sourceTopicId, endOffsets: [cut], isUncleaned, ...(hidden && { hiddenSource: "kept" as const }) };
    const topicId = this.cluster.create(fork, nodeId);
    if (topicId !== undefined) this.#records.set(topicId, this.#records.get(sourceTopicId)!.slice(0, cut));
  }

  #shortenRetention({ topicId, hidden }: TopicState): void {
    if (hidden !== undefined || this.#records.size > 4) return;
    const fork = { topicId: this.cluster.makeId(), hiddenAtMs: 1 };
    const notes = ["-1", "1"].map((ms) => ({ topicId, retention: { policy: "delete", ms, bytes: "-1" }, fork }));
    this.cluster.ask({ kind: "note-retentions", notes });
    this.#records.set(fork.topicId, this.#records.get(topicId)!.slice());
    if (this.cluster.getRanges(fork.topicId).some(({ object }) => object.page !== undefined))
      this.reached.add("a shortened log with a page");
  }

  #delete({ topicId, hidden }: TopicState): void {
    if (this.#records.size <= 2) return;
    if (hidden === undefined && this.#random.chance(50)) this.cluster.ask({ kind: "delete-topic", topicId, hiddenAtMs: 1 });
    else this.#remove(topicId);
  }

  #remove(topicId: string): void {
    this.cluster.ask(this.#isTopic(topicId) ? { kind: "delete-topic", topicId } : { kind: "remove-hidden", topicIds: [topicId] });
    this.#records.delete(topicId);
  }
}

test(
  "no live object is deleted, and no dead one stays",
  () => {
    const reached = new Set<string>();
    for (let seed = 1; seed <= SEEDS; seed++) {
      const history = new History(seed);
      try {
        for (let step = 0; step < STEPS; step++) {
          history.step();
          history.check();
        }
        history.finish();
      } catch (cause) {
        throw new Error(`seed ${seed}`, { cause });
      }
      expect({ seed, left: [...history.bucket.keys(), ...history.cluster.image.parts.objects.keys()] }).toEqual({ seed, left: [] });
      for (const what of history.reached) reached.add(what);
    }
    expect([...reached].sort()).toEqual([
      "a deep page",
      "a page",
      "a page of garbage",
      "a shared page",
      "a shared page paged in",
      "a shortened log with a page",
      "an orphan",
    ]);
  },
  5_000 * SEEDS,
);
