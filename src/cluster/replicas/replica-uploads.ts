/**
 * Uploads the closed replicas of other brokers' WALs that the metadata log still lists (`storage/wal/sides/uploaded-replica.ts`). From then
 * on a failover does not need this broker, and a broker that returns with a damaged device can read the replica too. Most closed replicas
 * are never uploaded, because within `DELAY_MS` their broker switches to a new replica, or this broker fails it over.
 */
import { PeriodicTasks } from "../../base/periodic.ts";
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
  /** Checks whether a replica must be uploaded. Call it when a replica has been closed, or the metadata log has begun to list one. */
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

  /** Lists the replicas that the metadata log needs and that are not uploaded yet. This broker's device must be kept for them. */
  listNeeded(): readonly HeldReplica[] {
    return this.#options.listReplicas().filter((replica) => this.#isListed(replica) && !this.#uploaded.has(replica));
  }

  /** For a broker that stops. It closes the listed replicas, and resolves when they are uploaded or not listed any more. */
  async uploadAll(): Promise<void> {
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

  /** Returns whether this broker is running the first failover attempt for that WAL. Only a first attempt is trusted to end soon. */
  #isTakenOverHere({ header }: HeldReplica): boolean {
    const { metadata, nodeId } = this.#options;
    const attempt = metadata.image.getRemoteWal(header.walId)?.attempt;
    const owner = metadata.image.getBroker(header.claimedBy?.nodeId ?? -1);
    return attempt?.count === 1 && attempt.recoveringBroker?.nodeId === nodeId && !isGivenUp(attempt, owner);
  }

  #upload(replica: HeldReplica): Promise<void> {
    return this.#uploads.getOrInsertComputed(replica, () => this.#uploadUntilDone(replica));
  }

  async #uploadUntilDone(replica: HeldReplica): Promise<void> {
    const { metadata, crc32c } = this.#options;
    await replica.close(REPLICA_FAILURES.closed, "the holder stops");
    const attempt = async (): Promise<void> => {
      if (!this.#isListed(replica)) return;
      // The header on the device says where the replica ends.
      const stored = await readReplicaHeader(replica.region, crc32c);
      const header = typeof stored === "string" ? replica.header : stored;
      if (this.#isListed(replica)) await uploadListed(replica.region, header, metadata.image, this.#options);
    };
    try {
      await this.#retry.run(`uploading the replica of WAL ${replica.header.walId}`, this.#tasks.signal, () => true, attempt);
      this.#uploaded.add(replica);
    } catch (error) {
      if (!this.#tasks.isClosed) throw error;
    }
  }
}
