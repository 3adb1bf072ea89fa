/**
 * Resolves the topic names in REST Proxy requests from a member of a tenant. A member of the tenant `shop` can call the topic `shop.orders`
 * by that stored name, or by the short name `orders`, as its Kafka clients do. So `shop.orders` is ambiguous, because it is also the short
 * name of `shop.shop.orders`.
 */
import { toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { toShortName, toStoredName } from "../../protocol/name-prefix.ts";
import { Operation } from "../../security/authorizer.ts";
import { mayOnTopic, type UserScope } from "../api/scope.ts";
import { toWho } from "../users/http-user.ts";
import type { ProxyCall } from "./proxy-call.ts";
import { invalid } from "./proxy-errors.ts";

export interface NamedTopic {
  /** The topic name as the client wrote it in the request. Responses use the same name. */
  readonly topic: string;
  readonly storedName: string;
}

/**
 * Returns the tenant's prefix that this user may leave out of topic names, such as "shop.". Returns "" if the user must use the full stored
 * names.
 */
function getPrefix({ services, user }: ProxyCall): string {
  const tenant = services.authorizer.findTenant(toWho(user));
  return tenant === undefined ? "" : toTenantPrefix(tenant.name);
}

const isSeen = (scope: UserScope, storedName: string): boolean =>
  scope.services.metadata.image.getTopic(storedName) !== undefined && mayOnTopic(scope, Operation.DESCRIBE, storedName);

/**
 * Resolves a topic name from a request to the stored name, which includes the tenant's prefix. Throws a ProxyError if the name is both the
 * stored name of one topic and the short name of another.
 */
export function readTopicName(scope: ProxyCall, topic: string): NamedTopic {
  const prefix = getPrefix(scope);
  if (prefix === "" || !topic.startsWith(prefix)) return { topic, storedName: toStoredName(prefix, topic) };
  if (!isSeen(scope, prefix + topic)) return { topic, storedName: topic };
  if (!isSeen(scope, topic)) return { topic, storedName: prefix + topic };
  const remedy = `Write ${topic.slice(prefix.length)} for the first, or ${prefix}${topic} for the second`;
  throw invalid(`${topic} is the stored name of one topic, and the short name of another. ${remedy}`);
}

/**
 * Returns the name under which a topic is listed for this user. That is the name without the tenant's prefix, unless `readTopicName` would
 * resolve that name to another topic.
 */
export function showTopicName(scope: ProxyCall, storedName: string): string {
  const prefix = getPrefix(scope);
  const short = toShortName(prefix, storedName);
  return prefix !== "" && short.startsWith(prefix) && isSeen(scope, short) ? storedName : short;
}
