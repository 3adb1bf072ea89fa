/**
 * The requests of one Iceberg job to the table's store. A job of an upsert table has one partition, and mostly waits for the store. So it
 * reads the ends of its files before it gets a worker, and gives the worker back while its small files are uploaded.
 */
import { groupBySize } from "../../base/collections/lists.ts";
import { ignoreTrouble, keepTrouble } from "../../base/trouble.ts";
import type { TableFiles } from "../files/table-files.ts";
import { TAIL_BYTES } from "../worker/messages.ts";
import { fileDamaged } from "../worker/worker-process.ts";
import { toRetryable } from "./partition-reader.ts";
import type { JobFile, TableJob } from "./table-job.ts";

/** The most bytes that a job holds before it has a worker, and again afterwards. */
const HELD_BYTES = 1024 ** 2;

export class JobTransfers {
  readonly #job: TableJob;
  readonly #open: () => Promise<TableFiles>;
  readonly #signal: AbortSignal;
  /** The last bytes of files, by path. */
  readonly #tails = new Map<string, Uint8Array>();
  readonly #uploads: Promise<void>[] = [];
  #uploadBytes = 0;
  #store: Promise<TableFiles> | undefined;

  constructor(job: TableJob, open: () => Promise<TableFiles>, signal: AbortSignal) {
    this.#job = job;
    this.#open = open;
    this.#signal = signal;
  }

  /** Reads what the worker will ask for first. After a failure, the worker's own read reports it. */
  async readTails(): Promise<void> {
    const job = this.#job;
    if (job.table.mode === "append") return;
    const files = job.kind === "convert" ? job.files : [...job.merged, ...job.files.filter(({ content }) => content === "deletes")];
    const bySize = files.toSorted((left, right) => left.sizeBytes - right.sizeBytes);
    const [held = []] = groupBySize(bySize, HELD_BYTES, ({ sizeBytes }) => Math.min(sizeBytes, TAIL_BYTES));
    const readTail = async (file: JobFile) =>
      this.#tails.set(file.path, await this.read(file, Math.max(0, file.sizeBytes - TAIL_BYTES), file.sizeBytes));
    await Promise.all(held.map((file) => readTail(file).catch(ignoreTrouble)));
  }

  async read({ path, sizeBytes }: JobFile, start: number, end: number): Promise<Uint8Array> {
    const tail = this.#tails.get(path);
    if (tail?.length === end - start && end === sizeBytes) return tail;
    return this.#use(async (store) => {
      const bytes = await store.read(path, { start, end }, this.#signal);
      if (bytes.length === end - start) return bytes;
      throw fileDamaged(`${path} is shorter than its ${sizeBytes} bytes`);
    });
  }

  /** Uploads a file. It may resolve before that has ended, so the job's result is valid only after `finish`. */
  async write(path: string, bytes: Uint8Array): Promise<void> {
    const upload = this.#use((store) => store.write(path, bytes, this.#signal));
    this.#uploadBytes += bytes.length;
    if (this.#job.table.mode === "append" || this.#uploadBytes > HELD_BYTES) return upload;
    // A job that fails earlier never calls `finish`.
    upload.catch(() => {});
    this.#uploads.push(upload);
  }

  async finish(): Promise<void> {
    this.#tails.clear();
    await Promise.all(this.#uploads);
  }

  async #use<Result>(work: (store: TableFiles) => Promise<Result>): Promise<Result> {
    this.#store ??= this.#open();
    const store = await this.#store;
    try {
      return await work(store);
    } catch (error) {
      const trouble = keepTrouble(error);
      throw trouble.code === "table-file-refused" ? trouble : toRetryable(trouble);
    }
  }
}
