/** What the ACLs allow a user, so that the pages offer no change that would be rejected. These checks log no denial. */
import { AclResource, Operation } from "../../../security/authorizer.ts";
import { toWho } from "../../users/http-user.ts";
import type { ApiEnv } from "../api-router.ts";
import type { GroupDetail } from "./group-schemas.ts";

type Caller = Pick<ApiEnv["Variables"], "services" | "user">;

export function mayCreateGroups({ services: { authorizer }, user }: Caller): boolean {
  return [AclResource.GROUP, AclResource.TOPIC].every((type) => authorizer.isAllowedOnAny(toWho(user), Operation.READ, type, true));
}

export function findGroupPermissions(caller: Caller, groupId: string): GroupDetail["allowed"] {
  const may = (operation: Operation): boolean =>
    caller.services.authorizer.isAllowed(toWho(caller.user), operation, AclResource.GROUP, groupId, true);
  return { reset: may(Operation.READ), copy: mayCreateGroups(caller), delete: may(Operation.DELETE) };
}
