/** Finds the names by which backups and cluster links recognize the cluster's bucket (`metadata/log/bucket-identity.ts`). */
import { statSync } from "node:fs";
import type { Config } from "../config/config.ts";
import type { BucketIdentity } from "../metadata/log/bucket-identity.ts";

/** A directory is also identified by its inode, which a symbolic link, a mount or a rename does not change. */
export function listBucketNames({ keptIn, name, uri, logDir }: Config["objectStore"]): BucketIdentity["names"] {
  if (keptIn !== "directory") return [name];
  const found = statSync(logDir, { bigint: true, throwIfNoEntry: false });
  // The inode is used only together with the directory's creation time, because an inode number alone may also occur on another file
  // system.
  return found === undefined || found.birthtimeNs === 0n ? [uri] : [uri, `inode ${found.ino} ${found.birthtimeNs}`];
}
