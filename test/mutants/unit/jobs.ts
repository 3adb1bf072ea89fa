/** Planted bugs between the event loop and its jobs that unit tests must notice. */
import type { Mutant } from "../mutant.ts";

const STORAGE_TESTS = ["test/unit/storage/storage-jobs.test.ts"];
const BULK_TESTS = ["test/unit/objectstore/http/bulk-requests.test.ts"];
const GATHERED_BLOCK = "src/storage/upload/gathered-block.ts";
const STORE_CALLS = "src/objectstore/http/store-calls.ts";

export const JOB_RULES: readonly Mutant[] = [
  {
    name: "ring-checked-before-the-copy",
    harm: "an object has newer batches in the place of those that the ring overwrote during the copy",
    file: GATHERED_BLOCK,
    find: "      if (wal.isInRing(location)) {",
    replace: "      if (wal.isInRing(location)) {\n((this as any).listed ??= new Set()).add(sequence);",
    also: [{ find: "if (!wal.isInRing(index.location(sequence)))", replace: "if (!(this as any).listed?.has(sequence))" }],
    tests: STORAGE_TESTS,
  },
  {
    name: "read-ends-before-its-job",
    harm: "a late answer is written into memory that holds another block by then",
    file: STORE_CALLS,
    find: "if (returned !== undefined) await returned;",
    replace: 'if (returned !== undefined && operation !== "get") await returned;',
    tests: BULK_TESTS,
  },
  {
    name: "write-ends-before-its-job",
    harm: "an object arrives after its writer has counted it as settled",
    file: STORE_CALLS,
    find: "if (returned !== undefined) await returned;",
    replace: 'if (returned !== undefined && operation === "get") await returned;',
    tests: BULK_TESTS,
  },
  {
    name: "step-ends-with-its-abort",
    harm: "the job thread writes to memory that was freed",
    file: "src/machine/job-thread/job-thread.ts",
    find: 'const onAbort = (): void => this.#post({ type: "abort", step });',
    replace: 'const onAbort = (): void => (this.#post({ type: "abort", step }), reject(signal?.reason));',
    tests: ["test/unit/machine/job-thread/job-thread.test.ts"],
  },
  {
    name: "upload-copied-on-the-loop",
    harm: "producers wait while an upload is copied",
    file: "src/storage/upload/part-builder.ts",
    find: "await jobs.copySpans(wal.ringMemory, object, spans.subarray(0, filled), false);",
    replace:
      "for (let at = 0; at < filled; at += 4) object.set(wal.ringMemory.subarray(spans[at], spans[at] + spans[at + 2]), spans[at + 1]);",
    tests: STORAGE_TESTS,
  },
  {
    name: "upload-sent-from-the-loop",
    harm: "producers wait while an upload is encrypted and sent",
    file: STORE_CALLS,
    find: "bytes.length > BULK_BYTES;",
    replace: "bytes.length > 1e9;",
    tests: BULK_TESTS,
  },
];
