/** Constructs the schema registry, from the same parts as the coordinators. */
import { Registry } from "../registry/registry.ts";
import type { Authorizer } from "../security/authorizer.ts";
import { type ServingParts, toCommonOptions } from "./parts.ts";

export function wireRegistry(parts: ServingParts, authorizer: Authorizer): Registry {
  const { world, peers, fencing } = parts;
  return new Registry({
    ...toCommonOptions(parts),
    peers,
    confirmations: fencing?.confirmations,
    authorizer,
    release: { version: world.version, commitId: world.commit },
    getDecoder: () => world.getSchemaDecoder(),
  });
}
