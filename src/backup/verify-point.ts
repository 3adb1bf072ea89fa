/** Reads a backup point and verifies its checksums: `weir backup verify`. It needs no cluster. */
import type { Backup } from "./backup.ts";
import type { BackupWorld } from "./backup-world.ts";
import { describeFaults, ObjectCopier } from "./object-copier.ts";
import type { Point } from "./point-format.ts";

export interface Verified {
  /** The number of intact objects. */
  readonly objects: number;
  readonly bytes: number;
  readonly faultCount: number;
  /** Descriptions of the first few missing or damaged objects. Each names the offsets that a restore would lack. */
  readonly faults: readonly string[];
}

/**
 * Reads all objects of a restore point and verifies their checksums. Rejects with a Trouble, also if the point's metadata cannot be read.
 */
export async function verifyPoint(backup: Backup, point: Point, world: BackupWorld): Promise<Verified> {
  const image = await backup.loadImage(point);
  const { objects, bytes, faultCount, faults } = await new ObjectCopier({ from: backup.store, to: undefined }, world).copy(image);
  if (faultCount > 0) await backup.refusePruned(point);
  return { objects, bytes, faultCount, faults: describeFaults(image, faults) };
}
