/**
 * The interfaces of work that runs off the event loop (docs/decisions/0034-jobs-move-the-buckets-bytes.md). The simulator runs the same
 * work inline, and chooses when it ends.
 *
 * Invariant: an array that is passed to a call is *lent* until the call's promise resolves or rejects, even if the caller has aborted it.
 * Until then the caller must not free the array, return it to a pool or change it. It also must not read an array that the call writes.
 */

/** CPU-heavy operations on byte arrays. They run on native threads with a lower priority than the event loop's. */
export interface BlockJobs {
  /**
   * Compresses blocks in place with zstd. `spans` has two numbers for each block: its start in `bytes`, and its length. If the compressed
   * block is smaller than `maxShare` times the original, it overwrites the start of the block, and the length in `spans` is updated. Other
   * blocks stay as they are. Resolves to the CPU time used, in milliseconds.
   */
  zstdCompressBlocks(bytes: Uint8Array, spans: Uint32Array, level: number, maxShare: number): Promise<number>;
  /** Copies `stored`, or the content of its zstd frames, to the start of `target`. The rest of `target` has arbitrary content. */
  unpackBlock(stored: Uint8Array, isZstd: boolean, target: Uint8Array): Promise<UnpackedBlock>;
  /**
   * Copies byte ranges from `source` to `target`, in order. `spans` has `SPAN_FIELDS` numbers for each range: its start in `source`, its
   * start in `target`, its length, and a field that receives the CRC32C of the copy. `source` and `target` may be the same memory. If
   * `source` changes during the call, the caller must discard the copy.
   */
  copySpans(source: Uint8Array, target: Uint8Array, spans: Uint32Array, wantsCrc: boolean): Promise<void>;
}

export const SPAN_FIELDS = 4;

export interface UnpackedBlock {
  /** The CRC32C of the stored bytes. */
  readonly crc: number;
  /** The uncompressed length of the block. If it exceeds the size of the target buffer, nothing was copied. */
  readonly rawBytes: number;
  /** Why the block could not be unpacked: its zstd frames are invalid, or their content does not fit into the target buffer. */
  readonly failure?: string | undefined;
}

export interface Jobs extends BlockJobs {
  /** Starts a job, which is an object on the job thread. Nothing happens before its first step. `input` is copied. */
  start<Input, Job extends JobSteps>(kind: JobKind<Input, Job, never>, input: Input): RunningJob<Job>;
}

/**
 * A type of background job, with the function that creates such a job. `broker/jobs/job-kinds.ts` lists all types, and
 * `broker/jobs/job-tools.ts` creates their dependencies (`tools`).
 */
export interface JobKind<Input, Job extends JobSteps, Tools> {
  readonly name: string;
  readonly begin: (input: Input, tools: Tools) => Job;
}

/**
 * The object that implements a background job. Each of its methods other than `close` is a *step*, which takes one argument and an optional
 * abort signal. Arguments and results are plain data and Uint8Arrays. An array in a result is either part of an array that the caller has
 * passed in, or becomes the caller's. A step that takes more than a few milliseconds must yield with `TimeSlices`, because all jobs share
 * one thread.
 */
export interface JobSteps {
  /** Ends the job. It is called once, when none of the job's other methods is running. */
  close(): void;
}

type InputOf<Step> = Step extends (input: infer Input, signal: AbortSignal) => unknown ? Input : never;
type ResultOf<Step> = Step extends (input: never, signal: AbortSignal) => infer Result ? Awaited<Result> : never;

export interface RunningJob<Job> {
  /**
   * Calls the job's method `name`. The promise stays pending until the job no longer uses the arrays in `input`, even if `signal` has
   * aborted. A Trouble that the job throws is rethrown as a Trouble. Other errors keep their name, message, code and cause, but lose their
   * class.
   */
  step<Name extends Exclude<keyof Job, "close"> & string>(
    name: Name,
    input: InputOf<Job[Name]>,
    signal?: AbortSignal,
  ): Promise<ResultOf<Job[Name]>>;
  /** Closes the job. Running steps finish first, and later ones are rejected. */
  close(): void;
}
