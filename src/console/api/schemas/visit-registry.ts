/** The schema registry as a visitor may see it. */

import type { AskRegistry } from "../../../client/registry/registry-client.ts";
import { type Action, RegistryRights } from "../../../registry/registry-rights.ts";
import { TenantSubjects } from "../../../registry/tenant-subjects.ts";
import { toWho } from "../../visits/visitor.ts";
import type { ApiEnv } from "../api-router.ts";

export type Visit = Pick<ApiEnv["Variables"], "services" | "visitor">;

/** For what a page offers. The registry checks each request itself. */
export function makeRights({ services, visitor }: Visit) {
  const names = new TenantSubjects(services.metadata.image, toWho(visitor), true);
  const rights = new RegistryRights(services.authorizer, toWho(visitor), names);
  return {
    may: (action: Action, subject: string): boolean => rights.may(action, names.read(subject)),
    administersContext: (): boolean => rights.administers(names.read("")),
    /** Undefined: the subject has no topic that the visitor may know of. */
    findTopic: (subject: string): string | undefined =>
      names.isOutside(names.read(subject)) ? undefined : services.metadata.image.getTopic(names.toResourceName(names.read(subject)))?.name,
  };
}

export function askAsVisitor(visit: Visit): AskRegistry {
  const caller = toWho(visit.visitor);
  return (request) => visit.services.registry.ask({ ...request, hasStoredNames: true }, caller);
}
