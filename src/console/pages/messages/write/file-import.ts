/**
 * Imports a file of records in several requests, and tracks for each line whether it is stored. After a failure, it can continue with the
 * remaining lines.
 */
import type { RecordOutcome } from "../../../api/records/produce-schemas.ts";
import { joinLines, type Piece, readPieces } from "./file-pieces.ts";

export interface Answer {
  /**
   * The outcome of each record in the request. It is undefined if the request failed as a whole. No record is stored then, unless
   * `mayBeStored` is true, which means that the outcome is unknown.
   */
  readonly outcomes?: readonly Partial<RecordOutcome>[] | undefined;
  readonly error?: Error & { readonly code?: string };
  readonly mayBeStored?: boolean;
}

/** With `allowsSplit`, the broker does not refuse the piece as "keys-split". */
export type SendPiece = (body: Blob, firstLine: number, isCheck: boolean, allowsSplit: boolean) => Promise<Answer>;

export interface ImportRun {
  readonly send: SendPiece;
  /** Stops the import before its next request. A request that is already running still completes. */
  readonly signal: AbortSignal;
  readonly onProgress: (step: "checking" | "importing", share: number) => void;
}

const NONE = new Uint8Array();

const listRecordLines = ({ firstLine, lines }: Piece): number[] => lines.flatMap((line, at) => (line.length > 0 ? [firstLine + at] : []));

export class FileImport {
  /** The number of records in the file. Undefined until all of it is checked. */
  total: number | undefined;
  stored = 0;
  /** The line of the file at which the import continues. All records before it are stored. */
  nextLine = 1;
  /** The lines after `nextLine` that are already stored. They exist because a failure in one partition does not stop the others. */
  readonly storedLater = new Set<number>();
  /** The lines whose write was not confirmed, so that they may or may not be stored. */
  readonly unknown = new Set<number>();
  readonly #file: Blob;
  readonly #partitions: number;

  /** `partitions` is the number of partitions of the topic into which `file` is imported. */
  constructor(file: Blob, partitions: number) {
    this.#partitions = partitions;
    this.#file = file;
  }

  /**
   * Checks the whole file with dry runs, and then imports it. Returns true when all records are stored. Returns false if `signal` has
   * stopped it. Calling it again then continues the import. Rejects with the first failure.
   */
  async run({ send, signal, onProgress }: ImportRun): Promise<boolean> {
    this.total ??= await this.#check({ send, signal, onProgress });
    if (this.total === undefined) return false;
    for await (const whole of readPieces(this.#file)) {
      const isLeft = (line: number): boolean => line >= this.nextLine && !this.storedLater.has(line);
      const piece = { ...whole, lines: whole.lines.map((line, at) => (isLeft(whole.firstLine + at) ? line : NONE)) };
      const numbers = listRecordLines(piece);
      if (numbers.length === 0) continue;
      if (signal.aborted) return false;
      this.#note(piece, numbers, await send(joinLines(piece.lines), piece.firstLine, false, true));
      onProgress("importing", this.stored / this.total);
    }
    return true;
  }

  /** Returns the number of records, or undefined if `signal` has stopped the check. */
  async #check({ send, signal, onProgress }: ImportRun): Promise<number | undefined> {
    let [total, hasLastPartition] = [0, false];
    // The broker sees one piece at a time, and the first partitions of an export look like a smaller topic. So its refusal "keys-split"
    // counts only if no record of the file goes to the topic's last partition.
    let split: Error | undefined;
    for await (const piece of readPieces(this.#file)) {
      if (signal.aborted) return undefined;
      const count = listRecordLines(piece).length;
      const check = () => send(joinLines(piece.lines), piece.firstLine, true, split !== undefined);
      let answer: Answer = count === 0 ? {} : await check();
      if (answer.error?.code === "keys-split") {
        split = answer.error;
        answer = await check();
      }
      if (answer.error !== undefined) throw answer.error;
      hasLastPartition ||= answer.outcomes?.some(({ partition }) => partition === this.#partitions - 1) === true;
      total += count;
      onProgress("checking", piece.share);
    }
    if (split !== undefined && !hasLastPartition) throw split;
    if (total === 0) throw new Error("the file has no records");
    return total;
  }

  #note({ firstLine, lines }: Piece, numbers: readonly number[], { outcomes, error, mayBeStored }: Answer): void {
    for (const [at, line] of numbers.entries()) {
      const status = outcomes?.[at]?.status ?? (mayBeStored ? "unknown" : "not-stored");
      if (status === "unknown") this.unknown.add(line);
      if (status !== "stored") continue;
      this.stored++;
      this.storedLater.add(line);
      this.unknown.delete(line);
    }
    this.nextLine = numbers.find((line) => !this.storedLater.has(line)) ?? firstLine + lines.length;
    for (const line of this.storedLater) if (line < this.nextLine) this.storedLater.delete(line);
    if (error === undefined) return;
    const tooLarge = numbers.find((_, at) => outcomes?.[at]?.code === "message-too-large");
    if (tooLarge === undefined) throw error;
    throw new Error(`line ${tooLarge} is larger than the topic allows. Raise max.message.bytes in its settings`);
  }
}
