/** The error codes of WAL replication between brokers. `README.md` in this folder describes that replication. */

/**
 * The error codes for the failure of a WAL replica that another broker stores. One more code, `SIDE_SEALED`, is defined elsewhere. It means
 * that the storing broker has seen that the WAL's owner is fenced.
 */
export const REPLICA_FAILURES = {
  /** The connection to the broker that stores the replica could not be made or was lost, or that broker has not responded for 10 s. */
  unreachable: "wal-copy-unreachable",
  /**
   * The broker that was asked to store the replica has neither `peer:` nor `auto:` in its setting `wal`, so its device has no room for
   * replicas.
   */
  noHolder: "wal-copy-no-holder",
  tooLarge: "wal-copy-too-large",
  noFreeRegion: "wal-copy-no-region",
  draining: "wal-copy-draining",
  /**
   * The broker that stores the replica accepts no more writes for it. It may have closed the replica to run a failover. An attempt to
   * switch to a new replica then races with that failover.
   */
  closed: "wal-copy-closed",
} as const;
