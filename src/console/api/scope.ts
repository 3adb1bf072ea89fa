/**
 * Checks ACLs to decide what a response shows, or which actions the console offers. These checks log no denial. The Kafka request handlers
 * enforce the ACLs.
 */
import { AclResource, CLUSTER_NAME, type Operation } from "../../security/authorizer.ts";
import { toWho } from "../users/http-user.ts";
import type { ApiEnv } from "./api-router.ts";

/** The user of a request, and the services of the broker. */
export type UserScope = Pick<ApiEnv["Variables"], "services" | "user">;
export type Scope = UserScope & Pick<ApiEnv["Variables"], "kafka">;

export function may({ services, user }: UserScope, operation: Operation, type: AclResource, name: string): boolean {
  return services.authorizer.isAllowed(toWho(user), operation, type, name, true);
}

export function mayOnAny({ services, user }: UserScope, operation: Operation, type: AclResource): boolean {
  return services.authorizer.isAllowedOnAny(toWho(user), operation, type, true);
}

export const mayOnCluster = (scope: UserScope, operation: Operation): boolean => may(scope, operation, AclResource.CLUSTER, CLUSTER_NAME);
export const mayOnTopic = (scope: UserScope, operation: Operation, topic: string): boolean =>
  may(scope, operation, AclResource.TOPIC, topic);
export const mayOnGroup = (scope: UserScope, operation: Operation, group: string): boolean =>
  may(scope, operation, AclResource.GROUP, group);
