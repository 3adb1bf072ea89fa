/** The ways in which share groups and streams groups could fail. Each names the tests that show what prevents it. */
import type { TestedFailure } from "../cluster-failures.ts";

const LOCKS = "test/unit/share/locks.test.ts";
const READING = "test/unit/share/reading.test.ts";
const SHARD = "test/unit/share/state/state-shard.test.ts";
const LETTERS = "test/unit/share/dead-letters/dead-letters.test.ts";
const GROUPS = "test/unit/group/share/shard-share-groups.test.ts";
const STREAMS = "test/unit/group/streams/streams-group.test.ts";

export const QUEUE_FAILURES: readonly TestedFailure[] = [
  {
    failure: "An answered acknowledgement is lost.",
    closedBy: "It is answered when its write is durable. Until then its records are not acquired and do not expire.",
    bugs: ["share-answered-before-stored"],
    tests: [
      [LOCKS, "an acknowledgement is answered when it is durable"],
      [SHARD, "a write is answered when it is durable"],
    ],
  },
  {
    failure: "Two members finish one record.",
    closedBy: "Only the lock's holder acknowledges. All ranges of a partition are checked before one changes.",
    bugs: ["share-holder-unchecked"],
    tests: [[LOCKS, "only the holder of a lock acknowledges"]],
  },
  {
    failure: "A write times out, is rolled back, and lands later.",
    closedBy: "Nothing is rolled back. The member gets an error, and the write is repeated.",
    bugs: [],
    tests: [
      [LOCKS, "an acknowledgement whose write fails"],
      [SHARD, "a write that has timed out is not rolled back"],
    ],
  },
  {
    failure: "Writes arrive twice or out of order.",
    closedBy: "The higher delivery count wins, then the higher state. The start offset only rises.",
    bugs: [],
    tests: [["test/unit/share/state/stored-ranges.test.ts", "any order and repetition of changes"]],
  },
  {
    failure: "The former owner writes after a move or a restart.",
    closedBy: "The new owner's read stores its leader epoch and broker epoch. Lower ones are refused.",
    bugs: [],
    tests: [[SHARD, "the former owner is refused, also by the next load"]],
  },
  {
    failure: "A member counts on its locks after a move.",
    closedBy: "A frozen partition acquires nothing, and takes acknowledgements until its log closes. Waiting members learn the new leader.",
    bugs: [],
    tests: [[LOCKS, "a frozen partition takes acknowledgements"]],
  },
  {
    failure: "A poison record returns for ever.",
    closedBy: "A release, an expired lock and the end of a share session store the count. At the limit they archive the record.",
    bugs: ["share-limit-one-early"],
    tests: [[LOCKS, "a release, an expired lock and a closed session store the count"]],
  },
  {
    failure: "A poison record takes its neighbours along.",
    closedBy: "From half the limit on, each attempt has half as many records. The last attempt has one.",
    bugs: [],
    tests: [[LOCKS, "a poison record does not take its neighbours"]],
  },
  {
    failure: "An old timer or connection ends a new lock.",
    closedBy: "A deadline belongs to one acquisition. Only the end of the present connection releases records.",
    bugs: ["share-renewal-ignored"],
    tests: [
      [LOCKS, "a lock's deadline belongs to one acquisition"],
      [LOCKS, "a fetch with session epoch 0 keeps the locks"],
    ],
  },
  {
    failure: "Acquired offsets are missing from the answer.",
    closedBy: "Reading and acquiring are one step, and limits apply before it.",
    bugs: [],
    tests: [[READING, "a fetch's limits apply before acquiring"]],
  },
  {
    failure: "An outage of the bucket uses up delivery counts.",
    closedBy: "Bytes are loaded before their records are acquired.",
    bugs: [],
    tests: [[READING, "a bucket that fails uses up no delivery count"]],
  },
  {
    failure: "Partly acquired batches overlap.",
    closedBy: "The window has disjoint ranges of offsets, and knows nothing of batches.",
    bugs: [],
    tests: [[READING, "record_limit cuts the range"]],
  },
  {
    failure: "Gaps stop the start offset, or unread records are taken for gaps.",
    closedBy: "The broker finishes only what a read proves absent. Offsets that the stored state lacks are read again.",
    bugs: ["share-gaps-taken-for-finished"],
    tests: [
      [READING, "a released batch that compaction has removed"],
      [READING, "offsets that the stored state lacks"],
    ],
  },
  {
    failure: "A lost WAL leaves 2^32 empty offsets.",
    closedBy: "Empty batches are passed as one range, and never acquired. The stored count is clamped.",
    bugs: [],
    tests: [
      [READING, "the empty offsets of a lost WAL"],
      ["test/unit/share/state/state-requests.test.ts", "the count of a lost WAL's gap is clamped"],
    ],
  },
  {
    failure: "Aborted records are delivered.",
    closedBy: "With read_committed the broker stops at the last stable offset, and archives aborted batches.",
    bugs: ["share-aborted-delivered"],
    tests: [
      [READING, "read_committed stops at the last stable offset"],
      [READING, "records are read again if compaction has purged"],
    ],
  },
  {
    failure: "Retention passes the start offset.",
    closedBy: "The start offset rises to the log's start. The records are counted.",
    bugs: [],
    tests: [[READING, "retention raises the start"]],
  },
  {
    failure: "Members wait although there is work.",
    closedBy: "An append, a release, an expiry and a moved start wake the waiting members in turn.",
    bugs: [],
    tests: [
      [READING, "waiting members are served in turn"],
      [READING, "a session's partitions take turns"],
    ],
  },
  {
    failure: "`latest` is resolved twice, and a move skips records.",
    closedBy: "The start offset is stored before the first fetch is answered.",
    bugs: [],
    tests: [[READING, "the end is stored as the start"]],
  },
  {
    failure: "An initialisation or a deletion stops halfway, or repeats.",
    closedBy: "The group's record says what has begun, and a load resumes it. A repetition changes nothing.",
    bugs: [],
    tests: [
      [GROUPS, "initialization and deletion that stop halfway or repeat"],
      [SHARD, "an initialisation changes nothing when it is repeated"],
    ],
  },
  {
    failure: "An owner undoes a reset.",
    closedBy: "A reset raises the state epoch. A write must match the epoch and the creation time.",
    bugs: [],
    tests: [
      [GROUPS, "altered offsets"],
      [LOCKS, "after a reset of the offsets the old window cannot write"],
    ],
  },
  {
    failure: "A rewrite of the log loses state.",
    closedBy: "A rewrite has a snapshot of each key. Neither retention nor log compaction touches the topic.",
    bugs: [],
    tests: [
      ["test/unit/share/state/state-rewrite.test.ts", "the log has the whole state after every step of its rewrites"],
      ["test/unit/share/state/lost-state.test.ts", "retention leaves the topic of share state alone"],
    ],
  },
  {
    failure: "A fork, or a topic that is created again, inherits state.",
    closedBy: "State is kept by topic id, and removed with its topic.",
    bugs: [],
    tests: [
      [SHARD, "the state of a deleted topic is removed"],
      [GROUPS, "changes of a share group's topics"],
      ["test/long/queues/queue-commands.test.ts", "a fork gets only the start offset"],
    ],
  },
  {
    failure: "An older release erases groups.",
    closedBy: "No record of the new groups is written below format 9.",
    bugs: [],
    tests: [
      ["test/unit/api/features.test.ts", "the levels of share groups and streams groups"],
      [SHARD, "only an initialisation creates the topic"],
    ],
  },
  {
    failure: "Memory grows without bound.",
    closedBy: "The window also limits redeliveries. Ranges are checked before they are expanded. An unused window is unloaded.",
    bugs: [],
    tests: [
      [READING, "share.partition.max.record.locks limits new records"],
      [LOCKS, "is rejected before its range is expanded"],
      [LOCKS, "a window is unloaded"],
    ],
  },
  {
    failure: "A crash loses a dead letter.",
    closedBy: "The state says archiving until the letter is durable. A load sends it again.",
    bugs: ["share-letter-forgotten-at-load"],
    tests: [
      [LOCKS, "a dead letter is sent after its record is stored as archiving"],
      [LETTERS, "are sent only when they are durable"],
    ],
  },
  {
    failure: "A failing target loses letters, or blocks the queue.",
    closedBy: "Passing troubles are retried without limit. With a wrong setting, letters are dropped, counted and logged.",
    bugs: [],
    tests: [
      [LETTERS, "a target without an owner or out of reach"],
      [LETTERS, "letters are dropped, counted and logged"],
    ],
  },
  {
    failure: "The copy of a record is too large, or gone.",
    closedBy: "Batches are split, and decompression is bounded. The letter then has its headers alone.",
    bugs: [],
    tests: [
      [LETTERS, "copies are split by the target's limit"],
      [LETTERS, "decompression is bounded"],
    ],
  },
  {
    failure: "Dead letters bypass ACLs.",
    closedBy: "The target's prefix and consent are checked at every write.",
    bugs: [],
    tests: [[LETTERS, "every write checks that the target topic accepts dead letters"]],
  },
  {
    failure: "Permissions and quotas are checked too late.",
    closedBy: "Both are checked in the step that acquires. A share session belongs to its principal.",
    bugs: [],
    tests: [
      [READING, "a throttled fetch acquires nothing"],
      [READING, "a fetch that loses its READ permission while it waits"],
      [LOCKS, "a share session belongs to its principal"],
    ],
  },
  {
    failure: "Two threads open one state store.",
    closedBy: "An active task stays with its owner until that reports it gone. A process has a task in one role.",
    bugs: [],
    tests: [
      [STREAMS, "an active task"],
      ["test/unit/group/streams/streams-group-model.test.ts", "a task has one active owner and one thread in a process"],
    ],
  },
  {
    failure: "A zombie commits offsets, or a live member is refused.",
    closedBy: "An older member epoch counts only from the epoch at which the task was assigned.",
    bugs: [],
    tests: [[STREAMS, "a commit with an older member epoch"]],
  },
  {
    failure: "A topology changes under its group.",
    closedBy: "The first topology stays. A member with another one is told so, or refused.",
    bugs: [],
    tests: [[STREAMS, "the topology"]],
  },
  {
    failure: "Internal topics are wrong, or created without permissions.",
    closedBy: "Partition counts are derived and bounded first. Topics are created with the caller's permissions.",
    bugs: [],
    tests: [
      ["test/unit/group/streams/configured-topology.test.ts", "internal topics"],
      ["test/unit/group/streams/streams-apis.test.ts", "internal topics"],
    ],
  },
  {
    failure: "A load changes a streams group.",
    closedBy: "Streams records replace the classic group that replayed offsets have made. A tombstone removes only its own type.",
    bugs: [],
    tests: [[STREAMS, "a coordinator's load"]],
  },
];
