/**
 * Detects a WAL on a network file system, which rules out automatic failover. A failover relies on the WAL's file lock, which the kernel
 * releases only when the broker's process has ended. On a network file system, the lock is only a lease from the server, or is not shared
 * between mounts at all. The lock can then be free while the broker still writes, so such a WAL is never taken over. FUSE counts as a
 * network file system too, because nobody can tell what lies behind it.
 */

import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { mistake, type Trouble } from "../base/trouble.ts";
import { tryWalKindAt } from "../config/wal-kinds.ts";
import type { MemberInfo } from "../metadata/record-parts.ts";

/** The names of network file systems by `f_type`, as in statfs(2) and the file systems' own headers. */
const NETWORK_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x6969, "NFS"],
  [0x517b, "SMB"],
  [0xff534d42, "CIFS"],
  [0xfe534d42, "SMB"],
  [0x65735546, "FUSE"],
  [0x01021997, "9p"],
  [0x00c36400, "Ceph"],
  [0x5346414f, "AFS"],
  [0x6b414653, "AFS"],
  [0x73757245, "Coda"],
  [0x564c, "NCP"],
  [0x0bd00bd0, "Lustre"],
  [0x47504653, "GPFS"],
  [0x01161970, "GFS2"],
  [0x7461636f, "OCFS2"],
  [0x19830326, "BeeGFS"],
  [0x20030528, "OrangeFS"],
  [0xaad7aaea, "PanFS"],
  [0x786f4256, "vboxsf"],
]);

/**
 * Returns the name of the network file system that holds the path, or undefined if it is local. A file that does not exist yet is judged by
 * the nearest folder that does.
 */
export async function findNetworkFileSystem(path: string): Promise<string | undefined> {
  try {
    // `>>> 0` makes the file system's type unsigned, because some runtimes and architectures report it as a signed number.
    return NETWORK_FILE_SYSTEMS.get((await statfs(path)).type >>> 0);
  } catch {
    return dirname(path) === path ? undefined : findNetworkFileSystem(dirname(path));
  }
}

/** Returns an error if the broker's WAL is a file on a network file system, where a failover is unsafe. Otherwise it returns undefined. */
export async function findRemoteWalTrouble(
  nodeId: number,
  { walPlace }: Pick<MemberInfo, "walPlace">,
  world: { readonly findNetworkFileSystem: typeof findNetworkFileSystem },
): Promise<Trouble | undefined> {
  const filePath = tryWalKindAt(walPlace)?.filePath;
  const kind = filePath === undefined ? undefined : await world.findNetworkFileSystem(filePath);
  if (kind === undefined) return undefined;
  return mistake(
    "wal-network-file-system",
    `broker ${nodeId} gets no failover: its WAL ${walPlace} is on ${kind}, where a free lock does not prove that it has ended`,
    `start broker ${nodeId} again. Its partitions wait for that. For automatic failover, put the WAL on a local file system or a block device`,
  );
}
