/** The schema registry as a visitor may see it. */

import type { AskRegistry } from "../../../client/registry/registry-client.ts";
import { RegistryRights } from "../../../registry/registry-rights.ts";
import { toWho } from "../../visits/visitor.ts";
import type { ApiEnv } from "../api-router.ts";

export type Visit = Pick<ApiEnv["Variables"], "services" | "visitor">;

/** For what a page offers. The registry checks each request itself. */
export function makeRights(visit: Visit): Pick<RegistryRights, "may"> {
  return new RegistryRights(visit.services.authorizer, toWho(visit.visitor));
}

export function askAsVisitor(visit: Visit): AskRegistry {
  const caller = toWho(visit.visitor);
  return (request) => visit.services.registry.ask(request, caller);
}
