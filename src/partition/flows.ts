/** Bytes and records that were produced and fetched, for the console. Whoever takes them visits only the partitions that had some. */

/** Produced bytes, produced records, fetched bytes and fetched records. */
export type FlowCounts = [number, number, number, number];

export class Flows {
  #active: Flow[] = [];
  #onActive: (() => void) | undefined;

  get isIdle(): boolean {
    return this.#active.length === 0;
  }

  /** `listener` runs at the first count after `take`. Nothing is kept without a listener. */
  onActive(listener: () => void): void {
    this.#onActive = listener;
  }

  /** False: nobody would take it. */
  enlist(flow: Flow): boolean {
    if (this.#onActive === undefined) return false;
    if (this.#active.push(flow) === 1) this.#onActive();
    return true;
  }

  /** The counts since the last call, by topic id. */
  take(): Map<string, FlowCounts> {
    const topics = new Map<string, FlowCounts>();
    for (const flow of this.#active) flow.moveTo(topics.getOrInsertComputed(flow.topicId, () => [0, 0, 0, 0]));
    this.#active = [];
    return topics;
  }
}

/** Of one partition. */
export class Flow {
  readonly topicId: string;
  readonly #flows: Flows | undefined;
  #isListed = false;
  #producedBytes = 0;
  #producedRecords = 0;
  #fetchedBytes = 0;
  #fetchedRecords = 0;

  constructor(topicId: string, flows: Flows | undefined) {
    this.topicId = topicId;
    this.#flows = flows;
  }

  countProduced(bytes: number, records: number): void {
    this.#producedBytes += bytes;
    this.#producedRecords += records;
    this.#isListed ||= this.#flows?.enlist(this) === true;
  }

  countFetched(bytes: number, records: number): void {
    this.#fetchedBytes += bytes;
    this.#fetchedRecords += records;
    this.#isListed ||= this.#flows?.enlist(this) === true;
  }

  moveTo(counts: FlowCounts): void {
    counts[0] += this.#producedBytes;
    counts[1] += this.#producedRecords;
    counts[2] += this.#fetchedBytes;
    counts[3] += this.#fetchedRecords;
    this.#producedBytes = this.#producedRecords = this.#fetchedBytes = this.#fetchedRecords = 0;
    this.#isListed = false;
  }
}
