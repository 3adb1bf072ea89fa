/**
 * Ways in which a cluster of several brokers could fail. Each names what prevents it, and the planted bugs that bring it back
 * (`test/mutants/sim/cluster.ts`, `test/mutants/unit/cluster.ts`).
 */
export interface Failure {
  readonly failure: string;
  readonly closedBy: string;
  readonly bugs: readonly string[];
  /** Why no client of the simulator can notice them. */
  readonly unseen?: string;
}

export interface TestedFailure extends Failure {
  /** Each is a file, and words from the name of its test. */
  readonly tests: readonly (readonly [path: string, name: string])[];
}

export const CLUSTER_FAILURES: readonly Failure[] = [
  {
    failure: "Brokers take snapshots in turn, and each deletes chunks that the other's snapshots name.",
    closedBy: "Whoever deletes reads all manifests that stay. A chunk is named again only if it is listed.",
    bugs: ["snapshots-of-others-ignored"],
  },
  {
    failure: "A partition gets a new owner while its newest records lie only in the old owner's WAL.",
    closedBy: "A hand-over is accepted only at the committed end.",
    bugs: ["hand-over-above-committed", "dead-tail-dropped", "hand-over-while-written"],
  },
  {
    failure: "A partition leaves a broker and comes back. The broker dies, and its WAL holds records of both ownerships.",
    closedBy: "Recovery takes only records of the present leader epoch and WAL.",
    bugs: ["earlier-ownership-recovered"],
  },
  {
    failure: "A broker acts on an answer of the controller before it has read the slot that makes it true.",
    closedBy: "A change resolves when the asker's own image has reached the slot.",
    bugs: ["acts-before-image", "answer-before-image"],
  },
  {
    failure: "A request for the controller arrives twice, or after its sender has asked another one.",
    closedBy: "Requests are numbered. The log keeps the last outcome of each broker.",
    bugs: ["late-request-ends-broker", "late-request-ends-controller"],
  },
  {
    failure: "A transaction has partitions of several brokers, and its end reaches only some of them.",
    closedBy: "The coordinator asks the owner of each partition to write the marker, until it has.",
    bugs: ["markers-stay-here"],
  },
  {
    failure: "A broker is paused, loses its partitions, and wakes up.",
    closedBy: "Nobody recovers a WAL whose lock is held. A stopped process is ended first.",
    bugs: ["lock-not-held"],
  },
  {
    failure: "A broker reads records of a newer release, and ends.",
    closedBy: "The cluster's format rises only when all registered brokers can read it.",
    bugs: ["format-rises-too-early", "earlier-release-not-asked"],
  },
  {
    failure: "Every broker elects itself for each change, and most of the slots are lost.",
    closedBy: "Changes go to the active controller.",
    bugs: ["controllers-fight", "everybody-reigns"],
  },
  {
    failure: "A killed broker is started again while its partitions are given away, finds its WAL locked, and gives up.",
    closedBy: "The start waits for the lock, and then joins.",
    bugs: ["start-gives-up", "start-does-not-wait"],
  },
  {
    failure: "The new owner of a partition has half of its tail, and dies too.",
    closedBy: "The log names the new owner when the whole tail is in the bucket.",
    bugs: ["half-tail-handed-over"],
  },
  {
    failure: "Two brokers take themselves for the owner while a partition moves.",
    closedBy: "Once a hand-over is sent, the old owner writes nothing until its outcome is known.",
    bugs: ["moving-partition-goes-on"],
  },
  {
    failure: "A partition moves away and back before anything was restarted, and its offsets are given twice.",
    closedBy: "A hand-over ends the partition's log in storage. The next ownership begins with an empty one.",
    bugs: ["earlier-log-continued"],
  },
  {
    failure: "A broker that is busy or unreachable is replaced, although it lives.",
    closedBy: "The lock of its WAL is taken before anything is written to the log. A process that runs is left alone.",
    bugs: ["busy-broker-replaced", "registered-before-locked", "busy-taken-for-dead"],
  },
  {
    failure: "A broker comes back with a blank WAL and gives away partitions whose records are in the lost one.",
    closedBy: "Only the WAL that the log names can hand a partition over.",
    bugs: ["blank-wal-taken-for-lost-one", "blank-wal-speaks"],
  },
  {
    failure: "Records that cannot be recovered end the brokers that try, one after the other.",
    closedBy: "A WAL is recovered by a process of its own. When it fails, the serving broker tries again later.",
    bugs: ["failed-takeover-ends-broker", "bad-tail-ends-custodian"],
  },
  {
    failure: "A release that knows only one broker joins, and deletes metadata of the others.",
    closedBy: "The second broker's registration writes a record that earlier releases refuse.",
    bugs: ["first-release-joins", "earlier-release-joins"],
  },
  {
    failure: "The new owner of a partition reads megabytes of batches before it serves.",
    closedBy: "A hand-over stores a checkpoint of the producers' state.",
    bugs: ["new-owner-reads-batches", "moved-without-checkpoint"],
  },
  {
    failure: "The cluster is ready, and clients still wait at the old owner.",
    closedBy: "Producers and long polls that wait are answered as soon as the image names the new leader.",
    bugs: ["held-producers-forgotten", "long-polls-left-behind"],
  },
  {
    failure: "Whoever can read the bucket can speak as a broker.",
    closedBy: "Brokers compare each other's certificates with those of the current registrations.",
    bugs: ["outsider-is-a-broker", "any-certificate-will-do"],
  },
];
