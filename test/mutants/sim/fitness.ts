/** Planted bugs in how a broker that serves nobody is found. */
import type { Mutant } from "../mutant.ts";

const STORE_TESTS = ["test/sim/machines/store-faults.test.ts"];
const SHARED_TESTS = ["test/sim/machines/shared-faults.test.ts"];
const CLIENT_TESTS = ["test/sim/machines/unreachable.test.ts"];
const OVERLOAD_TESTS = ["test/sim/overload/overload.test.ts"];

export const FITNESS_MUTANTS: readonly Mutant[] = [
  {
    name: "unwritable-broker-answers",
    scenario: "machines-s3-writes-fail",
    minutes: 3,
    harm: "a broker that acknowledges nothing answers each suspicion through the controller, and keeps its partitions",
    file: "src/cluster/takeover/suspicions.ts",
    find: "    if (this.#options.isYielding()) return;\n",
    replace: "",
  },
  {
    name: "move-proves-nothing",
    scenario: "machines-s3-clients-shut-out",
    minutes: 5,
    harm: "a broker that clients cannot reach keeps the partitions that were moved to it",
    file: "src/partition/traffic.ts",
    find: "    return uses;",
    replace: "    return uses & 0;",
  },
  {
    name: "idle-broker-vouches-blindly",
    tests: STORE_TESTS,
    harm: "an outage of one folder for all brokers fences the busy ones",
    file: "src/cluster/fitness/store-checks.ts",
    find: "const failure = await probe.write(side, bytes);",
    replace: "const failure = side === side ? undefined : await probe.write(side, bytes);",
  },
  {
    name: "lucky-probe-is-proof",
    tests: ["test/unit/cluster/fitness/store-fault.test.ts"],
    harm: "a bucket that rejects a share of all requests gets a healthy broker marked",
    file: "src/cluster/fitness/store-fault.ts",
    find: "    if (!isAble) {",
    replace: "    if (!isAble && false) {",
    also: [{ find: "count: 12, slowCount", replace: "count: 2, slowCount" }],
  },
  {
    name: "full-wal-is-unready",
    tests: SHARED_TESTS,
    harm: "in a long outage of the bucket, a load balancer has no broker for a new consumer",
    file: "src/broker/broker.ts",
    find: ' && state.kind !== "wal-full") problems',
    replace: ") problems",
  },
  {
    name: "no-producer-ids-in-reserve",
    tests: SHARED_TESTS,
    harm: "no idempotent producer can start in an outage of the bucket",
    file: "src/broker/broker.ts",
    find: "    metadata.keepProducerIds();\n",
    replace: "",
  },
  {
    name: "quarantine-forgotten",
    tests: STORE_TESTS,
    harm: "a broker that was fenced because it cannot write receives partitions after its restart",
    file: "src/controller/registration.ts",
    find: "readQuarantine(draft, registration) !== undefined",
    replace: "readQuarantine(draft, registration) === null",
  },
  {
    name: "mute-controller-keeps-its-changes",
    tests: STORE_TESTS,
    harm: "a controller that cannot write never commits an upload again",
    file: "src/controller/controller.ts",
    find: "if (wasOverdue) this.#returnToAskers",
    replace: "if (wasOverdue && false) this.#returnToAskers",
  },
  {
    name: "yielding-owner-changes-holder",
    tests: STORE_TESTS,
    harm: "a mirror that cannot upload escapes each takeover by moving its copy",
    file: "src/cluster/sides/side-manager.ts",
    find: ' === "peer" && this.#options.isYielding()) return;',
    replace: ' === "peer" && false) return;',
  },
  {
    name: "silence-convicts",
    tests: CLIENT_TESTS,
    harm: "a healthy broker whose clients have paused is called unreachable",
    file: "src/cluster/fitness/reachability.ts",
    find: "    if (!resumed.some(({ hasWaited }) => hasWaited)) return;\n",
    replace: "",
  },
  {
    name: "everything-admitted",
    tests: OVERLOAD_TESTS,
    harm: "a small producer waits behind the whole backlog of a full network",
    file: "src/flow/admission.ts",
    find: "return fits && this.catchUp.mayProduce && !this.#bottleneck.mustAwaitUploads();",
    replace: "return fits || true;",
  },
  {
    name: "producers-never-give-way",
    tests: OVERLOAD_TESTS,
    harm: "groups that are behind catch up much later on a full network",
    file: "src/flow/admission.ts",
    find: "fits && this.catchUp.mayProduce &&",
    replace: "fits &&",
  },
];
