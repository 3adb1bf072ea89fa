/**
 * Imports a file of records in several requests, and tracks for each line whether it is stored. After a failure, it can continue with the
 * remaining lines.
 */
import type { Produced, RecordOutcome } from "../../../api/records/produce-schemas.ts";
import { joinLines, type Piece, readPieces } from "./file-pieces.ts";

export type Warnings = Readonly<NonNullable<Produced["warnings"]>>;

export interface Answer {
  /**
   * The outcome of each record in the request. It is undefined if the request failed as a whole. No record is stored then, unless
   * `mayBeStored` is true, which means that the outcome is unknown.
   */
  readonly outcomes?: readonly Partial<RecordOutcome>[] | undefined;
  readonly warnings?: Warnings | undefined;
  readonly error?: Error;
  readonly mayBeStored?: boolean;
}

export type SendPiece = (body: Blob, firstLine: number, isCheck: boolean) => Promise<Answer>;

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
  /** The first warning of each kind from the dry run that checks the file. */
  warnings: Warnings = [];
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
   * stopped it, or if the check found warnings. Calling it again then continues the import. Rejects with the first failure.
   */
  async run({ send, signal, onProgress }: ImportRun): Promise<boolean> {
    if (this.total === undefined) {
      let [total, hasLastPartition] = [0, false];
      for await (const piece of readPieces(this.#file)) {
        if (signal.aborted) return false;
        const count = listRecordLines(piece).length;
        const {
          error,
          outcomes = [],
          warnings = [],
        }: Answer = count === 0 ? {} : await send(joinLines(piece.lines), piece.firstLine, true);
        if (error !== undefined) throw error;
        this.warnings = [...this.warnings, ...warnings.filter(({ code }) => !this.warnings.some((known) => known.code === code))];
        hasLastPartition ||= outcomes.some(({ partition }) => partition === this.#partitions - 1);
        total += count;
        onProgress("checking", piece.share);
      }
      if (total === 0) throw new Error("the file has no records");
      this.total = total;
      // The warning "keys-split" says that the file seems to come from a topic with fewer partitions. It can be wrong, because the broker
      // sees only one request at a time, and that may hold only the first partitions of an export. So drop the warning if any record of the
      // file goes to the topic's last partition.
      if (hasLastPartition) this.warnings = this.warnings.filter(({ code }) => code !== "keys-split");
      if (this.warnings.length > 0) return false;
    }
    for await (const whole of readPieces(this.#file)) {
      const isLeft = (line: number): boolean => line >= this.nextLine && !this.storedLater.has(line);
      const piece = { ...whole, lines: whole.lines.map((line, at) => (isLeft(whole.firstLine + at) ? line : NONE)) };
      const numbers = listRecordLines(piece);
      if (numbers.length === 0) continue;
      if (signal.aborted) return false;
      this.#note(piece, numbers, await send(joinLines(piece.lines), piece.firstLine, false));
      onProgress("importing", this.stored / this.total);
    }
    return true;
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
