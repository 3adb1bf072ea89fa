/** The dependencies of the schema registry. */
import type { CoordinatorOptions } from "../coordinator/coordinator-options.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { SchemaDecoder } from "../schema/schema-decoder.ts";
import type { Authorizer } from "../security/authorizer.ts";
import type { Confirmations } from "../storage/wal/confirmations.ts";

export interface RegistryOptions extends CoordinatorOptions {
  readonly peers: Pick<PeerNetwork, "request" | "handle" | "getState">;
  /** Proves that this broker has not been failed over, before it responds. It is undefined if the WAL's lock already guarantees that. */
  readonly confirmations: Pick<Confirmations, "noteArrival" | "confirm"> | undefined;
  readonly authorizer: Authorizer;
  /** The version of this program. */
  readonly release: { readonly version: string; readonly commitId: string };
  readonly getDecoder: () => SchemaDecoder;
  readonly onBug: (error: unknown) => void;
}
