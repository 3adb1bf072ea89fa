/**
 * Describes each kind of write-ahead log (WAL) in one object. Other code uses that object, and never compares `wal.kind` or a location with
 * "memory". A new kind needs a function here and its syntax in `storage-urls.ts`.
 */
import type { Config, WalConfig } from "./config.ts";

/** Opens the devices that WALs are stored on. */
export interface WalOpener<Device> {
  openMemory(): Device;
  /** With `createSizeBytes`, a missing file may be created with that size. */
  openPath(kind: "file" | "block", path: string, createSizeBytes?: number): Device;
}

export interface WalKind {
  /** The path of the WAL's file or block device. It is undefined for a WAL in memory, which is lost when its process ends. */
  readonly path: string | undefined;
  /** The path, if the WAL is a regular file. Its file system allocates blocks at the first write, and may be a network file system. */
  readonly filePath: string | undefined;
  /** The size with which a missing WAL is created. Undefined if it is never created, or has no size of its own. */
  readonly createSizeBytes?: number;
  /**
   * Whether a broker formats a blank WAL when it starts. Otherwise it needs `weir wal format`, because a wrong path may name somebody's
   * data.
   */
  readonly formatsItself: boolean;
  /**
   * True if the WAL's volume can be attached to another machine while this process runs. This process's lock on the device has no effect on
   * that machine.
   */
  readonly canMove: boolean;
  /** Returns the WAL's location as KIND:PATH, for messages and for `MemberInfo.walPlace`. */
  describe(resolvePath?: (path: string) => string): string;
  /** Returns the WAL as a value of the setting `wal`. */
  renderSetting(): string;
  /** Returns false if opening the WAL would create it. */
  exists(hasFile: (path: string) => boolean): boolean;
  open<Device>(opener: WalOpener<Device>): Device;
  /** Whether another process on `machineId` can open the WAL of a broker that ran on `ownerMachineId`. */
  isReachableFrom(machineId: string, ownerMachineId: string): boolean;
  /**
   * Returns the WAL of the machine's broker number `index`, with `brokers=N`. Returns undefined for a block device, because the operator
   * must list one for each broker.
   */
  deriveForBroker(index: number): WalKind | undefined;
}

export const DEFAULT_WAL_FILE_BYTES = 4 * 1024 ** 3;

export const MEMORY_WAL: WalKind = {
  path: undefined,
  filePath: undefined,
  formatsItself: true,
  canMove: false,
  describe: () => "memory:",
  renderSetting: () => "memory:",
  exists: () => false,
  open: (opener) => opener.openMemory(),
  isReachableFrom: () => false,
  deriveForBroker: () => MEMORY_WAL,
};

function fileWal(path: string, sizeBytes: number): WalKind {
  return {
    path,
    filePath: path,
    createSizeBytes: sizeBytes,
    formatsItself: true,
    canMove: false,
    describe: (resolvePath) => `file:${resolvePath?.(path) ?? path}`,
    renderSetting: () => `file:${path}?size=${sizeBytes}`,
    exists: (hasFile) => hasFile(path),
    open: (opener) => opener.openPath("file", path, sizeBytes),
    isReachableFrom: (machineId, ownerMachineId) => machineId === ownerMachineId,
    // The first broker keeps the path, so a single broker's data stays where it is when brokers are added.
    deriveForBroker: (index) => fileWal(index === 0 ? path : `${path}-${index + 1}`, sizeBytes),
  };
}

function blockWal(path: string): WalKind {
  return {
    path,
    filePath: undefined,
    formatsItself: false,
    canMove: true,
    describe: (resolvePath) => `block:${resolvePath?.(path) ?? path}`,
    renderSetting: () => `block:${path}`,
    exists: () => true,
    open: (opener) => opener.openPath("block", path),
    isReachableFrom: (machineId, ownerMachineId) => machineId === ownerMachineId,
    deriveForBroker: () => undefined,
  };
}

/** Whether each broker of a machine needs a device of its own, which the operator lists in `wal`. */
export const needsOwnDevice = (wal: WalConfig): boolean => getWalKind(wal).deriveForBroker(0) === undefined;

export function getWalKind(wal: WalConfig): WalKind {
  switch (wal.kind) {
    case "memory":
      return MEMORY_WAL;
    case "file":
      return fileWal(wal.path, wal.sizeBytes);
    case "block":
      return blockWal(wal.path);
  }
}

/** Whether the WAL has both a device and a remote replica. */
export function isMirror({ wal, walRemote }: Pick<Config, "wal" | "walRemote">): boolean {
  return walRemote !== undefined && getWalKind(wal).path !== undefined;
}

/** Whether the remote WAL replica may be on another broker. The device then has regions for the replicas of others. */
export function usesPeers({ walRemote }: Pick<Config, "walRemote">): boolean {
  return walRemote?.kind === "peer" || walRemote?.kind === "auto";
}

/** Whether the remote WAL replica may be in a bucket of `zone.buckets`. */
export function usesZoneBuckets({ walRemote, zoneBuckets }: Pick<Config, "walRemote" | "zoneBuckets">): boolean {
  return walRemote?.kind === "express" || (walRemote?.kind === "auto" && zoneBuckets.length > 0);
}

/** Whether the broker replaces a remote WAL replica that fails. */
export function changesSides(config: Pick<Config, "wal" | "walRemote">): boolean {
  return isMirror(config) || config.walRemote?.kind === "express";
}

/**
 * Parses a WAL location such as `file:PATH`, as `WalKind.describe` writes it. A file gets the default size, because the text has none.
 * Returns undefined if no location was recorded, or this release does not know its kind.
 */
export function tryWalKindAt(place: string | undefined): WalKind | undefined {
  if (place === MEMORY_WAL.describe()) return MEMORY_WAL;
  if (place?.startsWith("file:")) return fileWal(place.slice("file:".length), DEFAULT_WAL_FILE_BYTES);
  if (place?.startsWith("block:")) return blockWal(place.slice("block:".length));
  return undefined;
}

/** Whether a process on `machineId` can open the WAL that a broker has registered. */
export function isWalReachable(member: { readonly machineId: string; readonly walPlace: string }, machineId: string): boolean {
  return tryWalKindAt(member.walPlace)?.isReachableFrom(machineId, member.machineId) ?? false;
}
