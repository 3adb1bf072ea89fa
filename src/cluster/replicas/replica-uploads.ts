/**
 * Uploads the replicas of other brokers' WALs from this broker's device to the bucket (`storage/wal/sides/uploaded-replica.ts`). A replica
 * is uploaded once it accepts no more writes, if the metadata log still lists it. After that, a failover of the WAL's owner does not depend
 * on this broker. The owner can also read the upload itself if it returns with a damaged device.
 *
 * Most replicas are never uploaded. Within `DELAY_MS`, the owner usually switches to a new replica, or this broker runs the owner's
 * failover.
 */
import { PeriodicTasks } from "../../base/periodic.ts";
import { nonRetryable, Trouble } from "../../base/trouble.ts";
import { isGivenUp } from "../../metadata/takeovers/remote-wals.ts";
import { EndlessRetry } from "../../objectstore/endless-retry.ts";
import { readReplicaHeader } from "../../storage/wal/regions/regions.ts";
import type { UploadTools } from "../../storage/wal/sides/uploaded-replica.ts";
import { type UploadImage, uploadListed } from "./found-replicas.ts";
import type { HeldReplica } from "./held-replica.ts";
import { judgeReplica } from "./replica-status.ts";
import { REPLICA_FAILURES } from "./replicas.ts";

export interface ReplicaUploadsOptions extends UploadTools {
  readonly nodeId: number;
  readonly metadata: { readonly image: UploadImage };
  readonly listReplicas: () => readonly HeldReplica[];
  readonly onBug: (error: unknown) => void;
}

const DELAY_MS = 2_000;
const CHECK_EVERY_MS = 500;

export class ReplicaUploads {
  readonly #options: ReplicaUploadsOptions;
  readonly #tasks: PeriodicTasks;
  readonly #retry: EndlessRetry;
  readonly #closedMs = new WeakMap<HeldReplica, number>();
  readonly #uploads = new WeakMap<HeldReplica, Promise<void>>();
  readonly #uploaded = new WeakSet<HeldReplica>();
  #isStopping = false;
  /**
   * Checks whether any stored replica of another broker's WAL must be uploaded. Call it when a replica has been closed for writes, or has
   * newly appeared in the metadata log.
   */
  readonly wake: () => void;

  constructor(options: ReplicaUploadsOptions) {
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

  /**
   * Lists the replicas of other brokers' WALs that the metadata log still refers to, and that are not in the bucket yet. This broker's
   * device must be kept as long as there are any.
   */
  listNeeded(): readonly HeldReplica[] {
    return this.#options.listReplicas().filter((replica) => this.#isListed(replica) && !this.#uploaded.has(replica));
  }

  /**
   * Uploads all stored replicas of other brokers' WALs that the cluster still needs, because this broker is stopping. It first closes them
   * for writes. Resolves when each is uploaded, or is no longer listed in the metadata log.
   */
  async uploadAll(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.listNeeded().map((replica) => this.#upload(replica)));
  }

  close(): void {
    this.#tasks.close();
  }

  #isListed({ header }: HeldReplica): boolean {
    return judgeReplica(this.#options.metadata.image, header).kind === "listed";
  }

  #check(): void {
    const { clock, onBug } = this.#options;
    for (const replica of this.listNeeded().filter(({ isOpen }) => !isOpen)) {
      const closedMs = this.#closedMs.getOrInsertComputed(replica, () => clock.monotonicMs() - CHECK_EVERY_MS);
      if (clock.monotonicMs() - closedMs >= DELAY_MS && !this.#isTakenOverHere(replica)) this.#upload(replica).catch(onBug);
    }
  }

  /**
   * Returns whether this broker is running the first failover attempt for the replica's WAL. The failover should end soon, so the replica
   * need not be uploaded. If the attempt fails, the replica is uploaded, so that other brokers can try.
   */
  #isTakenOverHere({ header }: HeldReplica): boolean {
    const { metadata, nodeId } = this.#options;
    const attempt = metadata.image.getRemoteWal(header.walId)?.attempt;
    const owner = metadata.image.getBroker(header.claimedBy?.nodeId ?? -1);
    return attempt?.count === 1 && attempt.recoveringBroker?.nodeId === nodeId && !isGivenUp(attempt, owner);
  }

  /**
   * Holds an upload up if the failover has begun here after it, as it does after an outage of the bucket. Both would read the same replica
   * and send it over the same network. Rejects once the replica is no longer needed.
   */
  async #giveWay(replica: HeldReplica): Promise<void> {
    while (this.#isListed(replica) && this.#isTakenOverHere(replica) && !this.#isStopping)
      await this.#options.clock.sleep(CHECK_EVERY_MS, this.#tasks.signal);
    if (!this.#isListed(replica)) throw nonRetryable("wal-not-reachable", "the replica is no longer needed");
  }

  #upload(replica: HeldReplica): Promise<void> {
    return this.#uploads.getOrInsertComputed(replica, () => this.#uploadUntilDone(replica));
  }

  async #uploadUntilDone(replica: HeldReplica): Promise<void> {
    const { metadata, crc32c } = this.#options;
    await replica.close(REPLICA_FAILURES.closed, "the holder stops");
    const attempt = async (): Promise<void> => {
      if (!this.#isListed(replica)) return;
      // Read the replica's header from the device again. Unlike the header in memory, it records where the replica ends.
      const stored = await readReplicaHeader(replica.region, crc32c);
      const header = typeof stored === "string" ? replica.header : stored;
      const tools = { ...this.#options, whenDue: () => this.#giveWay(replica) };
      try {
        if (this.#isListed(replica)) await uploadListed(replica.region, header, metadata.image, tools);
      } catch (error) {
        if (!(error instanceof Trouble) || this.#isListed(replica)) throw error;
      }
    };
    try {
      await this.#retry.run(`uploading the replica of WAL ${replica.header.walId}`, this.#tasks.signal, () => true, attempt);
      this.#uploaded.add(replica);
    } catch (error) {
      if (!this.#tasks.isClosed) throw error;
    }
  }
}
