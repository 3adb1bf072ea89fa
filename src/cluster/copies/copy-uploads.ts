/**
 * Uploads the closed copies that the metadata log still lists (`storage/wal/sides/uploaded-copy.ts`). From then on a takeover does not need
 * this broker, and an owner that returns with a damaged device has both sides. Most closed copies are never uploaded, because their owner
 * changes sides or this broker takes it over within the delay.
 */
import { PeriodicTasks } from "../../base/periodic.ts";
import { isGivenUp } from "../../metadata/takeovers/remote-wals.ts";
import { EndlessRetry } from "../../objectstore/endless-retry.ts";
import { readCopyHeader } from "../../storage/wal/regions/regions.ts";
import type { UploadTools } from "../../storage/wal/sides/uploaded-copy.ts";
import { COPY_FAILURES } from "./copies.ts";
import { judgeCopy } from "./copy-standing.ts";
import { type UploadImage, uploadListed } from "./found-copies.ts";
import type { HeldCopy } from "./held-copy.ts";

export interface CopyUploadsOptions extends UploadTools {
  readonly nodeId: number;
  readonly metadata: { readonly image: UploadImage };
  readonly listCopies: () => readonly HeldCopy[];
  readonly onBug: (error: unknown) => void;
}

const DELAY_MS = 2_000;
const CHECK_EVERY_MS = 500;

export class CopyUploads {
  readonly #options: CopyUploadsOptions;
  readonly #tasks: PeriodicTasks;
  readonly #retry: EndlessRetry;
  readonly #closedMs = new WeakMap<HeldCopy, number>();
  readonly #uploads = new WeakMap<HeldCopy, Promise<void>>();
  readonly #uploaded = new WeakSet<HeldCopy>();
  /** Call it when a copy has been closed or listed. */
  readonly wake: () => void;

  constructor(options: CopyUploadsOptions) {
    const { clock, random, logger } = options;
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#retry = new EndlessRetry(clock, random, logger, { failing: "wal.copy-upload-failed", working: "wal.copy-uploaded" });
    const checks = this.#tasks.every(
      () => (this.listNeeded().some(({ isOpen }) => !isOpen) ? CHECK_EVERY_MS : undefined),
      () => this.#check(),
    );
    this.wake = () => checks.wake();
  }

  /** The copies for which the device must be kept. */
  listNeeded(): readonly HeldCopy[] {
    return this.#options.listCopies().filter((copy) => this.#isListed(copy) && !this.#uploaded.has(copy));
  }

  /** For a broker that stops. It closes the listed copies, and resolves when they are uploaded or not listed any more. */
  async uploadAll(): Promise<void> {
    await Promise.all(this.listNeeded().map((copy) => this.#upload(copy)));
  }

  close(): void {
    this.#tasks.close();
  }

  #isListed({ header }: HeldCopy): boolean {
    return judgeCopy(this.#options.metadata.image, header).kind === "listed";
  }

  #check(): void {
    const { clock, onBug } = this.#options;
    for (const copy of this.listNeeded().filter(({ isOpen }) => !isOpen)) {
      const closedMs = this.#closedMs.getOrInsertComputed(copy, () => clock.monotonicMs() - CHECK_EVERY_MS);
      if (clock.monotonicMs() - closedMs >= DELAY_MS && !this.#isTakenOverHere(copy)) this.#upload(copy).catch(onBug);
    }
  }

  /** Only a first attempt is trusted to end soon. */
  #isTakenOverHere({ header }: HeldCopy): boolean {
    const { metadata, nodeId } = this.#options;
    const attempt = metadata.image.getRemoteWal(header.walId)?.attempt;
    const owner = metadata.image.getBroker(header.claimedBy?.nodeId ?? -1);
    return attempt?.count === 1 && attempt.recoveringBroker?.nodeId === nodeId && !isGivenUp(attempt, owner);
  }

  #upload(copy: HeldCopy): Promise<void> {
    return this.#uploads.getOrInsertComputed(copy, () => this.#uploadUntilDone(copy));
  }

  async #uploadUntilDone(copy: HeldCopy): Promise<void> {
    const { metadata, crc32c } = this.#options;
    await copy.close(COPY_FAILURES.closed, "the holder stops");
    const attempt = async (): Promise<void> => {
      if (!this.#isListed(copy)) return;
      // The header on the device says where the copy ends.
      const stored = await readCopyHeader(copy.region, crc32c);
      const header = typeof stored === "string" ? copy.header : stored;
      if (this.#isListed(copy)) await uploadListed(copy.region, header, metadata.image, this.#options);
    };
    try {
      await this.#retry.run(`uploading the copy of WAL ${copy.header.walId}`, this.#tasks.signal, () => true, attempt);
      this.#uploaded.add(copy);
    } catch (error) {
      if (!this.#tasks.isClosed) throw error;
    }
  }
}
