/** Planted bugs of sides in a bucket, and of their sweeps, that unit tests must notice. */
import type { Mutant } from "../mutant.ts";

const SIDES = "src/storage/wal/sides";
const SEAL_TESTS = ["test/unit/storage/wal/sides/bucket-seal.test.ts"];
const SIDE_TESTS = ["test/unit/storage/wal/sides/bucket-side.test.ts"];
const DIRECT_TESTS = ["test/unit/objectstore/s3/direct/s3-direct.test.ts"];
const SWEEP_TESTS = ["test/unit/controller/gc/wal-sweep.test.ts"];

export const BUCKET_SIDE_RULES: readonly Mutant[] = [
  {
    name: "bucket-side-fence-ignores-412",
    harm: "a PUT that lands after the listing is acknowledged and lost",
    file: `${SIDES}/bucket-seal.ts`,
    find: 'if (outcome === "created") return "fence";',
    replace: 'return "fence";',
    tests: SEAL_TESTS,
  },
  {
    name: "bucket-side-ends-at-last-key",
    harm: "a takeover reads past a key that is still in flight, and its partitions go offline",
    file: `${SIDES}/bucket-seal.ts`,
    find: "durableLsn > lsn)",
    replace: "durableLsn >= 0)",
    tests: SEAL_TESTS,
  },
  {
    name: "bucket-side-deleted-key-is-the-end",
    harm: "records behind a deleted object vanish without a report, and the owner is not fenced",
    file: `${SIDES}/bucket-seal.ts`,
    find: "durableLsn > lsn)",
    replace: "durableLsn < 0)",
    tests: SEAL_TESTS,
  },
  {
    name: "bucket-side-412-is-own",
    harm: "a fenced owner acknowledges records that are nowhere",
    file: `${SIDES}/bucket-writer.ts`,
    find: "Buffer.compare(found, bytes) === 0",
    replace: "true",
    tests: SIDE_TESTS,
  },
  {
    name: "direct-create-without-condition",
    harm: "a fenced owner overwrites its fence, and acknowledges records that no takeover reads",
    file: "src/objectstore/s3/direct/s3-signer.ts",
    find: 'if (isCreate === true) add("if-none-match", "*");',
    replace: "",
    tests: DIRECT_TESTS,
  },
  {
    name: "direct-create-repeated-unseen",
    harm: "a late copy creates a trimmed key again, and nobody deletes it",
    file: "src/objectstore/s3/direct/s3-direct.ts",
    find: 'if (isCreate && name !== "NotConnected") throw error;',
    replace: "",
    tests: DIRECT_TESTS,
  },
  {
    name: "bucket-side-writes-without-lease",
    harm: "an owner that cannot read the log stays ahead of its takeover",
    file: `${SIDES}/bucket-side.ts`,
    find: "const isLeased = hasLease();",
    replace: "const isLeased = true;",
    tests: SEAL_TESTS,
  },
  {
    name: "bucket-side-keeps-fast-pace-in-doubt",
    harm: "an owner that is cut off stays ahead of its takeover until its lease ends",
    file: `${SIDES}/bucket-side.ts`,
    find: "isDoubted ? DOUBTED_PACE : this.#options",
    replace: "this.#options",
    tests: ["test/sim/machines/express.test.ts"],
  },
  {
    name: "bucket-side-object-crosses-cut",
    harm: "a takeover fences a key that the owner never uses",
    file: `${SIDES}/bucket-side.ts`,
    find: " || this.#cuts.has(commit.lsn)",
    replace: "",
    tests: SIDE_TESTS,
  },
  {
    name: "bucket-side-ring-overwrites-tail",
    harm: "without a device, records are overwritten before their upload",
    file: "src/storage/wal/group-commit-wal.ts",
    find: "options.ring.capacityBlocks - options.largestCommitBlocks :",
    replace: "2 * options.ring.capacityBlocks :",
    tests: SIDE_TESTS,
  },
  {
    name: "bucket-side-fence-swept",
    harm: "an owner that wakes after the sweep acknowledges records that are lost",
    file: "src/controller/gc/wal-sweep.ts",
    find: " && !isFence(object)",
    replace: "",
    tests: SWEEP_TESTS,
  },
  {
    name: "bucket-side-swept-while-filled",
    harm: "a mirror changes to a side that has lost its first objects",
    file: "src/controller/gc/wal-sweep.ts",
    find: "sideNumber < belowSide",
    replace: "sideNumber !== belowSide",
    tests: SWEEP_TESTS,
  },
  {
    name: "bucket-side-removed-id-chosen",
    harm: "a new broker gets the node id of a removed one, whose volume may return",
    file: "src/controller/node-id.ts",
    find: "      await log.readToEnd();\n",
    replace: "",
    tests: SWEEP_TESTS,
  },
];
