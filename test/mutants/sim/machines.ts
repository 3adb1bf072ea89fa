/**
 * Planted bugs in sides, takeovers between machines and the answers of zombies, which the simulator's clients must notice.
 */
import type { Edit, Mutant } from "../mutant.ts";

const SEAL = "src/storage/wal/sides/bucket-seal.ts";
const REMOTE_SIDES = "src/storage/wal/sides/remote-sides.ts";
const SWEEP = "src/controller/gc/wal-sweep.ts";
const HOLDER = "src/cluster/replicas/region-holder.ts";
const PLAN = "src/recovery/takeover-plan.ts";
const RENEWAL = "src/broker/start/wal-renewal.ts";
const FETCH = "src/api/fetch/fetch-wait.ts";

const SCAN_WITHOUT_SEAL = {
  file: HOLDER,
  find: '    await replica?.close(REPLICA_FAILURES.closed, "it was sealed for a failover");\n',
  replace: "",
} satisfies Edit;

const SNAPSHOT_TRUSTED = {
  file: PLAN,
  find: "if ((device === undefined || order.doubtsDevice === true) && mayRun(step))",
  replace: "if (device === undefined && mayRun(step))",
} satisfies Edit;

const DEVICE_ALONE = {
  file: PLAN,
  find: "const sources = await awaitOtherSide(",
  replace: "const sources = device !== undefined && !isEmpty ? [device] : await awaitOtherSide(",
} satisfies Edit;

const FORMER_WAL_FORMATTED = {
  file: RENEWAL,
  find: "  if (remoteWal !== undefined) return isInUse(remoteWal);\n",
  replace: "  if (remoteWal !== undefined) return false;\n",
} satisfies Edit;

export const MACHINE_MUTANTS: readonly Mutant[] = [
  {
    name: "seal-without-fence",
    scenario: "machines-s3-zombie-writes",
    harm: "a takeover takes the end of a listing for the end of the side, and the owner acknowledges later objects",
    file: SEAL,
    find: "    let found = await this.#found.get(lsn);\n",
    replace: '    let found = await this.#found.get(lsn);\n    if (found === undefined) return "fence";\n',
  },
  {
    name: "fence-behind-last-object",
    scenario: "machines-s3-put-overtaken",
    harm: "the fence is put behind the highest key, and the owner acknowledges a lower one that was still on its way",
    file: SEAL,
    find: "      const found = await this.#findOrFence(lsn);\n",
    replace: `      const last = this.#found.has(lsn) ? undefined : (await this.#listBehind(lsn)).at(-1);
      if (last !== undefined) return this.#findOrFence(last.endLsn).then(() => ({ objects, endLsn: lsn }));
      const found = await this.#findOrFence(lsn);\n`,
  },
  {
    name: "fence-swept",
    scenario: "machines-s3-put-overtaken",
    harm: "the sweep deletes a fence, and a former owner creates that key and acknowledges it",
    file: SWEEP,
    find: " && !isFence(object)) yield",
    replace: ") yield",
  },
  {
    name: "fence-taken-for-own-put",
    scenario: "machines-s3-put-overtaken",
    harm: "an owner takes the 412 of a fence for its own earlier PUT, and acknowledges",
    file: "src/storage/wal/sides/bucket-writer.ts",
    find: "return Buffer.compare(found, bytes) === 0;",
    replace: "return true;",
  },
  {
    name: "expired-object-ends-side",
    scenario: "machines-mirror-second-object-expires",
    harm: "a deleted object is taken for the end of the side, and all records behind it are lost",
    file: SEAL,
    find: " && !behind.some(({ durableLsn }) => durableLsn > lsn)",
    replace: "",
  },
  {
    name: "copy-crosses-cut",
    scenario: "machines-mirror-second-change-during-upload",
    harm: "the committed position falls inside an object of a new side, and a takeover loses the rest of that object",
    file: REMOTE_SIDES,
    find: "    for (const cut of this.#cuts) to.side.noteCut(cut);\n",
    replace: "",
  },
  {
    name: "listed-side-given-up-early",
    scenario: "machines-peer-zombie-writes",
    harm: "an owner stops waiting for its holder before set-side is certain, and the holder takes over from its short copy",
    file: REMOTE_SIDES,
    find: "Math.min(this.#listed.durableLsn, this.#joined?.durableLsn ?? Infinity)",
    replace:
      '(this.#change?.step === "proposed" ? this.#change.to.durableLsn : Math.min(this.#listed.durableLsn, this.#joined?.durableLsn ?? Infinity))',
  },
  {
    name: "side-listed-before-complete",
    scenario: "machines-mirror-second-new-side-lags",
    harm: "set-side is sent while the new side still lacks released commits",
    file: REMOTE_SIDES,
    find: "    await to.until(() => to.durableLsn >= this.#releasedLsn);\n",
    replace: "",
  },
  {
    name: "proposed-side-not-awaited",
    scenario: "machines-mirror-second-set-side-unanswered",
    minutes: 1.5,
    harm: "while set-side has no answer, the owner acknowledges what only the former side has",
    file: REMOTE_SIDES,
    find: 'this.#change?.step === "copying" ? undefined : this.#change?.to;',
    replace: 'this.#change?.step === "joining" ? this.#change.to : undefined;',
  },
  {
    name: "takeover-of-former-side",
    scenario: "machines-peer-fence-after-change",
    harm: "a takeover is accepted from a copy that its owner has left",
    file: "src/controller/takeover-rules.ts",
    find: 'source.kind === "device" || source.number === remoteWal.side.number;',
    replace: "true;",
  },
  {
    ...SCAN_WITHOUT_SEAL,
    name: "copy-scanned-unsealed",
    scenario: "machines-peer-holder-takes-writer",
    harm: "a holder has its copy scanned without refusing the owner first",
    hiddenBy: "the holder also refuses the owner and closes its stream when its image shows the fence: copy-written-during-scan",
  },
  {
    ...SCAN_WITHOUT_SEAL,
    name: "copy-written-during-scan",
    scenario: "machines-peer-holder-takes-writer",
    harm: "a holder answers writes while its copy is scanned",
    also: [
      { find: 'status?.kind === "listed" && status.isOwnerFenced', replace: "false" },
      { file: "src/peer/network-peers.ts", find: "      this.streams.closeAll(nodeId);\n", replace: "" },
      // A replica that is not sealed has no noted end, so the takeover would wait 45 s for the device.
      { file: PLAN, find: "? 0 : step.sideWaitMs;", replace: "? 0 : 0;" },
    ],
  },
  {
    name: "side-without-header-is-empty",
    scenario: "machines-mirror-second-side-emptied",
    harm: "a side whose objects are all gone is taken for an empty tail",
    file: "src/recovery/wal-sources.ts",
    find: "await readSideHeader(",
    replace: `await ((...args) => readSideHeader(...args).catch(async (error) => {
      if (error.code !== "wal-not-reachable") throw error;
      return { ...(await reachNothing({ world, broker })).header, walEpoch: 1, regionBlocks: 0, maxCommitBlocks: 64 };
    }))(`,
  },
  {
    name: "restart-formats-copies",
    scenario: "machines-peer-holder-restarts",
    minutes: 0.3,
    harm: "a holder that restarts uploads nothing and formats its whole device, with the only copy of a lost broker's WAL",
    file: RENEWAL,
    find: "if (regionBlocks !== header.regionBlocks) await eraseReplicas(",
    replace: "await eraseReplicas(",
    also: [{ file: RENEWAL, find: "if (!header.regionBlocks) return;", replace: "if (header !== undefined) return;" }],
  },
  {
    name: "newer-side-swept",
    scenario: "machines-mirror-second-sweep-meets-new-side",
    harm: "a sweep deletes every side but the one that its image lists, also a newer one",
    file: SWEEP,
    find: "sideNumber < belowSide",
    replace: "sideNumber !== belowSide",
  },
  {
    ...SNAPSHOT_TRUSTED,
    name: "snapshot-proves-death",
    scenario: "machines-mirror-second-snapshot-evacuated",
    harm: "the free lock of a volume's snapshot is taken for the end of its broker",
    hiddenBy: "the remote side is read too, so the living broker is fenced without a loss: snapshot-evacuated",
  },
  {
    ...SNAPSHOT_TRUSTED,
    name: "snapshot-evacuated",
    scenario: "machines-mirror-second-snapshot-evacuated",
    harm: "an old snapshot of a volume is evacuated in the place of a living broker's WAL",
    also: [DEVICE_ALONE],
  },
  {
    ...DEVICE_ALONE,
    name: "device-trusted-alone",
    scenario: "machines-peer-side-damaged",
    harm: "a damaged last commit on the owner's device is taken for a torn write, although the holder has it",
  },
  {
    name: "found-copy-trusted-alone",
    scenario: "machines-peer-side-damaged",
    harm: "a holder that has lost power takes over from its damaged copy, and does not wait for the owner's device",
    file: "src/recovery/side-wait.ts",
    find: "if (reached.some(({ notesEnd }) => notesEnd)) return reached;",
    replace: 'if (reached.some(({ claim }) => claim.kind !== "device")) return reached;',
  },
  {
    name: "holder-leaves-with-only-copy",
    scenario: "machines-peer-two-lost-holder-drains",
    harm: "a holder exits with 0 while a lost owner's records are only on its volume",
    file: "src/cluster/replicas/replica-uploads.ts",
    find: "this.#isListed(replica) && !this.#uploaded.has(replica)",
    replace: "replica === undefined",
  },
  {
    ...FORMER_WAL_FORMATTED,
    name: "restart-skips-evacuation",
    scenario: "machines-peer-holder-restarts",
    harm: "a restart formats its device without evacuating the WAL on it",
    hiddenBy: "the controller refuses the registration until a recovering broker has read the remote side: restart-continues-partitions",
  },
  {
    ...FORMER_WAL_FORMATTED,
    name: "restart-continues-partitions",
    scenario: "machines-peer-holder-restarts",
    harm: "a restart continues its partitions on a new WAL, and the tail of the former one is never read",
    also: [
      {
        file: "src/controller/registration.ts",
        find: "  const remoteWalVerdict = judgeRemoteWal(draft, registration);\n  if (remoteWalVerdict !== undefined) return remoteWalVerdict;\n",
        replace: `  const remoteWalVerdict = judgeRemoteWal(draft, registration);
  if (remoteWalVerdict !== undefined && remoteWalVerdict.kind !== "unretired") return remoteWalVerdict;\n`,
      },
      {
        file: "src/controller/registration.ts",
        find: "  if (isReplaceable) evaluation.moveToWal(current.walId, nodeId, walId);\n",
        replace: `  if (isReplaceable || remoteWalVerdict !== undefined) evaluation.moveToWal(current.walId, nodeId, walId);
  if (remoteWalVerdict !== undefined) retireWal(evaluation, current.walId);\n`,
      },
    ],
  },
  {
    name: "markers-before-release",
    scenario: "machines-s3-coordinator-lost-unreleased",
    harm: "a commit marker is written while the decision is not released, and a takeover loses the decision",
    file: "src/transaction/transaction-shard.ts",
    find: "    const failure = this.#append(entry, next, () => {\n      const complete",
    replace: `    const isCommit = next.state === "PrepareCommit";
    const early = { ...identityOf(next), isCommit, coordinatorEpoch: this.#log.log.leaderEpoch, transactionVersion: next.clientVersion };
    void this.#options.markers.write(early, [...next.partitions.values()], this.#closing.signal);
    const failure = this.#append(entry, next, () => {\n      const complete`,
  },
  {
    name: "answers-unconfirmed",
    scenario: "machines-s3-zombie-wakes",
    harm: "a zombie that has its lease answers OffsetFetch from memory",
    file: "src/api/fencing/answer-rules.ts",
    find: "const isCurrent = isHarmless || (",
    replace: 'const isCurrent = isHarmless || handler.api.name === "OffsetFetch" || (',
  },
  {
    name: "out-of-range-unconfirmed",
    scenario: "machines-peer-zombie-wakes",
    harm: "a zombie tells a consumer that has read from the new leader to reset its offset",
    file: FETCH,
    find: "if (resets.length > 0 && !(await confirmations.confirm()))",
    replace: "if (false)",
  },
  {
    name: "verification-unconfirmed",
    scenario: "machines-s3-zombie-verifies",
    minutes: 2,
    harm: "a zombie verifies a batch of a transaction that its successor has aborted, and the batch never gets a marker",
    file: "src/transaction/confirmed-peers.ts",
    find: "(reply) => isSafeIfStale?.(request, reply) === true",
    replace: "() => true",
  },
  {
    name: "lease-never-ends",
    scenario: "machines-s3-zombie-wakes",
    harm: "a zombie keeps its consumers with empty fetches for ever",
    file: "src/cluster/lease.ts",
    find: "clock.monotonicMs() - LEASE_MS;",
    replace: "-1;",
  },
  {
    name: "lease-renewed-by-failed-check",
    scenario: "express-zombie-wakes",
    minutes: 2,
    harm: "a zombie that cannot read its zone bucket keeps its consumers with empty fetches for ever",
    file: "src/cluster/lease.ts",
    find: ".then(renew, ignoreTrouble)",
    replace: ".then(renew, renew)",
  },
  {
    name: "seal-check-overlooks-fences",
    scenario: "express-zombie-only-reads",
    minutes: 2,
    harm: "a zombie renews its lease from a sealed replica, and tells its clients where its logs end",
    file: "src/storage/wal/sides/seal-check.ts",
    find: "  await Promise.all([...openPuts, refuseFence(nextLsn), refuseFence(HIGHEST_LSN)]);\n",
    replace: "",
  },
  {
    name: "short-guard-after-takeover",
    scenario: "machines-s3-first-batch-stranded",
    minutes: 1.2,
    harm: "a new producer's second batch overtakes its first, which waits at a lost machine",
    file: "src/partition/arrivals.ts",
    find: "const AFTER_TAKEOVER_MS = 120_000;",
    replace: "const AFTER_TAKEOVER_MS = 30_000;",
  },
];
