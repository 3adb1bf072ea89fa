/** What the ACLs allow a user, so that the pages offer no change that would be rejected. These checks log no denial. */
import { AclResource, Operation } from "../../../security/authorizer.ts";
import { toWho } from "../../visits/visitor.ts";
import type { ApiEnv } from "../api-router.ts";
import type { GroupDetail } from "./group-schemas.ts";

type Caller = Pick<ApiEnv["Variables"], "services" | "visitor">;

export function mayCreateGroups({ services: { authorizer }, visitor }: Caller): boolean {
  return [AclResource.GROUP, AclResource.TOPIC].every((type) => authorizer.isAllowedOnAny(toWho(visitor), Operation.READ, type, true));
}

export function findGroupPermissions(caller: Caller, groupId: string): GroupDetail["allowed"] {
  const may = (operation: Operation): boolean =>
    caller.services.authorizer.isAllowed(toWho(caller.visitor), operation, AclResource.GROUP, groupId, true);
  return { reset: may(Operation.READ), copy: mayCreateGroups(caller), delete: may(Operation.DELETE) };
}
