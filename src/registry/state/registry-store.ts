/** How one request reads and changes the schema registry. `../cluster/registry-shard.ts` implements it, once `_schemas` exists. */
import type { RegistryState } from "./registry-state.ts";
import type { StoredRecord } from "./stored-records.ts";

export interface Change {
  /** Returns an id that was never assigned. */
  assignId(): Promise<number>;
  /** Appends the records to `_schemas`. Resolves when they are durable and have been applied to the registry's state in memory. */
  write(records: readonly StoredRecord[]): Promise<void>;
}

export interface RegistryStore {
  /** The registry's content. It includes every change that was acknowledged before the request arrived. */
  readonly state: RegistryState;
  /**
   * Runs `plan` when all earlier changes have ended. While `plan` runs, nothing else changes `state`. Rejects with a RegistryError or a
   * Trouble.
   */
  change<Result>(plan: (change: Change) => Promise<Result>): Promise<Result>;
}
