/**
 * Seeds that once failed, each with the bug it found. A seed is replayed in CI; as the code changes its path changes with it, so the bug itself has a
 * unit test where it was fixed.
 */
export interface Regression {
  readonly seed: number;
  readonly scenario: string;
  readonly minutes: number;
  /** What it found, and the fix. */
  readonly found: string;
}

export const REGRESSIONS: readonly Regression[] = [
  {
    seed: 4,
    scenario: "zombies",
    minutes: 1,
    found:
      "a bug of the simulator: a write that was sent after the volume was lost landed at its sender's death, and looked like a damaged WAL",
  },
  {
    seed: 1_571_004,
    scenario: "mixed",
    minutes: 2,
    found:
      "a bug of the simulator: a paused broker was told that a write had landed which the next power cut took, so that records it then acknowledged were gone (20 minutes)",
  },
  {
    seed: 30_001,
    scenario: "restarts",
    minutes: 1,
    found: "a new producer's second batch overtook its first, which was refused while the partition could not be opened",
  },
  {
    seed: 112,
    scenario: "crowded",
    minutes: 0.5,
    found: "a bug of the simulator: the reader at the end of a run took a replaced broker's word for where a log ends",
  },
  {
    seed: 1_299_994,
    scenario: "transactions",
    minutes: 1,
    found:
      "a bug of the simulator: a broker that was replaced while it started opened the volume after its successor, which then could neither read nor find that out (20 minutes)",
  },
  {
    seed: 57,
    scenario: "cluster",
    minutes: 0.02,
    found: "a broker that had not heard of a new topic yet refused a producer's first batch, and took the one behind it a moment later",
  },
  {
    seed: 3,
    scenario: "cluster-cuts",
    minutes: 1,
    found: "a broker that could not read who is active, while the object store was away, never had a change committed again",
  },
  {
    seed: 16,
    scenario: "forks",
    minutes: 0.7,
    found: "a fork that was made while a run of log compaction had replaced half of its objects lacked keys",
  },
  {
    seed: 23,
    scenario: "forks",
    minutes: 0.7,
    found: "a fork that ended within a transaction had neither its records nor those that it had superseded",
  },
  {
    seed: 200,
    scenario: "forks",
    minutes: 1,
    found: "a fork of a fork took the first source's transactions for those of the second, and aborted records were readable",
  },
  {
    seed: 202,
    scenario: "cluster-compaction",
    minutes: 0.8,
    found: "the WAL gave back a tombstone that log compaction had removed",
  },
];

/** A bug of the server that a seed found, and how it was fixed. */
export interface SimulatorBug {
  readonly seed: number;
  readonly scenario: string;
  readonly bug: string;
  readonly fix: string;
}

export const SIMULATOR_BUGS: readonly SimulatorBug[] = [
  {
    seed: 1_570_004,
    scenario: "restarts",
    bug: "A new producer's first batch was refused since its partition could not be opened, and the one sent behind it was then appended: the first was out of order for good",
    fix: "What a new producer sent behind a refused batch is refused until that one comes again (`src/partition/refused-sequences.ts`)",
  },
  {
    seed: 5_004,
    scenario: "consumers",
    bug: "After a clock that was ahead, another broker's or one set back since, a consumer group made no new target for as long as it had been ahead: partitions were nobody's",
    fix: "A target, or a look at patterns, from a time to come is old enough (`src/group/consumer/consumer-heartbeat.ts`, `pattern-topics.ts`)",
  },
  {
    seed: 5_001,
    scenario: "consumers",
    bug: "A reader came upon a batch that was damaged on the WAL device again and again, although the bucket had it, until its place on the device was written anew",
    fix: "What the bucket has is read from there when the device's copy is damaged (`src/storage/stream/catch-up-reader.ts`)",
  },
  {
    seed: 2,
    scenario: "rebalances",
    bug: "A consumer group that turned classic and at once back gave away what a classic member still had; and a coordinator that took over in between did not know that the group had to rebalance",
    fix: "The classic group keeps what each member has, and names no leader until somebody has given out the partitions (`src/group/consumer/group-conversion.ts`)",
  },
  {
    seed: 900_013,
    scenario: "consumers",
    bug: "What a cooperative member of a classic group was told to give up, and had not yet, was free when the group became a consumer group: its last commit was taken after another had it",
    fix: "Until it has joined once more it is to be revoked from that member (`src/group/consumer/group-conversion.ts`)",
  },
  {
    seed: 7_010_009,
    scenario: "crowded",
    bug: "A broker that was replaced under the same leader epoch, and did not know it yet, read that a partition begins above its own end, and ended with a failed assertion",
    fix: "It gives the partition up: another has written there and cut it off (`src/partition/partition-registry.ts`)",
  },
  {
    seed: 57,
    scenario: "cluster",
    bug: "A broker that had not heard of a new topic yet refused a producer's first batch, and took the one sent behind it a moment later: the first was out of order for good",
    fix: "Before a topic counts as unknown, the broker reads on in the metadata log (`src/api/handlers/00-produce.ts`)",
  },
  {
    seed: 3,
    scenario: "cluster-cuts",
    bug: "A broker asked a former controller and could not read who is active now, because the object store was unavailable to it. It went on serving, and none of its uploads, moves and topics were ever committed again",
    fix: "It writes the change itself, and waits for the object store (`src/controller/controller-client.ts`)",
  },
  {
    seed: 400_301,
    scenario: "cluster-storm",
    bug: "A broker that had not heard of a new topic yet answered DeleteTopics with UNKNOWN_TOPIC_OR_PARTITION: the client took the topic for deleted, and it stayed",
    fix: "Before an administrator is told so, the broker reads on in the metadata log (`src/api/served-log.ts`)",
  },
  {
    seed: 300_401,
    scenario: "cluster-transactions",
    bug: "The marker of a producer's last transaction came late, while the coordinator was asked about the next one: the producer had to abort that",
    fix: "The producer is told to send the batch again (`src/api/produce/produce-verification.ts`)",
  },
  {
    seed: 16,
    scenario: "forks",
    bug: "A topic could be forked where a run of log compaction had replaced some of its objects and not the last one: the fork lacked keys whose newer values lay behind its end",
    fix: "The first replaced object notes where forks may end (`src/controller/evaluate.ts`)",
  },
  {
    seed: 23,
    scenario: "forks",
    bug: "A fork that ended within a transaction aborted it. Log compaction had removed the values that this transaction had superseded, so that the fork had neither",
    fix: "A fork ends behind all transactions that log compaction has counted as committed (`src/maintenance/compaction/partition-compaction.ts`)",
  },
  {
    seed: 200,
    scenario: "forks",
    bug: "A fork of a fork that had no checkpoint of its own yet read that of the first source as if the second had gone on with it: aborted records were readable",
    fix: "That checkpoint counts up to where the first fork began (`src/metadata/committed-ranges.ts`)",
  },
  {
    seed: 202,
    scenario: "cluster-compaction",
    bug: "Log compaction cleaned an object before the partition's owner was told that it was committed. From then on the owner's WAL gave back records that were gone",
    fix: "What was cleaned is noted as it is, and compared with the committed end when somebody reads (`src/storage/stream/stream-log.ts`)",
  },
  {
    seed: 1620102,
    scenario: "cluster",
    bug: "A broker without the object store created a topic long after the request had timed out. The client had created and deleted the topic through another broker by then",
    fix: "A change is withdrawn at its deadline (`src/controller/broker-channel.ts`)",
  },
  {
    seed: 876603,
    scenario: "cluster-long",
    bug: "A broker without the object store heard of a new topic between two batches of a new producer. It refused the first and took the second, so the first was out of order for good",
    fix: "Batches for unknown partitions are remembered, and later ones wait for them (`src/api/produce/first-batch-guard.ts`)",
  },
  {
    seed: 890272,
    scenario: "cluster-long",
    bug: "A broker without the object store stopped as if cleanly, but stayed registered and was given a partition. Its empty WAL was discarded, and the partition waited for it",
    fix: "Such a stop warns that the WAL is still needed (`src/controller/broker-metadata.ts`). The simulated operator keeps it until the stop is recorded",
  },
  {
    seed: 1,
    scenario: "cluster-recovery",
    bug: "Compaction trusted a commit marker that was only in the WAL. After its loss the transaction was aborted, and the key had no value",
    fix: "A transaction is compacted once its marker is uploaded (`src/partition/partition-log.ts`)",
  },
  {
    seed: 7,
    scenario: "cluster-recovery",
    bug: "`weir restore` announced the commit of a transaction. The coordinator's log was rewritten, and the partition's owner aborted it",
    fix: "The command writes the commit marker itself (`src/recovery/abandonment.ts`)",
  },
  {
    seed: 24,
    scenario: "cluster-recovery",
    bug: "One damaged read left a partition out of the list of open transactions, so that one was aborted without being named",
    fix: "The reads are retried (`src/recovery/open-transactions.ts`)",
  },
  {
    seed: 100,
    scenario: "machines-storm",
    bug: "One slot removed the last note of a sweep and added another one. That ended the controller",
    fix: "A type of resource that a slot has emptied gets a new map (`src/metadata/resource-configs.ts`)",
  },
  {
    seed: 4_000,
    scenario: "machines-aimed-mirror-second",
    bug: "A recovering broker kept failing on a damaged side. The restarted broker had the intact device, and waited for its turn for ever",
    fix: "The process that has the device waits at most 10 s for another attempt (`src/recovery/takeover-plan.ts`)",
  },
  {
    seed: 1_339_379,
    scenario: "machines-half-working",
    bug: "A listener broke just before a partition arrived. Its last clients counted as proof, so the broker kept the partition",
    fix: "Earlier requests count only if the load has ended at other brokers too (`src/cluster/fitness/reachability.ts`)",
  },
];
