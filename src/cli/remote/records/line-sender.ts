/** Sends the records of `weir produce` and counts them, so that a failure can name its line and say what is stored. */

import { Trouble } from "../../../base/trouble.ts";
import { isTooLarge, type Producer, splitBySize } from "../../../client/producer.ts";
import type { GivenRecord } from "../../../client/records/record-lines.ts";
import type { RecordInput } from "../../../protocol/records.ts";

export interface LineRecord extends GivenRecord {
  /** The line number, counted from 1. */
  readonly line: number;
  readonly key: Uint8Array | null;
}

export interface BadLine {
  readonly line: number;
  readonly trouble: Trouble;
}

/** The records that were parsed from the input. If a line is invalid, `bad` names it, and `records` has only the lines before it. */
export interface ReadRecords {
  readonly records: readonly LineRecord[];
  readonly bad?: BadLine;
}

type Batch = readonly (RecordInput & LineRecord)[];

export class LineSender {
  /** Maps each partition to the number of records that were successfully written to it. */
  readonly counts = new Map<number, number>();
  readonly #producer: Pick<Producer, "send">;
  readonly #stored: string;
  readonly #noun: string;

  /** `noun` is the word for an input item in error messages, "line" or "record". */
  constructor(producer: Pick<Producer, "send">, isAcknowledged: boolean, noun = "line") {
    this.#noun = noun;
    this.#producer = producer;
    this.#stored = isAcknowledged ? "stored" : "sent";
  }

  get total(): number {
    return [...this.counts.values()].reduce((sum, count) => sum + count, 0);
  }

  /**
   * Sends the records of all partitions concurrently. A failed batch stops only its own partition. When all have ended, it rejects with a
   * Trouble about the earliest input line that has failed, if any.
   */
  async send(byPartition: ReadonlyMap<number, Batch>): Promise<void> {
    const stored: Batch[] = [];
    const failures: { readonly batch: Batch; readonly trouble: Trouble }[] = [];
    const sendAll = async ([partition, records]: readonly [number, Batch]): Promise<void> => {
      const ahead = [...splitBySize(records)].reverse();
      for (let batch = ahead.pop(); batch !== undefined; batch = ahead.pop()) {
        try {
          await this.#producer.send(partition, batch);
        } catch (trouble) {
          if (!(trouble instanceof Trouble)) throw trouble;
          // A batch that is too large is split in half. The topic's size limit applies to a batch, so smaller ones may fit.
          if (isTooLarge(trouble) && batch.length > 1) {
            ahead.push(batch.slice(batch.length >> 1), batch.slice(0, batch.length >> 1));
            continue;
          }
          failures.push({ batch, trouble });
          return;
        }
        stored.push(batch);
        this.counts.set(partition, (this.counts.get(partition) ?? 0) + batch.length);
      }
    };
    await Promise.all([...byPartition].map(sendAll));
    const [first] = failures.sort((left, right) => left.batch[0]!.line - right.batch[0]!.line);
    if (first === undefined) return;
    const [from, to] = [first.batch[0]!.line, first.batch.at(-1)!.line];
    const later = stored.flat().filter(({ line }) => line > from).length;
    // After a retryable error, such as a timeout, the broker may have written the batch anyway. The error message counts those records
    // separately.
    const doubtful = failures.reduce((sum, { batch, trouble }) => sum + (trouble.retryable ? batch.length : 0), 0);
    const doubt = doubtful === 0 ? "" : `, and ${doubtful} more may have been`;
    throw this.#explain(
      first.trouble,
      from === to ? `${this.#noun} ${from}` : `the batch of ${this.#noun}s ${from} to ${to}`,
      from,
      later,
      doubt,
    );
  }

  explainBadLine({ line, trouble }: BadLine): Trouble {
    return this.#explain(trouble, `${this.#noun} ${line}`, line, 0, "");
  }

  describeTotal(): string {
    const { total } = this;
    return `${total === 0 ? "no record was" : total === 1 ? "1 record was" : `${total} records were`} ${this.#stored}`;
  }

  #explain({ code, message, remedy, exitCode }: Trouble, where: string, line: number, later: number, doubt: string): Trouble {
    const which = `those before ${this.#noun} ${line}${later === 0 ? "" : `, and ${later} of later ${this.#noun}s in other partitions`}`;
    const count = `${this.describeTotal()}${this.total === 0 ? "" : ` (${which})`}`;
    return new Trouble({ code, message: `${where}: ${message}; ${count}${doubt}`, ...(remedy && { remedy }), retryable: false, exitCode });
  }
}
