/** Planted bugs of holders and peer sides that unit tests and scripted hosts must notice. */
import type { Edit, Mutant } from "../mutant.ts";

const HOLDER = "src/cluster/replicas/region-holder.ts";
const WRITER = "src/storage/wal/regions/replica-writer.ts";
const HOLDER_TESTS = ["test/unit/cluster/replicas/region-holder.test.ts"];
const START_TESTS = ["test/sim/machines/holder.test.ts"];

/** The uploads fail without a sign. Otherwise a start saves the replicas on its device in the bucket before it can erase them. */
const REPLICAS_NOT_SAVED: readonly Edit[] = [
  { find: "  if (!header.regionBlocks) return;", replace: "  if (header.walEpoch >= 0) return;" },
  { find: "    if (regionBlocks !== header.regionBlocks) await saveReplicas(device, header, image, tools);\n", replace: "" },
];

const VOLUME_TESTS = ["test/sim/machines/slow-volumes.test.ts"];

export const COPY_RULES: readonly Mutant[] = [
  {
    name: "volume-judged-alone",
    harm: "all replicas move although all volumes are equally slow",
    file: "src/cluster/load/volume-watch.ts",
    find: "SLOW_WRITE.timesOthers * usualMs",
    replace: "0",
    tests: VOLUME_TESTS,
  },
  {
    name: "owner-blamed-for-holder",
    harm: "a slow holder makes its owner look slow too, so neither is marked",
    file: "src/cluster/load/health-watch.ts",
    find: 'if (getSideKind() !== "peer") this',
    replace: "this",
    tests: VOLUME_TESTS,
  },
  {
    name: "copy-seal-does-not-wait",
    harm: "a write of the owner lands in the copy during its scan",
    file: "src/cluster/replicas/held-replica.ts",
    find: "        await stopped;\n",
    replace: "",
    tests: HOLDER_TESTS,
  },
  {
    name: "copy-offered-while-open",
    harm: "the owner acknowledges records that the takeover has not read",
    file: HOLDER,
    find: '    await replica?.close(REPLICA_FAILURES.closed, "it was sealed for a failover");\n',
    replace: "",
    tests: HOLDER_TESTS,
  },
  {
    name: "copy-listed-side-begins-again",
    harm: "an empty copy takes the place of the listed one after a restart",
    file: HOLDER,
    find: 'judgeReplica(metadata.image, header).kind !== "unlisted" || this.#findPlace(walId, side.number) !== undefined',
    replace: 'judgeReplica(metadata.image, header).kind === "obsolete"',
    tests: HOLDER_TESTS,
  },
  {
    name: "copy-open-after-the-fence",
    harm: "an owner that was taken over from its volume still acknowledges",
    file: HOLDER,
    find: "&& status.isOwnerFenced)",
    replace: "&& this.#isClosed)",
    tests: HOLDER_TESTS,
  },
  {
    name: "copy-of-any-side-is-read",
    harm: "a takeover reads a later side in the same region, which nobody has sealed",
    file: "src/recovery/wal-sources.ts",
    find: "header?.side?.number !== sideNumber",
    replace: "header?.side === undefined",
    tests: HOLDER_TESTS,
  },
  {
    name: "copy-unlisted-is-freed",
    harm: "the log lists a copy that its holder has erased",
    file: "src/cluster/replicas/replica-status.ts",
    find: "remoteWal.side.number > side.number",
    replace: "remoteWal.side.number !== side.number",
    tests: HOLDER_TESTS,
  },
  {
    name: "copy-answered-out-of-order",
    harm: "acks a record while an earlier one is not in the copy",
    file: WRITER,
    find: 'first?.state === "durable"',
    replace: 'first !== undefined && first.state !== "waiting"',
    tests: HOLDER_TESTS,
  },
  {
    name: "copy-region-reused-under-a-write",
    harm: "a late write of the former copy overwrites the next one",
    file: HOLDER,
    find: "place.whenFree = replica.free(reason);",
    replace: "void replica.free(reason);",
    tests: HOLDER_TESTS,
  },
  {
    name: "copy-erased-at-start",
    harm: "a holder's restart destroys the only records of a lost broker",
    file: "src/broker/start/wal-renewal.ts",
    find: "if (regionBlocks !== header.regionBlocks) await eraseReplicas",
    replace: "await eraseReplicas",
    also: REPLICAS_NOT_SAVED,
    tests: START_TESTS,
  },
  {
    name: "copy-regions-given-up-at-start",
    harm: "a holder's restart with another wal destroys the only records of a lost broker",
    file: "src/broker/start/wal-renewal.ts",
    find: "(await keepsRegions(step, device)) ? header.regionBlocks : ",
    replace: "",
    also: REPLICAS_NOT_SAVED,
    tests: START_TESTS,
  },
  {
    name: "copy-header-outlives-format",
    harm: "a takeover finds no commit on a formatted volume, and reports an empty tail",
    file: "src/broker/start/wal-renewal.ts",
    find: "if (regionBlocks !== header.regionBlocks) await eraseReplicas(device, regionBlocks);",
    replace: "",
    tests: START_TESTS,
  },
  {
    name: "copy-writes-not-paced-around",
    harm: "a holder's own commits and its copies together exceed the volume's limit",
    file: "src/flow/volume/volume-budget.ts",
    find: "allowed - this.#copyOperationsPerSecond",
    replace: "allowed",
    tests: ["test/unit/flow/volume/volume-budget.test.ts"],
  },
];
