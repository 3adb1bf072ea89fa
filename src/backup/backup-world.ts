/** What the backup and restore commands need from outside, such as the clock. The simulator replaces all of it. */
import type { AuditWorld } from "../audit/audited-cluster.ts";
import type { BlockCodecs } from "../protocol/compression.ts";

export interface BackupWorld extends AuditWorld {
  readonly blockCodecs: BlockCodecs;
  /** The memory for the objects that are being copied. The default keeps a command below 300 MB. */
  readonly bufferBytes?: number | undefined;
  /** Reports the command's progress. It may be called for each object, so the text is built only on demand. */
  readonly onProgress: (text: () => string) => void;
}
