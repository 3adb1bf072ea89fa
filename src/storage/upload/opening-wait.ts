/**
 * Lets uploads wait while the partitions of a long recovered backlog are being opened. Their batches lie between each other in the WAL. An
 * upload of the first 30 partitions of 1,000 would read the whole WAL for them, and the next upload would read it again. An upload also
 * stores no checkpoint for a partition that is still being opened, so its next leader would have to replay the whole backlog.
 */
import type { Clock } from "../../base/clock.ts";
import type { RecoveredTails } from "../stream/recovered-tails.ts";
import type { StreamLog } from "../stream/stream-log.ts";

/** Uploads wait no longer once no partition has made progress for this long. A partition that cannot be opened must not stop the others. */
const PATIENCE_MS = 5_000;

export class OpeningWait {
  readonly #clock: Clock;
  readonly #recovered: Pick<RecoveredTails, "isEmpty">;
  readonly #isLong: boolean;
  /** The partitions whose stream is open, and whose recovered batches have not been replayed yet. */
  readonly #replaying = new Set<StreamLog>();
  #progressMs: number;

  constructor(clock: Clock, recovered: Pick<RecoveredTails, "isEmpty" | "totalBytes">, uploadSizeBytes: number) {
    this.#clock = clock;
    this.#recovered = recovered;
    this.#isLong = recovered.totalBytes >= uploadSizeBytes;
    this.#progressMs = clock.monotonicMs();
  }

  get mustWait(): boolean {
    const isOpening = !this.#recovered.isEmpty || this.#replaying.size > 0;
    return this.#isLong && isOpening && this.#clock.monotonicMs() - this.#progressMs < PATIENCE_MS;
  }

  noteOpened(log: StreamLog): void {
    this.#replaying.add(log);
    this.#progressMs = this.#clock.monotonicMs();
  }

  noteReplayed(log: StreamLog): void {
    if (this.#replaying.delete(log)) this.#progressMs = this.#clock.monotonicMs();
  }
}
