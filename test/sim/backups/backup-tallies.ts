/** What must have happened often in a soak of backups. */
export const BackupTally = {
  POINT: "point",
  COMPLETED: "point completes commits",
  LISTED: "point lists commits",
  DEAD_PAGES: "point beside dead pages",
  NUMBER_LOST: "point number lost",
  KILLED: "backup killed",
  VANISHED: "backup misses an object",
  TOO_SLOW: "backup-too-slow",
  SOURCE_DAMAGED: "backup-source-damaged",
  PRUNED: "pruning frees objects",
  RESTORED: "restore checked",
  PIPELINE: "restored pipeline checked",
  RESTORE_KILLED: "restore killed",
  RESTORED_TWICE: "restore twice at once",
  LATER_ABORTED: "later commit aborted",
} as const;
