/** Why a WAL replica on another broker fails. `README.md` has the rules of WAL replication between brokers. */

/** The codes of the Troubles with which a peer side fails. There is also SIDE_SEALED, when the holder has seen the owner's fence. */
export const REPLICA_FAILURES = {
  /** The connection could not be made, or is lost, or the holder has been silent for 10 s. */
  unreachable: "wal-copy-unreachable",
  /** That broker has neither `peer:` nor `auto:` in its `wal`. */
  noHolder: "wal-copy-no-holder",
  tooLarge: "wal-copy-too-large",
  noFreeRegion: "wal-copy-no-region",
  draining: "wal-copy-draining",
  /**
   * The holder accepts no more writes for this replica. It may have sealed it for a takeover, with which a change of replicas then
   * competes.
   */
  closed: "wal-copy-closed",
} as const;
