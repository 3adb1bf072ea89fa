/** Counts each partition's produced and fetched bytes and records, for the console. Collecting them visits only partitions with traffic. */

/** Produced bytes, produced records, fetched bytes and fetched records. */
export const FLOW_COUNTS = 4;

/** The partitions that had traffic. */
export interface FlowSample {
  readonly flows: readonly Flow[];
  /** `FLOW_COUNTS` values for each entry of `flows`. */
  readonly counts: Float32Array;
}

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

  /** Adds a partition to the next sample. Returns false if there is no listener that would collect it. */
  enlist(flow: Flow): boolean {
    if (this.#onActive === undefined) return false;
    if (this.#active.push(flow) === 1) this.#onActive();
    return true;
  }

  /** Returns and resets the counts since the last call. */
  take(): FlowSample {
    const flows = this.#active;
    const counts = new Float32Array(flows.length * FLOW_COUNTS);
    for (let at = 0; at < flows.length; at++) flows[at]!.moveTo(counts, at * FLOW_COUNTS);
    this.#active = [];
    return { flows, counts };
  }
}

/** The counts of one partition. */
export class Flow {
  readonly topicId: string;
  /**
   * The row in which the console's collector keeps this partition's counts. `rowEpoch` tells it whether that row is still valid. That saves
   * a look-up for each sample.
   */
  row = 0;
  rowEpoch = -1;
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

  moveTo(counts: Float32Array, start: number): void {
    counts[start] = this.#producedBytes;
    counts[start + 1] = this.#producedRecords;
    counts[start + 2] = this.#fetchedBytes;
    counts[start + 3] = this.#fetchedRecords;
    this.#producedBytes = this.#producedRecords = this.#fetchedBytes = this.#fetchedRecords = 0;
    this.#isListed = false;
  }
}
