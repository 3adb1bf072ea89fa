/**
 * Follows the metadata log in a standby process, so that the next failover starts fast. It reads only when it is notified of a new entry,
 * so an idle cluster costs nothing more. What it has read decides nothing: the failover reads the log to its end first.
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

  /** False: the process was started for its evacuation, and did not stand by. */
  get hasFollowed(): boolean {
    return this.#hasFollowed;
  }

  /** What cannot be read now is left to the next call. */
  follow(slot: number): Promise<void> {
    this.#hasFollowed = true;
    this.#reading ??= this.#reach(slot).finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  /** The cluster as it is now, once. Rejects with a Trouble. */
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
    // The store of an attempt that has failed.
    await this.#undo.run();
    return (await findCluster(this.#world, this.#undo))(nodeId);
  }
}
