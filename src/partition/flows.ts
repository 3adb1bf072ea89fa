/** Counts each partition's produced and fetched bytes and records, for the console. Collecting them visits only partitions with traffic. */

/**
 * The number of traffic counters of a partition. They are produced bytes, produced records, fetched bytes and fetched records, in this
 * order.
 */
export const FLOW_COUNTS = 4;

/** The traffic of all partitions that have had any since the previous sample. */
export interface FlowSample {
  readonly flows: readonly Flow[];
  /** The traffic counters, `FLOW_COUNTS` of them for each entry of `flows`. */
  readonly counts: Float32Array;
}

export class Flows {
  #active: Flow[] = [];
  #onActive: (() => void) | undefined;

  get isIdle(): boolean {
    return this.#active.length === 0;
  }

  /**
   * Registers the collector of the traffic counts. `listener` is called at the first traffic after each `take`. Without a listener, no
   * partition is listed for sampling.
   */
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

/** Counts one partition's produced and fetched bytes and records since the last sample. */
export class Flow {
  readonly topicId: string;
  /**
   * Caches the row in which the console's metrics collector keeps this partition's counts, to save a look-up for each sample. The collector
   * uses `rowEpoch` to tell whether the cached row is still valid.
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
