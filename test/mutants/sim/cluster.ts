/** Planted bugs of several brokers: how partitions change hands. */
import type { Mutant } from "../mutant.ts";

const STORAGE = "src/storage/local-storage.ts";
const REGISTRY = "src/partition/partition-registry.ts";

export const CLUSTER_MUTANTS: readonly Mutant[] = [
  {
    name: "new-topic-unknown",
    scenario: "cluster",
    minutes: 0.02,
    harm: "a broker refuses what is sent to a topic that another has just created, and takes what comes behind it",
    file: "src/api/produce/unknown-topics.ts",
    find: "= this.#services.metadata.readOn();",
    replace: "= undefined as Promise<void> | undefined;",
    also: [
      {
        file: "src/api/handlers/00-produce.ts",
        find: "if (answer.errorCode !== ErrorCodes.NONE) this.order.noteEarly(",
        replace: "if (index < 0) this.order.noteEarly(",
      },
      // So that it is met often, brokers learn of a new topic only by their polls.
      {
        file: "src/cluster/membership.ts",
        find: "if (image.controllerNodeId === nodeId) tellNewSlot(",
        replace: "if (nodeId < 0) tellNewSlot(",
      },
    ],
  },
  {
    name: "dead-tail-dropped",
    scenario: "cluster",
    harm: "what a dead broker had not uploaded is dropped when its partitions are handed over",
    file: "src/recovery/evacuation.ts",
    find: "if (ownership.leaderEpochOf(id.topicId, id.partition) === undefined) storage",
    replace: "if (id.partition >= 0) storage",
    also: [{ file: STORAGE, find: "    if (this.#ranges.getOwner(id)?.walId === this.#wal.walId) return;\n", replace: "" }],
  },
  {
    name: "hand-over-while-written",
    scenario: "cluster",
    harm: "a partition is written to while it is handed over",
    file: REGISTRY,
    find: "      this.#logs.get(id.topicId)?.get(id.partition)?.freeze();\n",
    replace: "",
    also: [
      { find: "      this.#frozen.set(key, { ended, end, timer, isHandedOver: false });\n", replace: "" },
      { find: "    return this.#frozen.has(streamKey(id));", replace: "    return id.partition >= 0;" },
    ],
  },
  {
    name: "hand-over-above-committed",
    scenario: "cluster",
    harm: "a partition is handed over although its newest records lie only in the old owner's WAL",
    file: "src/controller/evaluate.ts",
    find: "    if (partition.committedEndOffset !== endOffset) return false;\n",
    replace: "    if (endOffset < 0) return false;\n",
    also: [
      {
        file: "src/partition/hand-over.ts",
        find: "if (storage.getWaitingBytes(ids) > 0) {",
        replace: "if (storage.getWaitingBytes(ids) < 0) {",
      },
    ],
  },
  {
    name: "earlier-ownership-recovered",
    scenario: "cluster",
    harm: "a recovering broker takes records of an earlier ownership for the partition's newest",
    file: "src/storage/stream/recovered-tails.ts",
    find: "    return leaderEpoch === owner.leaderEpoch && owner.walId === walId;",
    replace: "    return walId.length > 0;",
  },
  {
    name: "half-tail-handed-over",
    scenario: "cluster",
    harm: "the new owner of a partition is named when the first part of its tail is in the bucket, not the last",
    file: "src/storage/upload/uploader.ts",
    find: "const role = i === plans.length - 1 ? last : roles.inner;",
    replace: "const role = { ...(i === plans.length - 1 ? last : roles.inner), onCommitting: i === 0 ? last.onCommitting : undefined };",
    also: [
      // So that small tails have several parts too.
      {
        find: "planParts(runs, totalBytes, uploadSizeBytes)",
        replace: "planParts(runs, totalBytes, isUrgent ? 4096 : uploadSizeBytes)",
      },
      {
        file: "src/controller/evaluate.ts",
        find: "    if (partition.committedEndOffset !== endOffset) return false;\n",
        replace: "    if (endOffset < 0) return false;\n",
      },
    ],
  },
  {
    name: "moving-partition-goes-on",
    scenario: "cluster",
    harm: "a broker writes on to a partition when it does not know yet whether its hand-over was accepted",
    file: "src/partition/hand-over.ts",
    find: "      if (batch.answer === undefined) {",
    replace: "      if (batch.frozen.length > 0) {",
    // So that it is met often.
    also: [{ find: "const FREEZE_LIMIT_MS = 2_000;", replace: "const FREEZE_LIMIT_MS = 20;" }],
  },
  {
    name: "earlier-log-continued",
    scenario: "cluster-moves",
    minutes: 0.5,
    harm: "a partition that comes back to a broker goes on where that broker left it",
    file: STORAGE,
    find: "    if (options.leaderEpoch > log.leaderEpoch) {",
    replace: "    if (options.leaderEpoch < log.leaderEpoch) {",
    also: [
      { find: "    if (stream.log.isCommitted) this.#forget(stream.log);\n", replace: "" },
      {
        find: "    if (options.committedEndOffset > log.durableEndOffset || options.leaderEpoch < log.leaderEpoch) {",
        replace: "    if (options.leaderEpoch < log.leaderEpoch) {",
      },
    ],
  },
  {
    name: "held-producers-forgotten",
    scenario: "cluster-moves",
    minutes: 0.5,
    harm: "producers that waited for the end of a hand-over are never told the new leader",
    file: REGISTRY,
    find: "      hold?.end();\n",
    replace: "",
    also: [{ find: "      for (const id of lost) this.#frozen.get(streamKey(id))?.end();\n", replace: "" }],
  },
  {
    name: "long-polls-left-behind",
    scenario: "cluster-moves",
    harm: "a long poll sleeps on at the old owner of a partition while its new owner takes records",
    file: "src/partition/partition-log.ts",
    find: "    this.#isServing = false;\n    this.#wakeAll();",
    replace: "    this.#isServing = false;",
  },
  {
    name: "lock-not-held",
    scenario: "cluster",
    harm: "a WAL is taken from a broker that lives",
    file: "test/sim/world/sim-disk.ts",
    find: "    if (this.isLocked ? this.holder?.isOpen === true : process.number < this.youngest)",
    replace: "    if (!this.isLocked && process.number < this.youngest)",
    also: [
      { find: "    this.holder?.fence();\n", replace: "" },
      { file: "src/machine/process-fencer.ts", find: "    neighbours.kill(member);\n", replace: "" },
    ],
  },
  {
    name: "snapshots-of-others-ignored",
    scenario: "cluster",
    harm: "brokers that take snapshots in turn delete what each other's snapshots need",
    file: "src/metadata/log/snapshots.ts",
    find: "newest?.chunks.filter(({ key }) => listing.chunkKeys.has(key))",
    replace: "newest?.chunks",
    also: [
      { find: "    const newest = await this.#findNewestOf(listing);\n", replace: "    const newest = this.#newest;\n" },
      {
        find: "staying.flatMap((manifest) => manifest.chunks.map((chunk) => chunk.key))",
        replace: "(this.#newest ?? staying[0])!.chunks.map((chunk) => chunk.key)",
      },
      { find: "manifest.chunks.every(({ key }) => listing.chunkKeys.has(key)) && ", replace: "" },
      { file: "src/controller/log-poller.ts", find: "      if (this.#isShared) await log.findSnapshot();\n", replace: "" },
      // Chunks that stay the same, after minutes and not after days.
      { file: "src/metadata/log/snapshot-format.ts", find: "OBJECTS_PER_CHUNK = 16_384", replace: "OBJECTS_PER_CHUNK = 4" },
    ],
  },
  {
    name: "markers-stay-here",
    scenario: "cluster-transactions",
    harm: "the end of a transaction does not reach partitions of other brokers",
    file: "src/transaction/cluster-marker-writer.ts",
    find: "(index) => this.findOwner(partitions[index]!));",
    replace: "(index) => (index < 0 ? this.findOwner(partitions[index]!) : this.options.nodeId));",
  },
  {
    name: "blank-wal-taken-for-lost-one",
    scenario: "cluster",
    harm: "a broker that comes back with a blank WAL serves partitions whose newest records lie in the lost one, and gives them away",
    file: "src/metadata/image.ts",
    find: " || owner.walId !== ownerWalId",
    replace: "",
    also: [
      {
        file: "src/controller/evaluate.ts",
        find: "partition.leaderEpoch !== leaderEpoch || partition.ownerWalId !== asker.walId) return false;",
        replace: "partition.leaderEpoch !== leaderEpoch || partition.ownerNodeId !== asker.nodeId) return false;",
      },
    ],
  },
  {
    name: "late-request-ends-broker",
    scenario: "cluster-bystanders",
    harm: "a request that arrives late, after its sender has asked somebody else, ends the broker that receives it",
    file: "src/controller/controller.ts",
    find: '  if (sequence !== asker.lastSequence + 1) return { kind: "stale" };',
    replace: '  if (sequence !== asker.lastSequence + 1) throw new Error("planted");',
  },
  {
    name: "acts-before-image",
    scenario: "cluster-bystanders",
    harm: "a broker acts on the answer to its change before its own image shows it",
    file: "src/controller/broker-channel.ts",
    find: '        await this.#reach(answer.slot, this.#abort.signal);\n        assert(answer.kind === "outcomes"',
    replace: '        assert(answer.kind === "outcomes"',
    // Usually the answer brings its slot along, and the image is current before anybody acts. Now the slot must come from the bucket.
    also: [
      { file: "src/controller/controller-client.ts", find: "  if (copy !== undefined) log.accept(copy).catch(() => {});\n", replace: "" },
    ],
  },
  {
    name: "busy-broker-replaced",
    scenario: "cluster-bystanders",
    harm: "a broker that others do not reach is replaced, although it lives",
    file: "src/machine/process-fencer.ts",
    find: '    if (condition === "running") return',
    replace: '    if (condition === "running" && nodeId < 0) return',
    also: [
      {
        file: "src/recovery/evacuation.ts",
        find: "    const { machineId } = world.describeProcess(config);",
        replace:
          "    await cluster.register({ walId: broker.walId, rack: broker.rack, listeners: [], member: image.getMember(nodeId)! });\n    const { machineId } = world.describeProcess(config);",
      },
    ],
  },
  {
    name: "failed-takeover-ends-broker",
    scenario: "cluster-bystanders",
    harm: "a dead broker's records cannot be recovered, and that ends the brokers that try, one after the other",
    file: "src/cluster/takeover/takeover.ts",
    find: "    const exitCode = await evacuators.evacuate(order, { onNews, onStatus, relay: metadata.relay }, open.watchdog?.abort.signal);\n",
    replace:
      '    const exitCode = await evacuators.evacuate(order, { onNews, onStatus, relay: metadata.relay }, open.watchdog?.abort.signal);\n    if (exitCode !== 0) throw new Error("planted");\n',
  },
  {
    name: "start-gives-up",
    scenario: "cluster-bystanders",
    harm: "a broker that is started again while its partitions are given away ends, and is missing for good",
    file: "src/broker/start/device-lock.ts",
    find: "(isShared ? config",
    replace: "(isShared && config.nodeId < 0 ? config",
  },
  {
    name: "controllers-fight",
    scenario: "cluster-moves",
    minutes: 0.5,
    harm: "each broker elects itself for each change",
    file: "src/controller/controller-client.ts",
    find: 'request.kind === "changes" ? submit(CONTROLLER, request)',
    replace: 'request.kind === "register" ? submit(CONTROLLER, request)',
  },
  {
    name: "new-owner-reads-batches",
    scenario: "cluster-far-moves",
    harm: "checkpoints are rare, and the new owner of a partition reads a thousand batches from the bucket before it serves",
    file: "src/partition/checkpoint-schedule.ts",
    find: "sizeBytes <= this.#bytes * CHECKPOINT_SHARE || ",
    replace: "",
    also: [{ find: "const isWanted = force ||", replace: "const isWanted = (force && sizeBytes < 0) ||" }],
  },
  {
    name: "outsider-is-a-broker",
    scenario: "cluster-outsider",
    harm: "whoever can read the bucket can speak as a broker",
    file: "src/peer/network-peers.ts",
    find: "if (place.fingerprint === fingerprint) return nodeId;\n    return undefined;",
    replace: "if (place.fingerprint === fingerprint) return nodeId;\n    return [...this.clients.keys()][0];",
  },
];
