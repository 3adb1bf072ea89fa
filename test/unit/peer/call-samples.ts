/**
 * A request and a reply of every call between brokers, with every optional field and every kind of change.
 *
 * The compiler compares the samples with the types of the calls, and `recorded-frames.test.ts` compares them with the recorded bytes. So a
 * field that is renamed or added fails the type check first, and the test after its sample was corrected.
 */

import { BALANCE } from "../../../src/cluster/balance/planner.ts";
import { GIVE, SHARE } from "../../../src/cluster/balance/round.ts";
import { MISSING_KEYS } from "../../../src/cluster/fitness/missing-keys.ts";
import { CHECK } from "../../../src/cluster/fitness/store-checks.ts";
import { AVERAGES, INFLOW, SURVEY, WORK } from "../../../src/cluster/load/load-report.ts";
import { READINESS } from "../../../src/cluster/machine-readiness.ts";
import { NUDGE } from "../../../src/cluster/membership.ts";
import { DIAL } from "../../../src/cluster/moves/arrival.ts";
import { REASSIGN, STATUS } from "../../../src/cluster/peer-cluster-admin.ts";
import { TAKEOVER } from "../../../src/cluster/takeover/takeover.ts";
import { UPLOAD } from "../../../src/cluster/topic-uploads.ts";
import type { Change, ChangeOutcome } from "../../../src/controller/changes.ts";
import { CONTROLLER, RELAY } from "../../../src/controller/controller-client.ts";
import { LAG_FETCHERS } from "../../../src/group/lag/fetch-probes.ts";
import { LAG_BOUNDS, LAG_RECORDS } from "../../../src/group/lag/partition-probes.ts";
import { GROUP_MOVE } from "../../../src/group/moves/move-call.ts";
import { LINK_CONTROLLER_CALL } from "../../../src/link/controller/controller-call.ts";
import { LINK_CATCH_UP, LINK_REPORT } from "../../../src/link/copy/peer-copies.ts";
import { LINK_DOUBTS } from "../../../src/link/forward/former-owners.ts";
import { LINK_GROUPS } from "../../../src/link/groups/group-call.ts";
import { REACH_CALL } from "../../../src/link/plan/reach-check.ts";
import { RESYNC } from "../../../src/link/resync/resync-owner.ts";
import type { PeerMessage } from "../../../src/peer/messages.ts";
import { type PeerCall, type PeerCallKind, PING } from "../../../src/peer/peer-call.ts";
import { REGISTRY_CALL } from "../../../src/registry/cluster/registry-call.ts";
import { DEAD_LETTERS } from "../../../src/share/dead-letters/letter-appender.ts";
import { SHARE_OWNER } from "../../../src/share/share-owners.ts";
import { SHARE_STATE } from "../../../src/share/state/state-calls.ts";
import { TABLE_STATUS } from "../../../src/table/commit/status-call.ts";
import { TABLE_JOB } from "../../../src/table/jobs/job-call.ts";
import { VERIFY } from "../../../src/transaction/cluster-gate.ts";
import { MARKERS } from "../../../src/transaction/cluster-marker-writer.ts";
import { FIND_TRANSACTIONS } from "../../../src/transaction/open-transactions.ts";
import { REVIEW } from "../../../src/transaction/reconciliation.ts";

/** The type without optional fields, at any depth. */
type Complete<Value> = Value extends Uint8Array | ReadonlyMap<unknown, unknown>
  ? Value
  : Value extends object
    ? { readonly [Key in keyof Value]-?: Complete<Exclude<Value[Key], undefined>> }
    : Value;

/** One sample for each member of a union. */
type EachKind<Union extends { readonly kind: string }> = { readonly [Kind in Union["kind"]]: Complete<Extract<Union, { kind: Kind }>> };

export interface CallSample {
  readonly kind: PeerCallKind;
  readonly messages: readonly PeerMessage[];
}

function asked<Request, Reply>(
  kind: PeerCall<Request, Reply>,
  request: NoInfer<Complete<Request>>,
  ...replies: NoInfer<Complete<Reply>>[]
): CallSample {
  const answers = replies.map((body): PeerMessage => ({ type: "answer", id: 1, body }));
  return { kind, messages: [{ type: "request", id: 1, kind, body: request }, ...answers] };
}

function told<Request>(kind: PeerCall<Request, void>, request: NoInfer<Complete<Request>>): CallSample {
  return { kind, messages: [{ type: "tell", kind, body: request }] };
}

const topicId = "AAAAAAAAAAAAAAAAAAAAAg";
const stream = { topicId, partition: 3 };
const partitionCopy = {
  ...{ ...stream, logStartOffset: 2, endOffset: 7, sourceEndOffset: 9, lagMs: 40, bytesLeft: 200, bytesPerSecond: 100, skippedOffsets: 1 },
  ...{
    directWriteAgeMs: 300,
    watchedMs: 5_000,
    doubtMs: 700,
    gaps: [[5, 4294967301] as const],
    hasOpenTransaction: false,
    problem: { code: "slow", message: "no answer", remedy: "wait", topic: "orders", group: "g" },
  },
};
const producer = { producerId: 1000, producerEpoch: 2 };
const copy = { slot: 9, bytes: new Uint8Array([0, 1, 255]) };
const object = { objectKey: "object-2", sizeBytes: 4096, walId: "wal-1" };
const range = { stream, baseOffset: 10, endOffset: 20, maxTimestampMs: 1_700_000_000_000, sizeBytes: 512 };
const retention = { policy: "delete", ms: "1000", bytes: "-1" };
const placement = { owners: [2], assignments: [[2, 1]] };
const averages = { short: 2_000_000, long: 1_500_000 };
const scaling = { use: 0.25, brokersWanted: 2, wantedAgoMs: 4_000 };
const move = { reason: "load", why: "broker 1 has more" } as const;
const sets = [{ name: "retention.ms", expected: "1", value: "2" }];
const page = { objectKey: "page-1", sizeBytes: 300, hash: "00000000000000ff" };
const note = { depth: 1, hash: "00000000000000fe", objectCount: 32, storedBytes: 8192, hasYielded: false };
const paged = { number: 7, key: "page-0", sizeBytes: 300, nodeId: 1, walId: "wal-1", page: note };
const member = { baseOffset: 10, endOffset: 20, maxTimestampMs: 5, sizeBytes: 512, object: paged, replacedAtMs: 6 };

const responders = [{ nodeId: 2, brokerEpoch: 7 }];

const CHANGES: EachKind<Change> = {
  "create-topic": {
    kind: "create-topic",
    topicId,
    topic: {
      name: "orders",
      partitionCount: 1,
      replicationFactor: 2,
      configs: new Map([["cleanup.policy", "compact"]]),
      ...placement,
      fork: {
        sourceTopicId: "AAAAAAAAAAAAAAAAAAAAAw",
        endOffsets: [20],
        isUncleaned: true,
        hiddenSource: "removed",
        takesTable: true,
        takesOffsets: true,
        replaced: { topicId, hiddenAtMs: 5, stopMark: "7" },
      },
      isAutomatic: true,
    },
    retention,
    responders,
  },
  "delete-topic": { kind: "delete-topic", topicId, hiddenAtMs: 5, stopMark: "7" },
  "remove-hidden": { kind: "remove-hidden", topicIds: [topicId] },
  "note-retentions": { kind: "note-retentions", notes: [{ topicId, retention, fork: { topicId, hiddenAtMs: 5 } }] },
  "create-partitions": { kind: "create-partitions", growth: { topicId, totalCount: 2, ...placement }, responders },
  "commit-object": {
    kind: "commit-object",
    ...object,
    walCommitted: { lsn: 8192, predecessorChecksum: 77, walEpoch: 1 },
    ranges: [{ ...range, leaderEpoch: 4, hasCheckpoint: true }],
  },
  "replace-ranges": {
    kind: "replace-ranges",
    ...object,
    replacedAtMs: 1_700_000_001_000,
    replacements: [{ ...range, objectKeys: ["object-1"], checkpointKey: "object-1" }],
    cleaning: { policy: "compact", endOffset: 20, forkLimit: 15 },
  },
  "release-uncleaned": { kind: "release-uncleaned", releases: [{ ...stream, lastSlot: 7 }] },
  "write-off-object": { kind: "write-off-object", objectKey: "object-3", walId: "wal-1" },
  "remove-objects": { kind: "remove-objects", objectKeys: ["object-1"] },
  "advance-log-starts": { kind: "advance-log-starts", starts: [{ ...stream, leaderEpoch: 4, offset: 10, releaseBelow: 5 }] },
  "alter-configs": { kind: "alter-configs", change: { resource: { kind: "topic", topicId }, sets } },
  "update-features": { kind: "update-features", updates: [{ name: "transaction.version", expected: 1, level: 2 }] },
  "raise-format": { kind: "raise-format", level: 5 },
  "take-producer-ids": { kind: "take-producer-ids", count: 1000 },
  "edit-links": {
    kind: "edit-links",
    retention,
    edit: {
      op: "change-topics",
      edits: [
        {
          topicId,
          revision: 1,
          set: {
            state: "promoted",
            endOffsets: [20],
            startOffsets: [5],
            followingAtMs: 4,
            sourceEnds: [0],
            stop: { code: "c", message: "m", remedy: "r" },
          },
        },
      ],
      nowMs: 5,
    },
  },
  "open-wal": { kind: "open-wal", walId: "wal-1", walEpoch: 2, sealedLsn: 8192 },
  "hand-over": {
    kind: "hand-over",
    partitions: [{ ...stream, leaderEpoch: 4, endOffset: 20, work: 10_000 }],
    toNodeId: 2,
    cause: { kind: "operator", pinUntilMs: 1_700_000_003_000 },
  },
  "abandon-wal": { kind: "abandon-wal", walId: "wal-0" },
  leave: { kind: "leave", reason: "drained" },
  "remove-broker": { kind: "remove-broker", nodeId: 3 },
  "set-side": { kind: "set-side", side: { number: 2, place: { kind: "peer", nodeId: 3 } } },
  suspect: { kind: "suspect", nodeId: 3, brokerEpoch: 9, reachedCount: 2 },
  alive: { kind: "alive" },
  "note-sweep": { kind: "note-sweep", walId: "wal-0", note: { belowSide: 2, firstAtMs: 1_700_000_002_000 } },
  "remove-wal": { kind: "remove-wal", walId: "wal-0" },
  adopt: { kind: "adopt", nodeId: 3 },
  pin: { kind: "pin", partitions: [stream], untilMs: 1_700_000_003_000 },
  mark: { kind: "mark", nodeId: 3, brokerEpoch: 9, mark: "slow", isSet: true, untilMs: 1_700_000_004_000 },
  "page-out": { kind: "page-out", ...page, stream, baseOffset: 10, endOffset: 20 },
  "page-replaced": { kind: "page-replaced", ...page, memberKeys: ["object-1"] },
  settle: { kind: "settle", count: 12 },
  "forget-epochs": { kind: "forget-epochs", swept: [{ epoch: 5, walParts: ["wal"] }] },
  "page-in": { kind: "page-in", objectKey: "page-1", stream, members: [member] },
};

const BROKER_CONFIG: Complete<Change> = { kind: "alter-configs", change: { resource: { kind: "other", type: 4, name: "1" }, sets } };

const OUTCOMES: EachKind<ChangeOutcome> = {
  done: { kind: "done" },
  topic: { kind: "topic", outcome: "invalid-partitions", message: "too few" },
  ranges: { kind: "ranges", accepted: [true, false] },
  "producer-ids": { kind: "producer-ids", firstId: 1000, count: 1000 },
  config: { kind: "config", outcome: "conflict" },
  refused: { kind: "refused", code: "object-known", message: "object-3 is in the log" },
};

const shareKey = { groupId: "g", ...stream };
const shareHolder = { leaderEpoch: 4, brokerEpoch: 9 };
const shareVersion = { stateEpoch: 2, createdMs: 1_700_000_000_000 };
const shareChange = { startOffset: 5, ranges: [7, 2, 2, 1] };

const jobSchema = { type: "struct", "schema-id": 0, fields: [{ id: 1, name: "a", required: false, type: "long", doc: "d" }] } as const;
const jobTable = {
  location: "s3://b/t",
  access: { "s3.region": "r" },
  topicId,
  mode: "upsert",
  uuid: "u",
  schema: jobSchema,
  sequenceNumber: 7,
} as const;
const jobFile = { path: "s3://b/t/f", content: "rows", rowCount: 2, sizeBytes: 900 } as const;
const jobStart = { partition: 3, from: 4, mark: [2, 1000] } as const;
const jobColumn = { fieldId: 1, sizeBytes: 50, valueCount: 2, nullCount: 0, nanCount: 0, lower: "AQ==", upper: "Ag==" };
const jobKeys = { forms: [{ name: "Key", layout: "1f", before: "AAAAAAE=", after: "" }], partitionCount: 4, mayRepeat: true };
const jobOfKeys = { keys: jobKeys, isEmpty: false, accepted: { partitionCount: 4, endOffset: 6 } };
const jobResult = {
  partitions: [{ ...jobStart, to: 9, hasMore: true }],
  added: [{ ...jobFile, partition: 3, splitOffsets: [4], columns: [jobColumn] }],
  removed: ["s3://b/t/e"],
  gaps: [{ partition: 3, from: 4, to: 6, atMs: 1000 }],
  errorRows: 1,
  lastError: "e",
  wantedSchema: jobSchema,
  wantedBy: 3,
  deadRows: { "s3://b/t/f": 1 },
  scanMs: 5,
  unfitValues: 2,
  keys: jobKeys,
};

export const CALL_SAMPLES: readonly CallSample[] = [
  asked(
    PING,
    { loopDelayMs: 3, isAlert: true },
    { loopDelayMs: 5, isCutOff: true, isDraining: true, isBusy: true, volume: { writeMs: 300, isSlow: true } },
  ),
  told(NUDGE, copy),
  asked(
    CONTROLLER,
    { kind: "changes", nodeId: 1, brokerEpoch: 6, sequence: 2, changes: [...Object.values(CHANGES), BROKER_CONFIG] },
    { kind: "outcomes", outcomes: Object.values(OUTCOMES), slot: 9, copy },
    { kind: "stale", slot: 9, copy },
    { kind: "fenced", message: "broker 1 has left the cluster", slot: 9, copy },
  ),
  asked(
    MARKERS,
    {
      marker: {
        ...producer,
        isCommit: true,
        coordinatorEpoch: 4,
        transactionVersion: 2,
        commitMs: 1_000,
        onlyFirstOffset: 10,
        waitsAtGap: true,
      },
      partitions: [{ topic: "orders", partition: 3 }],
    },
    ["written", "gone", "not-owner", "stale-epoch", "coordinator-fenced", "not-now"],
  ),
  asked(
    VERIFY,
    {
      transactionalId: "payments",
      ...producer,
      partitions: [{ topicName: "orders", ...stream }],
      mode: "add",
      transactionVersion: 0,
      markerEpoch: 4,
      mayBeHeld: true,
    },
    [0],
  ),
  asked(
    REVIEW,
    { ...producer, topic: "orders", partition: 3, isAtGap: true, abortsOngoing: false },
    { review: { transactionalId: "payments", isActive: false, endings: ["commit", "abort", "ongoing", "unknown"] }, searched: [0, 1] },
  ),
  asked(REASSIGN, [{ ...stream, toNodeId: 2, isDrain: true }], ["accepted", "idle", "elsewhere"]),
  asked(STATUS, null, {
    slot: 9,
    features: [{ name: "transaction.version", min: 0, max: 2 }],
    startedAtMs: 1_700_000_000_000,
    moves: [{ ...stream, toNodeId: 2 }],
    isLeaving: false,
    stance: "acls",
    walRemote: { kind: "bucket", store: "s3://other/wal", sdkOnly: true },
    isExpress: true,
    auto: { reason: "cheaper" },
    sideObstacle: "why",
    build: { version: "0.2.0", commit: "0123abcd" },
    busyShare: 0.5,
    waits: [{ walId: "wal-3", wait: { cause: "second-side", by: 2, missing: "device", isTorn: false, leftMs: 30_000 } }],
    inMemory: { wal: "zram", store: "tmpfs" },
  }),
  told(TAKEOVER, { nodeId: 3 }),
  asked(RELAY, { kind: "sign-off", nodeId: 3, brokerEpoch: 9, isWalEmpty: true }, { kind: "signed-off", slot: 9, copy }),
  asked(
    SURVEY,
    {
      scaling: { cluster: scaling, zones: new Map([["a", scaling]]) },
      loads: [{ nodeId: 1, work: 5, capacity: 20 }],
      isStoreTroubled: false,
    },
    {
      ...{
        slot: 9,
        work: averages,
        hottest: averages,
        divisibleWork: 2_000_000,
        capacity: 8_000_000,
        isSaturated: true,
        measuredShare: 0.5,
        wasStrainHiccup: true,
      },
      ...{ walKind: "block peer", commitP99Ms: 5, isVolumeSlow: true, waitsForRoom: false, isUploadFailing: false },
      ...{ isBalanced: true, share: "taken", isMoving: false, relayedWork: 7, doubt: "why", overhead: 0.25 },
    },
    null,
  ),
  asked(WORK, null, [{ ...stream, ...averages, writes: 31, reads: 5, hasWaited: true }]),
  asked(INFLOW, null, [{ topicId: stream.topicId, local: 700, all: 900 }]),
  told(AVERAGES, { slot: 9, partitions: [{ ...stream, ...averages, writes: 31, reads: 5, hasWaited: true }], listeners: ["PLAINTEXT"] }),
  asked(GIVE, [{ fromNodeId: 1, toNodeId: 2, ...move, partitions: [{ ...stream, leaderEpoch: 4 }] }], [1]),
  asked(SHARE, { asked: 3 }, undefined),
  asked(
    BALANCE,
    { isExplained: true },
    {
      ...{ planner: 1, mode: "load", meanUse: 0.25, patienceMs: 30_000, clusterUse: 0.25, brokersWanted: 2 },
      brokers: [{ id: 1, rack: "a", partitions: 4, work: 5, capacity: 20, use: 0.25, longUse: 0.2, marks: ["slow"], isSaturated: false }],
      nextRound: [{ from: 1, to: 2, ...move, partitions: [stream] }],
      holds: [{ rule: "hot", message: "it is too large", broker: 1, partition: stream }],
    },
    null,
  ),
  asked(SHARE_OWNER, [{ ...shareKey, watchedGroupId: "w" }], [0]),
  asked(
    SHARE_STATE,
    [
      { kind: "initialize", key: shareKey, stateEpoch: 2, startOffset: -1 },
      { kind: "read", key: shareKey, holder: shareHolder },
      { kind: "write", key: shareKey, holder: shareHolder, version: shareVersion, ...shareChange },
      { kind: "summarize", key: shareKey },
      { kind: "delete", key: shareKey, createdMs: shareVersion.createdMs },
    ],
    [
      "done",
      { ...shareVersion, ...shareChange },
      "holder-fenced",
      { ...shareVersion, startOffset: 5, term: 4, finishedCount: 2 },
      "not-now",
    ],
  ),
  asked(
    DEAD_LETTERS,
    {
      target: stream,
      source: { groupId: "g", topic: "jobs", partition: 3 },
      letters: [{ offset: 7, deliveryCount: 2, cause: "rejected", copy: { key: null, value: Uint8Array.of(1, 2) } }],
    },
    ["whole"],
  ),
  asked(
    REGISTRY_CALL,
    {
      method: "GET",
      target: "/schemas/ids/1",
      body: Uint8Array.of(),
      caller: { principal: "User:a", host: "10.0.0.1", groups: ["Group:b"] },
      withinMs: 20_000,
      roomBytes: 65_536,
      hasStoredNames: true,
    },
    { status: 200, body: Uint8Array.of(123, 125), lasting: { subject: "orders-value", purges: 2 } },
  ),
  asked(
    LINK_CONTROLLER_CALL,
    { op: "poll", link: "old", topics: ["orders"] },
    {
      problems: [{ code: "source-slow", message: "no answer", remedy: "wait", topic: "orders", group: "g" }],
      warnings: [],
      groups: [],
      unlinked: [{ topic: "orders", partitions: 3, state: "waiting", problem: null }],
      found: ["orders"],
    },
  ),
  asked(
    LINK_GROUPS,
    {
      link: "old",
      orders: [
        {
          op: "copy",
          groupId: "g",
          revision: 0,
          isShare: false,
          offsets: [{ topic: "t", partition: 1, offset: 7, leaderEpoch: 2, metadata: "", mayLower: true }],
        },
      ],
    },
    {
      results: [{ refusal: "moved", presence: { hasMembers: true, isUsed: true }, isTaken: true }],
      holds: [{ code: "link-group-held", message: "m", remedy: "r", topic: "t", group: "g" }],
    },
  ),
  asked(CHECK, { mark: "unwritable", bytes: 4096, side: "", key: "data/7-a", verdict: { brokerEpoch: 7, count: 2 } }, true),
  asked(LINK_REPORT, { link: "old" }, [partitionCopy]),
  asked(LINK_CATCH_UP, { topicIds: [topicId], slot: 9, withinMs: 900 }, [partitionCopy]),
  asked(UPLOAD, { topicIds: [topicId], withinMs: 5_000, slot: 7 }, null),
  asked(
    REACH_CALL,
    { name: "old", from: null, tenant: "shop", sourceClusterId: "c" },
    { warnings: [], obstacles: [{ code: "source-slow", message: "m", remedy: "r", topic: "t", group: "g" }] },
  ),
  asked(LINK_DOUBTS, { partitions: [{ topicId, partition: 3 }], slot: 9 }, [15_000]),
  asked(RESYNC, { topicId, attemptId: "a", slot: 7, partitions: [0], needsParting: true }, [
    {
      partition: 0,
      endOffset: 9,
      commonEnd: 4,
      parting: { offset: 5, cutsRecords: true, sourceStart: 2, reusesOffsets: false, mayLackTombstones: false },
    },
  ]),
  asked(LAG_BOUNDS, [[topicId, 3]], [[2, 7, 9, [[3, 5]]], null]),
  asked(LAG_RECORDS, [[topicId, 3, 4, 9, true]], [["exact", 5, 1000, 4], null]),
  asked(
    FIND_TRANSACTIONS,
    { producerIds: [7] },
    {
      known: [
        {
          transactionalId: "x",
          producerId: 7,
          isEnding: false,
          ageMs: 5,
          startTimestampMs: 8,
          timeoutMs: 900,
          partitions: [{ topic: "t", partition: 3 }],
        },
      ],
      searched: [0],
    },
  ),
  asked(TABLE_STATUS, { topicIds: [topicId], hasDetail: true }, [
    {
      ...{ topic: "t", namespace: "kafka", name: "t", mode: "append", state: "waiting", committer: 1, committedAtMs: 1_000 },
      ...{ lagOffsets: 2, lagMs: 40, rows: 4, errorRows: 1, files: 1, bytes: 900, gaps: [{ partition: 3, from: 0, to: 3, atMs: 1000 }] },
      problem: { code: "slow", message: "m", remedy: "r" },
      detail: {
        ...{ catalogUri: "u", warehouse: "w", location: "s3://b/t", lastError: "e" },
        columns: [{ name: "id", type: "long" }],
        partitions: [{ partition: 3, offset: 7, end: 9 }],
        ...{ unfitValues: 2, warnings: ["w"] },
      },
    },
  ]),
  {
    kind: TABLE_JOB,
    messages: [
      asked(
        TABLE_JOB,
        { kind: "run", id: "a-1", job: { kind: "convert", table: jobTable, partitions: [jobStart], files: [jobFile], ...jobOfKeys } },
        { kind: "running" },
        { kind: "done", result: jobResult },
        { kind: "failed", code: "c", message: "m", retryable: false, remedy: "r" },
      ),
      asked(TABLE_JOB, { kind: "run", id: "a-2", job: { kind: "merge", table: jobTable, partition: 3, merged: [jobFile], files: [] } }),
      asked(TABLE_JOB, { kind: "wait", id: "a-1" }),
      asked(TABLE_JOB, { kind: "cancel", id: "a-1" }),
    ].flatMap(({ messages }) => messages),
  },
  told(GROUP_MOVE, {
    slot: 9,
    partition: 3,
    times: {
      endOffset: 7,
      ageMs: 30,
      groups: [
        {
          groupId: "g",
          endedGeneration: 2,
          members: [{ memberId: "a", session: { leftMs: 900, hasGrace: true }, rebalance: { leftMs: 40, hasGrace: true } }],
        },
      ],
    },
    heard: [{ groupId: "g", memberId: "a" }],
    leaves: [{ type: "streams", groupId: "s", memberId: "b", instanceId: "i", isTemporary: true, asksForShutdown: false }],
  }),
  asked(DIAL, { slot: 9, names: ["EXTERNAL"] }, ["EXTERNAL"]),
  asked(
    LAG_FETCHERS,
    [[topicId, "orders", 3, "billing", "/10.0.0.7"]],
    [[{ offset: 9, idleMs: 500, firstOffset: 2, ageMs: 7000, hasAskedForEnd: false, rewind: { offset: 4, count: 5, idleMs: 800 } }]],
  ),
  asked(READINESS, null, ["the broker is draining"]),
  asked(MISSING_KEYS, null, ["TOKENS"]),
];
