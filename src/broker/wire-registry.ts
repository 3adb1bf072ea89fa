/** Constructs the schema registry, from the same parts as the coordinators. */
import { awaitPropagation } from "../api/propagation.ts";
import type { ClusterAdmin } from "../cluster/cluster-admin.ts";
import { Registry } from "../registry/registry.ts";
import type { Authorizer } from "../security/authorizer.ts";
import { type ServingParts, toCommonOptions } from "./parts.ts";

export function wireRegistry(parts: ServingParts, authorizer: Authorizer, admin: ClusterAdmin): Registry {
  const { world, metadata, peers, fencing } = parts;
  return new Registry({
    ...toCommonOptions(parts),
    peers,
    confirmations: fencing?.confirmations,
    awaitPropagation: (endMs) => awaitPropagation({ admin, clock: world.clock, metadata }, endMs),
    authorizer,
    release: { version: world.version, commitId: world.commit },
    getDecoder: () => world.getSchemaDecoder(),
  });
}
