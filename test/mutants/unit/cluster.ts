/** Planted bugs of several brokers that unit tests must notice. Those for the simulator's clients are in `../sim/cluster.ts`. */
import type { Mutant } from "../mutant.ts";

const CONTROLLER_TESTS = ["test/unit/controller/membership.test.ts"];
const WATCH_TESTS = ["test/unit/cluster/takeover/takeover.test.ts"];
const LOCK_TESTS = ["test/sim/evacuation.test.ts"];

export const CLUSTER_RULES: readonly Mutant[] = [
  {
    name: "late-request-ends-controller",
    harm: "a request that arrives late, after its sender has moved on, ends the controller's process",
    file: "src/controller/controller.ts",
    find: '  if (sequence !== asker.lastSequence + 1) return { kind: "stale" };',
    replace: '  if (sequence !== asker.lastSequence + 1) throw new Error("planted");',
    tests: CONTROLLER_TESTS,
  },
  {
    name: "answer-before-image",
    harm: "a broker acts on the answer to its change before its own image shows it",
    file: "src/controller/broker-channel.ts",
    find: '        await this.#reach(answer.slot, this.#abort.signal);\n        assert(answer.kind === "outcomes"',
    replace: '        assert(answer.kind === "outcomes"',
    tests: CONTROLLER_TESTS,
  },
  {
    name: "format-rises-too-early",
    harm: "the cluster's format rises while a broker runs that cannot read it, and that broker ends",
    file: "src/controller/registration.ts",
    find: "state.member.formatLevel >= level",
    replace: "state.member.formatLevel > 0",
    tests: CONTROLLER_TESTS,
  },
  {
    name: "everybody-reigns",
    harm: "each broker elects itself for each change, and they fight for slots",
    file: "src/controller/controller-client.ts",
    find: 'request.kind === "changes" ? submit(CONTROLLER, request)',
    replace: 'request.kind === "register" ? submit(CONTROLLER, request)',
    tests: ["test/unit/controller/controller-client.test.ts"],
  },
  {
    name: "blank-wal-speaks",
    harm: "a broker that has lost its WAL gives partitions away whose newest records lie there",
    file: "src/controller/evaluate.ts",
    find: "partition.leaderEpoch !== leaderEpoch || partition.ownerWalId !== asker.walId) return false;",
    replace: "partition.leaderEpoch !== leaderEpoch || partition.ownerNodeId !== asker.nodeId) return false;",
    tests: CONTROLLER_TESTS,
  },
  {
    name: "busy-taken-for-dead",
    harm: "a broker that is busy, or whose connections are reset, loses its partitions",
    file: "src/machine/process-fencer.ts",
    find: '    if (condition === "running") return',
    replace: '    if (condition === "running" && nodeId < 0) return',
    tests: WATCH_TESTS,
  },
  {
    name: "bad-tail-ends-custodian",
    harm: "records that cannot be recovered end the brokers that try, one after the other",
    file: "src/cluster/takeover/takeover.ts",
    find: "    const exitCode = await evacuators.evacuate(order, { onNews, onStatus, relay: metadata.relay }, open.watchdog?.abort.signal);\n",
    replace:
      '    const exitCode = await evacuators.evacuate(order, { onNews, onStatus, relay: metadata.relay }, open.watchdog?.abort.signal);\n    if (exitCode !== 0) throw new Error("planted");\n',
    tests: WATCH_TESTS,
  },
  {
    name: "moved-without-checkpoint",
    harm: "the new owner of a partition reads megabytes of batches before it serves",
    file: "src/storage/upload/upload-parts.ts",
    find: "takeCheckpoint(isForced)",
    replace: "takeCheckpoint(isForced && log.nextOffset < 0)",
    tests: ["test/unit/partition/hand-over.test.ts"],
  },
  {
    name: "any-certificate-will-do",
    harm: "who can read the bucket can speak as a broker",
    file: "src/peer/network-peers.ts",
    find: "if (place.fingerprint === fingerprint) return nodeId;",
    replace: "if (place.fingerprint.length === fingerprint.length) return nodeId;",
    tests: ["test/unit/peer"],
  },
  {
    name: "peer-calls-share-one-queue",
    harm: "pings wait behind held verifications, so healthy brokers suspect each other",
    file: "src/peer/inbound-connection.ts",
    find: "        const body = await handler(this.nodeId, message.body);",
    replace: `if (this.served++ >= 256) await new Promise<void>((resolve) => this.queue.push(resolve));
      const body = await handler(this.nodeId, message.body).finally(() => {
        this.served--;
        this.queue.shift()?.();
      });`,
    also: [{ find: "  private hasGreeted = false;", replace: "private hasGreeted = false; served = 0; queue: (() => void)[] = [];" }],
    tests: ["test/sim/crowd"],
  },
  {
    name: "registered-before-locked",
    harm: "a broker that lives is replaced before anybody has its WAL",
    file: "src/recovery/evacuation.ts",
    find: "    const { machineId } = world.describeProcess(config);",
    replace:
      "    await cluster.register({ walId: broker.walId, rack: broker.rack, listeners: [], member: image.getMember(nodeId)! });\n    const { machineId } = world.describeProcess(config);",
    tests: LOCK_TESTS,
  },
  {
    name: "start-does-not-wait",
    harm: "a broker that is started again while its partitions are given away gives up",
    file: "src/broker/start/device-lock.ts",
    find: "(isShared ? config",
    replace: "(isShared && config.nodeId < 0 ? config",
    tests: LOCK_TESTS,
  },
];
