/**
 * One replica of another broker's WAL, stored in a region of this broker's device. It exists from the write of its header until it is
 * erased.
 *
 * A replica accepts writes only over the connection that created it. So closing it is enough to fence (seal) it, and no durable state is
 * needed. After this broker restarts, the replica has no connection, and so stays fenced.
 */
import { assert } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { writeNextHeader } from "../../storage/wal/header-store.ts";
import { eraseReplica, type Region, type ReplicaHeader, writeFirstHeader } from "../../storage/wal/regions/regions.ts";
import { ReplicaWriter } from "../../storage/wal/regions/replica-writer.ts";
import type { LogFields, Logger } from "../../telemetry/telemetry.ts";
import { REPLICA_FAILURES } from "./replicas.ts";

/**
 * The interface through which a stored replica talks to the broker whose WAL it copies (the owner). It is this broker's end of the
 * replication connection.
 */
export interface ReplicaOwner {
  /** Called when the replica's header is durable. */
  begun(writer: ReplicaWriter): void;
  /**
   * Called when writes to the replica have finished. More of the replica may now be durable, and its writer may have room for more data.
   */
  progressed(): void;
  askToMove(): void;
  /** Sends an error to the WAL's broker, and stops the replication. Nothing is written or acknowledged after this call. */
  refuse(code: string, reason: string): void;
}

export interface HeldReplicaOptions {
  readonly region: Region;
  readonly header: ReplicaHeader;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
  /** Resolves when the replica that used this region of the device before has no more I/O in progress. */
  readonly whenFree: Promise<void>;
  readonly onClosed: () => void;
}

export class HeldReplica {
  readonly region: Region;
  readonly header: ReplicaHeader;
  readonly #options: HeldReplicaOptions;
  #owner: ReplicaOwner | undefined;
  #writer: ReplicaWriter | undefined;
  /**
   * Resolves when all queued I/O on this replica's region of the device has finished. `#then` appends to the queue, which runs one
   * operation at a time. The promise never rejects with a Trouble.
   */
  #idle: Promise<void>;

  constructor(options: HeldReplicaOptions) {
    this.#options = options;
    this.region = options.region;
    this.header = options.header;
    this.#idle = options.whenFree;
  }

  get isOpen(): boolean {
    return this.#owner !== undefined;
  }

  get logFields(): LogFields {
    const { claimedBy, walId, side } = this.header;
    return { peer: claimedBy?.nodeId, walId, side: side.number, region: this.region.index };
  }

  /** Writes the replica's header, and then accepts writes from `owner`. `memory` and `prewrites` are passed to the `ReplicaWriter`. */
  begin(owner: ReplicaOwner, memory: Uint8Array, prewrites: boolean): void {
    const { region, header, crc32c } = this.#options;
    assert(!this.isOpen && this.#writer === undefined, "a replica is begun twice", header.walId);
    this.#owner = owner;
    this.#then(async () => {
      if (!this.isOpen) return;
      await writeFirstHeader(region, header, crc32c);
      if (!this.isOpen) return;
      const events = { onProgress: () => owner.progressed(), onFailed: (reason: string) => this.#fail(reason) };
      this.#writer = new ReplicaWriter({ device: region, header, memory, crc32c, prewrites, ...events });
      owner.begun(this.#writer);
    });
  }

  askToMove(): void {
    this.#owner?.askToMove();
  }

  /**
   * Stops the replica from accepting writes. The WAL's broker is sent the error before this call returns. The promise resolves when no
   * write to the device is in flight, and the replica's end position has been written to its header. Recovery then need not search beyond
   * that position, and knows that a gap before it is damage. If the header cannot be written, recovery searches for the end.
   */
  close(code: string, reason: string): Promise<void> {
    const { region, header, crc32c, logger, onClosed } = this.#options;
    const [owner, writer] = [this.#owner, this.#writer];
    if (owner === undefined) return this.#idle;
    this.#owner = undefined;
    const stopped = writer?.stop();
    owner.refuse(code, reason);
    logger.info("wal.copy-closed", `the replica of another broker's WAL on this broker accepts no more writes: ${reason}`, this.logFields);
    if (writer !== undefined) {
      this.#then(async () => {
        await stopped;
        await writeNextHeader(region, crc32c, { ...header, side: { ...header.side, endLsn: writer.durableLsn } });
      });
    }
    onClosed();
    return this.#idle;
  }

  /** Closes the replica and erases it. Resolves when another replica may use its region of the device. */
  free(reason: string): Promise<void> {
    void this.close(REPLICA_FAILURES.closed, reason);
    this.#options.logger.info("wal.copy-freed", `another broker's WAL replica was removed: ${reason}`, this.logFields);
    return this.#then(() => eraseReplica(this.region));
  }

  #then(step: () => Promise<void>): Promise<void> {
    this.#idle = this.#idle.then(step).catch((error: unknown) => {
      if (!(error instanceof Trouble)) throw error;
      this.#fail(messageOf(error));
    });
    return this.#idle;
  }

  #fail(reason: string): void {
    this.#options.logger.warn("wal.copy-write-failed", `writing another broker's WAL replica failed: ${reason}`, this.logFields);
    void this.close(REPLICA_FAILURES.closed, "a write to the replica's device has failed");
  }
}
