/** The dependencies of the schema registry. */
import type { CoordinatorOptions } from "../coordinator/coordinator-options.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { SchemaDecoder } from "../schema/schema-decoder.ts";
import type { Authorizer } from "../security/authorizer.ts";
import type { Confirmations } from "../storage/wal/confirmations.ts";

export interface RegistryOptions extends CoordinatorOptions {
  readonly peers: Pick<PeerNetwork, "request" | "handle" | "getState">;
  /**
   * Checks that this broker has not been failed over. The leader of `_schemas` does that before it responds, so that it serves no outdated
   * state. It is undefined if the lock on the broker's WAL already rules out a failover.
   */
  readonly confirmations: Pick<Confirmations, "noteArrival" | "confirm"> | undefined;
  /** Resolves to true when every running broker has this broker's metadata, or to false at the monotonic time `endMs`. */
  readonly awaitPropagation: (endMs: number) => Promise<boolean>;
  readonly authorizer: Authorizer;
  /** The version of this program. */
  readonly release: { readonly version: string; readonly commitId: string };
  readonly getDecoder: () => SchemaDecoder;
  readonly onBug: (error: unknown) => void;
}
