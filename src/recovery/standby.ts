/**
 * Follows the metadata log in a standby process, a child process that waits to run the next failover, so that the failover starts fast. The
 * process reads only when it is told of a new entry, so it costs nothing in an idle cluster. It may lag behind without harm, because a
 * failover first reads the log to its end.
 */
import { Trouble } from "../base/trouble.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import { findCluster, getStartRetry } from "./existing-cluster.ts";

const NOBODY = -1;

export class Standby {
  readonly #world: World;
  readonly #undo = new Undo();
  #cluster: OpenedCluster | undefined;
  #reading: Promise<void> | undefined;
  #hasFollowed = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** True if this WAL recovery process was started before the failover began, and has been reading the metadata log while it waited. */
  get hasFollowed(): boolean {
    return this.#hasFollowed;
  }

  /** Reads the metadata log up to the entry with the number `slot`. If a read fails, the next call tries again. */
  follow(slot: number): Promise<void> {
    this.#hasFollowed = true;
    this.#reading ??= this.#reach(slot).finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  /** Reads the metadata log to its end, and opens the cluster's metadata for acting as broker `nodeId`. Call it only once. */
  async openAs(nodeId: number): Promise<OpenedCluster> {
    await this.#reading;
    const cluster = this.#cluster;
    if (cluster === undefined) return this.#open(nodeId);
    return getStartRetry(this.#world).run("reading the metadata log", () => cluster.reopenAs(nodeId));
  }

  close(): Promise<void> {
    return this.#undo.run();
  }

  async #reach(slot: number): Promise<void> {
    try {
      this.#cluster ??= await this.#open(NOBODY);
      await this.#cluster.reach(slot);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
    }
  }

  async #open(nodeId: number): Promise<OpenedCluster> {
    // An earlier attempt to open the cluster's metadata may have failed and left an object store client open. This closes that client.
    await this.#undo.run();
    return (await findCluster(this.#world, this.#undo))(nodeId);
  }
}
