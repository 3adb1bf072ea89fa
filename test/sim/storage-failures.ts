/** Ways in which merging, log compaction, audits and forks could fail, each with what closes it and the bugs that open it again (`test/mutants/sim/compaction.ts`). */
import type { Failure } from "./cluster-failures.ts";

export const STORAGE_FAILURES: readonly Failure[] = [
  {
    failure: "Readers with read_committed lose committed records, or see aborted ones.",
    closedBy:
      "Aborted records go first, then what readers are told of them, then their markers. Records of open transactions are not cleaned.",
    bugs: [
      "compaction-drops-markers",
      "aborted-outlive-their-markers",
      "aborted-forgotten-before-restore",
      "compaction-trusts-aborted",
      "compaction-passes-open-transaction",
    ],
  },
  {
    failure: "A deleted key comes back.",
    closedBy: "A tombstone outlives what it deletes. Merging removes nothing. What was cleaned is read from objects only.",
    bugs: ["tombstone-goes-at-once"],
  },
  {
    failure: "A consumer stops at a gap for ever.",
    closedBy: "Every range ends with a batch, if need be an empty one.",
    bugs: ["range-ends-with-gap"],
  },
  {
    failure: "A run of log compaction removes records although the topic's policy was changed.",
    closedBy:
      "A run names the policy that it has seen. With another one the metadata log takes nothing of it. What earlier runs have removed can be restored.",
    bugs: ["compaction-outlives-its-policy", "restore-undoes-last-run-only"],
  },
  {
    failure: "The coordinators' topics are cleaned twice.",
    closedBy: "Log compaction leaves them alone.",
    bugs: ["coordinators-compacted"],
  },
  {
    failure: "Two keys have one hash, and the older record is lost.",
    closedBy: "Hashes have 128 bits, and each run has a secret of its own.",
    bugs: ["keys-share-hashes"],
  },
  {
    failure: "A merge is refused as a whole, or replaces what has changed meanwhile.",
    closedBy: "It names the ranges that it replaces, and each partition is judged by itself.",
    bugs: ["merge-replaces-what-was-cleaned"],
  },
  {
    failure: "An earlier release reads records that it does not know.",
    closedBy: "They are written only from a cluster format on.",
    bugs: [],
    unseen: "all its brokers are of one release (`test/unit/controller/fork.test.ts`)",
  },
  {
    failure: "Checkpoints of silent partitions hold old objects, or are lost with them.",
    closedBy: "A merge moves checkpoints too, and the same record names their new place.",
    bugs: ["merge-leaves-checkpoint"],
  },
  {
    failure: "Objects are deleted that somebody refers to.",
    closedBy: "All references are in the image, those of forks too.",
    bugs: ["fork-holds-no-objects"],
  },
  {
    failure: "Requests, bytes and memory cost more than they save.",
    closedBy: "Merging waits until it is worth it.",
    bugs: [],
    unseen: "it costs money, and every record is still read",
  },
  {
    failure: "Cleaning small partitions costs more than their data.",
    closedBy: "A partition is cleaned when it has 16 MiB of new records, or after six hours.",
    bugs: [],
    unseen: "it costs money, and every record is still read",
  },
  {
    failure: "Uploads in parts leave invisible bytes.",
    closedBy: "No object is uploaded in parts.",
    bugs: [],
    unseen: "there are no such uploads",
  },
  {
    failure: "After a restart or a move the whole log is cleaned again.",
    closedBy: "The metadata log says how far log compaction has been.",
    bugs: [],
    unseen: "it costs money, and every record is still read",
  },
  {
    failure: "A fork loses acknowledged writes, or cannot be read to its end.",
    closedBy: "A fork takes over no producers. It ends between batches, and transactions that are open there are aborted.",
    bugs: ["fork-keeps-producers", "fork-ends-within-batch", "fork-keeps-transactions-open"],
  },
  {
    failure: "Nobody ends a fork of a whole cluster.",
    closedBy: "There are only forks of topics.",
    bugs: [],
    unseen: "there are no such forks",
  },
  {
    failure: "A fork begins with a past that is no longer there.",
    closedBy: "It is refused below the offset up to which records may be missing.",
    bugs: ["fork-of-compacted-past", "fork-of-half-compacted-past", "fork-within-compacting-transaction"],
  },
];
