/**
 * Writes a few topics, and does to them all that users do to old records: forks, DeleteRecords, a shorter retention and its undo, deletion,
 * undeletion and purging. It does one thing at a time, so it knows every offset.
 */
import { FORK_AT, FORK_SOURCE, UNDELETE_SOURCE } from "../../../../src/config/fork-settings.ts";
import type { ClusterImage } from "../../../../src/metadata/image.ts";
import { Archive, ArchiveLog, type Limits, NO_LIMITS } from "../../checkers/archive-model.ts";
import { PageTally } from "../../checkers/page-tallies.ts";
import { pickWeighted } from "../../faults/nemesis.ts";
import { encodeSimBatch } from "../sim-batch.ts";
import { type ClientPlace, createSimTopic } from "../sim-clients.ts";
import { ArchiveRequests, EARLIEST, LATEST, type Settings, UNKNOWN_TOPIC } from "./archive-requests.ts";

/** `deleted.topic.retention.ms` of the brokers, without slowness. */
export const UNDELETE_MS = 20_000;

const MAX_TOPICS = 3;
const MAX_BATCH_RECORDS = 4;
/** Most batches are large enough for an object of their own. */
const VALUE_BYTES = [300, 5_000, 5_000, 9_000];
const TOPIC_EXISTS = 36;
const INVALID_REQUEST = 42;
/** Of 100 operations, so many are no write. */
const CHANGE_PERCENT = 8;
/** A longer log is shortened, so that a run's cost does not grow with its length. */
const MAX_RECORDS = 1_000;
const SHORT_LIMITS: readonly Limits[] = [
  { retentionMs: 15_000, retentionBytes: -1 },
  { retentionMs: 60_000, retentionBytes: -1 },
  { retentionMs: -1, retentionBytes: 100_000 },
  { retentionMs: -1, retentionBytes: 500_000 },
];
const ACTIONS = { fork: 6, deleteRecords: 3, shorten: 3, deleteTopic: 2, purge: 1, undelete: 6 };

/** What `weir topic undelete` can bring back. */
interface Undoable {
  readonly source: Archive;
  /** Before the deletion or the shorter retention was asked for. */
  readonly sinceMs: number;
  readonly limits: Limits;
  /** By partition. So much was in the bucket then. */
  readonly committedEnds: readonly number[];
}

interface Producer {
  readonly producerId: number;
  readonly number: number;
  sequence: number;
}

export class Archivist {
  readonly archives: Archive[] = [];
  readonly #place: ClientPlace;
  readonly #name: string;
  readonly #requests: ArchiveRequests;
  readonly #readImage: () => ClusterImage;
  /** As in `PagesPlan`. */
  readonly #slowness: number;
  readonly #producers = new WeakMap<ArchiveLog, Producer>();
  /** By the name of the source. The newest counts. */
  readonly #undoable = new Map<string, Undoable>();
  #topicCount = 0;
  #isStopping = false;

  constructor(place: ClientPlace, name: string, readImage: () => ClusterImage, slowness: number) {
    this.#slowness = slowness;
    this.#place = place;
    this.#name = name;
    this.#requests = new ArchiveRequests(place);
    this.#readImage = readImage;
  }

  stop(): void {
    this.#isStopping = true;
  }

  async run(): Promise<void> {
    const { pace, process } = this.#place;
    const { random } = process;
    while (!this.#isStopping) {
      await pace.next();
      if (this.archives.length === 0) await this.#create();
      const archive = random.pick(this.archives);
      const log = random.pick(archive.logs);
      if (log.acknowledgedEnd - log.startOffset > MAX_RECORDS) await this.#deleteRecords(log);
      else if (random.chance(CHANGE_PERCENT)) await this.#change(archive, log);
      else await this.#write(log);
    }
    this.#requests.close();
  }

  async #change(archive: Archive, log: ArchiveLog): Promise<void> {
    const { length } = this.archives;
    const longest = this.archives.toSorted((left, right) => countRecords(right) - countRecords(left))[0]!;
    const { random } = this.#place.process;
    switch (pickWeighted(random, ACTIONS)) {
      case "fork":
        return length < MAX_TOPICS ? this.#fork(random.pick([archive, longest])) : undefined;
      case "deleteRecords":
        return this.#deleteRecords(log);
      case "shorten":
        return archive.limits === NO_LIMITS && length > 1 ? this.#shorten(archive) : undefined;
      case "deleteTopic":
        return length > 1 ? this.#delete(archive, false) : undefined;
      case "purge":
        return length > 1 || random.chance(20) ? this.#delete(archive, true) : undefined;
      case "undelete":
        return length <= MAX_TOPICS && this.#undoable.size > 0 ? this.#undelete([...this.#undoable.values()].at(-1)!) : undefined;
    }
  }

  get #nowMs(): number {
    return this.#place.process.clock.wallMs();
  }

  #nextName(): string {
    return `${this.#name}.${++this.#topicCount}`;
  }

  async #create(): Promise<void> {
    const { process, history } = this.#place;
    const archive = new Archive(this.#nextName(), NO_LIMITS);
    const count = process.random.pick([1, 1, 2]);
    await createSimTopic(this.#place, archive.name, count, toSettings(NO_LIMITS));
    for (let partition = 0; partition < count; partition++) archive.logs.push(new ArchiveLog(archive, partition, history));
    this.archives.push(archive);
  }

  async #write(log: ArchiveLog): Promise<void> {
    const { process, history } = this.#place;
    const producer = this.#producers.get(log) ?? {
      producerId: await this.#requests.initProducerId(),
      number: history.takeProducerNumber(),
      sequence: 0,
    };
    this.#producers.set(log, producer);
    const { producerId, number, sequence } = producer;
    const timestampMs = this.#nowMs;
    const valueBytes = process.random.pick(VALUE_BYTES);
    const sizes = Array.from({ length: 1 + process.random.nextInt(MAX_BATCH_RECORDS) }, () => valueBytes);
    for (const at of sizes.keys()) log.records.push({ producer: number, counter: sequence + at, timestampMs, valueBytes });
    const batch = encodeSimBatch(number, sequence, sizes, { producerId, producerEpoch: 0, baseSequence: sequence, timestampMs });
    const { errorCode, baseOffset } = await this.#requests.produce(log, batch);
    if (errorCode !== 0) log.find("unexpected-error", `a batch was answered with error ${errorCode}`);
    else if (Number(baseOffset) !== log.acknowledgedEnd)
      log.find("inconsistent-offsets", `a batch was acknowledged at offset ${baseOffset}, and the log ended at ${log.acknowledgedEnd}`);
    producer.sequence += sizes.length;
    log.acknowledgedEnd = log.records.length;
  }

  /** Mostly a little, so that the log start comes to lie in a page. */
  async #deleteRecords(log: ArchiveLog): Promise<void> {
    const { random } = this.#place.process;
    const offset = log.startOffset + Math.floor(random.nextFloat() ** 3 * (log.acknowledgedEnd - log.startOffset));
    log.deletedEnd = Math.max(log.deletedEnd, offset);
    const { errorCode, lowWatermark } = await this.#requests.deleteRecords(log, offset);
    if (errorCode === 0) log.noteStart(Number(lowWatermark), this.#nowMs);
    else log.find("unexpected-error", `DeleteRecords up to ${offset} was answered with error ${errorCode}`);
  }

  async #fork(source: Archive): Promise<void> {
    const cuts = source.logs.map((log) => this.#pickCut(log));
    const name = this.#nextName();
    const settings = { [FORK_SOURCE]: source.name, [FORK_AT]: cuts.join(","), ...toSettings(NO_LIMITS) };
    const { errorCode, errorMessage } = await this.#requests.deriveTopic(name, settings);
    const lowest = cuts.map((cut) => cut - MAX_BATCH_RECORDS + 1);
    if (errorCode === 0 || errorCode === TOPIC_EXISTS) return this.#adopt(name, source, source.limits, lowest, cuts);
    // The log may begin behind a cut, or in its batch. A broker that lags may not know the source yet.
    const isTooLow = source.logs.some((log) => lowest[log.partition]! < log.findKeptStart(this.#nowMs));
    if (errorCode !== UNKNOWN_TOPIC && (errorCode !== INVALID_REQUEST || !isTooLow))
      source.logs[0]!.find("unexpected-error", `a fork at ${cuts.join(",")} was answered with error ${errorCode} (${errorMessage})`);
    // An earlier try may have made it.
    await this.#requests.deleteTopic(name, true);
  }

  /** Mostly inside the last page, so that the fork keeps its source's depth. */
  #pickCut({ topic, partition, startOffset, acknowledgedEnd }: ArchiveLog): number {
    const { random } = this.#place.process;
    const image = this.#readImage();
    const { ranges } = image.getPartitionState(image.getTopic(topic)!.topicId, partition)!;
    const page = [...ranges].findLast(({ object, baseOffset }) => object.page !== undefined && baseOffset >= startOffset);
    if (page !== undefined && random.chance(60)) return page.endOffset - random.nextInt(page.endOffset - page.baseOffset);
    return random.chance(60) ? acknowledgedEnd : acknowledgedEnd - random.nextInt(acknowledgedEnd - startOffset + 1);
  }

  async #shorten(archive: Archive): Promise<void> {
    this.#noteUndoable(archive);
    const { retentionMs, retentionBytes } = this.#place.process.random.pick(SHORT_LIMITS);
    archive.limits = { retentionMs: Math.max(-1, retentionMs * this.#slowness), retentionBytes };
    const { errorCode } = await this.#requests.alter(archive.name, toSettings(archive.limits));
    if (errorCode !== 0) archive.logs[0]!.find("unexpected-error", `a shorter retention was answered with error ${errorCode}`);
  }

  async #delete(archive: Archive, isPurged: boolean): Promise<void> {
    const { name } = archive;
    this.#undoable.delete(name);
    if (!isPurged) this.#noteUndoable(archive);
    archive.isGone = true;
    this.archives.splice(this.archives.indexOf(archive), 1);
    // A broker that lags may not know the topic yet.
    const isThere = (): boolean => this.#readImage().getTopic(name) !== undefined;
    do await this.#requests.deleteTopic(name, isPurged);
    while (isThere());
    if (!isPurged) return;
    this.#place.history.tally(PageTally.PURGED);
    if ([...this.#readImage().hiddenTopics()].some((topic) => topic.name === name))
      archive.logs[0]!.find("unpurged-topic", "the topic was purged, and a hidden fork is left");
  }

  #noteUndoable(source: Archive): void {
    const image = this.#readImage();
    const { topicId } = image.getTopic(source.name)!;
    const committedEnds = source.logs.map(({ partition }) => image.getPartitionState(topicId, partition)!.committedEndOffset);
    this.#undoable.set(source.name, { source, sinceMs: this.#nowMs, limits: source.limits, committedEnds });
  }

  async #undelete({ source, sinceMs, limits, committedEnds }: Undoable): Promise<void> {
    this.#undoable.delete(source.name);
    // A shorter retention leaves a hidden fork when it first deletes a record.
    let isKept = source.isGone;
    if (!isKept) {
      for (const log of source.logs) log.noteStart(await this.#requests.listOffset(log, EARLIEST), this.#nowMs);
      isKept = source.logs.some((log) => log.startOffset > log.findKeptStart(this.#nowMs, limits));
    }
    const name = this.#nextName();
    const { errorCode, errorMessage } = await this.#requests.deriveTopic(name, {
      [UNDELETE_SOURCE]: source.name,
      ...toSettings(NO_LIMITS),
    });
    // An earlier try may have made it, and used up the hidden fork.
    if (this.#readImage().getTopic(name) !== undefined) {
      this.#place.history.tally(source.isGone ? PageTally.UNDELETED : PageTally.RETENTION_UNDONE);
      const ends = source.logs.map(({ acknowledgedEnd }) => acknowledgedEnd);
      return this.#adopt(name, source, limits, committedEnds, ends);
    }
    if (isKept && this.#nowMs - sinceMs < UNDELETE_MS * this.#slowness)
      source.logs[0]!.find(
        "lost-write",
        `an undeletion after ${this.#nowMs - sinceMs} ms was answered with ${errorCode} (${errorMessage})`,
      );
  }

  /** The topic was made of `source`, which had `limits` then. Each partition ends from `lowest` to `highest`. */
  async #adopt(name: string, source: Archive, limits: Limits, lowest: readonly number[], highest: readonly number[]): Promise<void> {
    const { history, process } = this.#place;
    process.scheduler.remember(`${name} is made of ${source.name}`);
    const archive = new Archive(name, NO_LIMITS);
    for (const from of source.logs) {
      const { partition } = from;
      const end = await this.#requests.listOffset(new ArchiveLog(archive, partition, history), LATEST);
      const log = new ArchiveLog(archive, partition, history, from.records.slice(0, end));
      if (end < lowest[partition]! || end > highest[partition]!)
        log.find(
          "lost-write",
          `it was made of ${source.name}, and ends at ${end} and not in [${lowest[partition]}, ${highest[partition]}]`,
        );
      log.deletedEnd = from.findKeptStart(this.#nowMs, limits);
      log.noteStart(await this.#requests.listOffset(log, EARLIEST), this.#nowMs);
      log.deletedEnd = log.startOffset;
      archive.logs.push(log);
    }
    this.archives.push(archive);
  }
}

function countRecords({ logs }: Archive): number {
  return logs.reduce((sum, { startOffset, acknowledgedEnd }) => sum + acknowledgedEnd - startOffset, 0);
}

function toSettings({ retentionMs, retentionBytes }: Limits): Settings {
  return { "retention.ms": String(retentionMs), "retention.bytes": String(retentionBytes) };
}
