/** Accesses the schema registry with the permissions of an HTTP user. */

import type { AskRegistry } from "../../../client/registry/registry-client.ts";
import { type Action, RegistryPermissions } from "../../../registry/registry-permissions.ts";
import { toWho } from "../../users/http-user.ts";
import type { UserScope } from "../scope.ts";

/**
 * Returns permission checks that decide which actions the console offers. They enforce nothing, because the registry checks each request
 * itself.
 */
export function makePermissions({ services, user }: UserScope) {
  const permissions = new RegistryPermissions(services.authorizer, services.metadata.image, toWho(user), true);
  const { names } = permissions;
  return {
    may: (action: Action, subject: string): boolean => permissions.may(action, names.read(subject)),
    administersContext: (): boolean => permissions.administers(names.read("")),
    /**
     * Returns the topic that a subject belongs to, such as `orders` for `orders-value`. Returns undefined if that topic does not exist, or
     * is outside the user's tenant.
     */
    findTopic: (subject: string): string | undefined =>
      names.isOutside(names.read(subject)) ? undefined : services.metadata.image.getTopic(names.toResourceName(names.read(subject)))?.name,
  };
}

export function askAsUser(scope: UserScope, hasStoredNames = true): AskRegistry {
  const caller = toWho(scope.user);
  return (request) => scope.services.registry.ask({ ...request, hasStoredNames }, caller);
}
