/** Reads at old offsets and looks up old times, wherever the logs have them. */
import type { ClusterImage } from "../../../../src/metadata/image.ts";
import type { ArchiveLog } from "../../checkers/archive-model.ts";
import { PageTally } from "../../checkers/page-tallies.ts";
import { decodeSimBatches } from "../sim-batch.ts";
import type { ClientPlace } from "../sim-clients.ts";
import { ArchiveGone, ArchiveRequests, EARLIEST } from "./archive-requests.ts";

const OFFSET_OUT_OF_RANGE = 1;
const TIME_LOOKUP_PERCENT = 30;
/** Offsets of one reading, at most. */
const MAX_SPAN = 40;
/** Polls in a row that bring nothing although the log goes on. */
const MAX_EMPTY_POLLS = 60;

export class ArchiveReader {
  readonly #place: ClientPlace;
  readonly #requests: ArchiveRequests;
  readonly #readImage: () => ClusterImage;
  #isStopping = false;

  /** `readImage` only tells what is counted. */
  constructor(place: ClientPlace, readImage: () => ClusterImage) {
    this.#place = place;
    this.#requests = new ArchiveRequests(place);
    this.#readImage = readImage;
  }

  stop(): void {
    this.#isStopping = true;
  }

  async run(listLogs: () => readonly ArchiveLog[]): Promise<void> {
    const { pace, process } = this.#place;
    while (!this.#isStopping) {
      await pace.next();
      const logs = listLogs().filter(({ startOffset, acknowledgedEnd }) => startOffset < acknowledgedEnd);
      if (logs.length === 0) continue;
      const log = process.random.pick(logs);
      const offset = log.startOffset + process.random.nextInt(log.acknowledgedEnd - log.startOffset);
      try {
        if (process.random.chance(TIME_LOOKUP_PERCENT)) await this.#lookUp(log, offset);
        else await this.#read(log, offset, Math.min(log.acknowledgedEnd, offset + 1 + process.random.nextInt(MAX_SPAN)));
      } catch (error) {
        if (!(error instanceof ArchiveGone)) throw error;
      }
    }
    this.#requests.close();
  }

  /** Nobody deletes a topic any more. */
  async readAll(logs: readonly ArchiveLog[]): Promise<void> {
    for (const log of logs) await this.#read(log, log.startOffset, log.acknowledgedEnd);
    this.#requests.close();
  }

  async #read(log: ArchiveLog, from: number, end: number): Promise<void> {
    const { random, clock } = this.#place.process;
    for (let position = from, emptyPolls = 0; position < end;) {
      const isPaged = this.#isPaged(log, position);
      const { errorCode, logStartOffset, records } = await this.#requests.fetch(log, position, random.pick([20_000, 131_072]));
      if (errorCode === OFFSET_OUT_OF_RANGE) log.noteStart(await this.#requests.listOffset(log, EARLIEST), clock.wallMs());
      if (errorCode === OFFSET_OUT_OF_RANGE && log.startOffset > position) {
        position = log.startOffset;
        continue;
      }
      if (errorCode !== 0) return log.find("unexpected-error", `a Fetch at offset ${position} was answered with error ${errorCode}`);
      log.noteStart(Number(logStartOffset), clock.wallMs());
      const next = log.see(position, records instanceof Uint8Array ? decodeSimBatches(records) : []);
      emptyPolls = next > position ? 0 : emptyPolls + 1;
      if (emptyPolls > MAX_EMPTY_POLLS) return log.find("stuck", `nothing is given at offset ${position}, and the log goes on to ${end}`);
      if (isPaged && next > position) this.#place.history.tally(PageTally.READ);
      position = next;
    }
  }

  async #lookUp(log: ArchiveLog, offset: number): Promise<void> {
    const { timestampMs } = log.records[offset]!;
    const isPaged = this.#isPaged(log, offset);
    const { acknowledgedEnd } = log;
    log.checkTime(timestampMs, await this.#requests.listOffset(log, timestampMs), this.#place.process.clock.wallMs(), acknowledgedEnd);
    if (isPaged) this.#place.history.tally(PageTally.LOOKED_UP);
  }

  #isPaged({ topic, partition }: ArchiveLog, offset: number): boolean {
    const image = this.#readImage();
    return image.getPartitionState(image.getTopic(topic)?.topicId ?? "", partition)?.ranges.find(offset)?.object.page !== undefined;
  }
}
