/**
 * The interfaces of work that runs off the event loop (docs/decisions/0034-jobs-move-the-buckets-bytes.md). The simulator runs the same
 * work inline, and chooses when it ends.
 *
 * Invariant: an array that is given to a call is *lent* until that call settles. The caller does not free it, return it to a pool, or
 * change it, and does not look at one that the call writes. That also holds after the caller has given up.
 */

/** CPU-heavy operations on byte arrays. They run on native threads with a lower priority than the event loop's. */
export interface BlockJobs {
  /**
   * Compresses blocks in place. `spans` has a start in `bytes` and a length for each block. A zstd frame shorter than `maxShare` of
   * its block replaces the block's beginning and its length. Other blocks stay as they are. Resolves to the processor time that it took, in
   * milliseconds.
   */
  zstdCompressBlocks(bytes: Uint8Array, spans: Uint32Array, level: number, maxShare: number): Promise<number>;
  /** Copies `stored`, or the content of its zstd frames, to the start of `target`. The rest of `target` has arbitrary content. */
  unpackBlock(stored: Uint8Array, isZstd: boolean, target: Uint8Array): Promise<UnpackedBlock>;
  /**
   * Copies spans in their order. Each has `SPAN_FIELDS` numbers: its start in `source`, its start in `target`, its length, and a place for
   * the CRC32C of the copy. The two may be the same memory. `source` may change meanwhile, and the caller then discards the copy.
   */
  copySpans(source: Uint8Array, target: Uint8Array, spans: Uint32Array, wantsCrc: boolean): Promise<void>;
}

export const SPAN_FIELDS = 4;

export interface UnpackedBlock {
  /** The CRC32C of the stored bytes. */
  readonly crc: number;
  /** The length of the content. If that exceeds the target, nothing was copied. */
  readonly rawBytes: number;
  /** Why the zstd frames do not decode, or do not fit. */
  readonly failure?: string | undefined;
}

export interface Jobs extends BlockJobs {
  /** Starts a job, which is an object on the job thread. Nothing happens before its first step. `input` is copied. */
  start<Input, Job extends JobSteps>(kind: JobKind<Input, Job, never>, input: Input): RunningJob<Job>;
}

/** `broker/jobs/job-kinds.ts` lists all kinds, and `broker/jobs/job-tools.ts` makes their tools. */
export interface JobKind<Input, Job extends JobSteps, Tools> {
  readonly name: string;
  readonly begin: (input: Input, tools: Tools) => Job;
}

/**
 * Each other method is a *step*, with one argument and an optional signal. Its argument and its result are plain data and Uint8Arrays. An
 * array in the result is a part of a lent one, or is given to the caller. A step that takes over a few milliseconds awaits `TimeSlices`,
 * because all jobs share one thread.
 */
export interface JobSteps {
  /** Called once, when no step is running. */
  close(): void;
}

type InputOf<Step> = Step extends (input: infer Input, signal: AbortSignal) => unknown ? Input : never;
type ResultOf<Step> = Step extends (input: never, signal: AbortSignal) => infer Result ? Awaited<Result> : never;

export interface RunningJob<Job> {
  /**
   * Settles when the job is done with the lent arrays, also after `signal` has aborted. A Trouble arrives as a Trouble. Of other errors the
   * name, the message, the code and the cause arrive, but not the class.
   */
  step<Name extends Exclude<keyof Job, "close"> & string>(
    name: Name,
    input: InputOf<Job[Name]>,
    signal?: AbortSignal,
  ): Promise<ResultOf<Job[Name]>>;
  /** Closes the job. Running steps finish first, and later ones are rejected. */
  close(): void;
}
