/**
 * Shows that the failover of a WAL with a remote replica makes progress. An attempt that shows none for 10 s is killed by its parent, and
 * replaced by another broker (`metadata/takeovers/remote-wals.ts`). But the scan of a backlog of 2 GiB takes 16 s at 125 MiB/s, and commits
 * nothing.
 *
 * Only finished work counts, so an attempt whose volume or bucket hangs is still replaced.
 */
import { PeriodicTasks } from "../base/periodic.ts";
import { ignoreTrouble } from "../base/trouble.ts";
import type { World } from "../broker/world.ts";
import { SealedSide } from "../storage/wal/sides/sealed-side.ts";
import type { WalDevice } from "../storage/wal/wal-device.ts";
import type { WalSource } from "./wal-sources.ts";

/** Most failovers take less, and so send no report. */
const REPORT_EVERY_MS = 3_000;

/** The failed broker's partitions, once its WAL is scanned. */
export interface RecoveredWork {
  readonly partitions: { readonly openingProgress: number };
  readonly storage: { readonly storeTrouble: unknown };
}

export class ProgressReports {
  /** Sends one report. It tells the parent at first, and writes to the metadata log once this process has registered. */
  report: () => Promise<void> | void;
  work: RecoveredWork | undefined;
  readonly #crc32c: World["crc32c"];
  readonly #tasks: PeriodicTasks;
  #readCount = 0;
  #checkedCount = 0;

  constructor(world: Pick<World, "clock" | "onBug" | "crc32c">, tellParent: () => void) {
    this.report = tellParent;
    this.#crc32c = world.crc32c;
    this.#tasks = new PeriodicTasks(world);
    this.#tasks.every(REPORT_EVERY_MS, () => this.#check());
  }

  /** Returns the same source, whose reads count as progress. */
  readonly watch = (source: WalSource): WalSource => ({
    ...source,
    seal: async (from) => {
      const device = await source.seal(from);
      const counted = this.#countReads(device);
      return device instanceof SealedSide ? new SealedSide(counted, device.header, this.#crc32c) : counted;
    },
  });

  close(): void {
    this.#tasks.close();
  }

  async #check(): Promise<void> {
    const count = this.#readCount + (this.work?.partitions.openingProgress ?? 0);
    // An upload that fails reads the same batches again and again.
    const hasAdvanced = count > this.#checkedCount && this.work?.storage.storeTrouble === undefined;
    this.#checkedCount = count;
    if (hasAdvanced) await this.report()?.catch(ignoreTrouble);
  }

  #countReads(device: WalDevice): WalDevice {
    return {
      description: device.description,
      capacityBytes: device.capacityBytes,
      write: (bytes, offset) => device.write(bytes, offset),
      read: async (offset, length) => {
        const bytes = await device.read(offset, length);
        this.#readCount += 1;
        return bytes;
      },
      flush: () => device.flush(),
      close: () => device.close(),
    };
  }
}
