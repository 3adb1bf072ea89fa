/**
 * Decides which shared topics a member's Kafka client finds without naming them: in the list of all topics, and by a pattern. The caller
 * checks DESCRIBE too. That is not enough here, because an offered grant gives it, and so does being an administrator.
 */
import { asksForOtherTenants } from "../../protocol/tenants/name-prefix.ts";
import { isOutsideTenant, Operation, type Who } from "../../security/authorizer.ts";
import { mayUseShared } from "../../security/tenants/shared-topics.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "metadata">;

/** `weir` and the console use stored names. They list offered topics too, so that people can find them. */
export function isListed(services: Services, { connection }: RequestContext, topic: string): boolean {
  return !connection.namePrefix || topic.startsWith(connection.namePrefix) || isAccepted(services, connection, topic);
}

/** For a pattern that the broker matches. One with `__tenant` asks for offered topics as a name does. */
export function mayMatch(services: Services, who: Who, pattern: string, topic: string): boolean {
  if (!isOutsideTenant(services.authorizer, who, topic) || isAccepted(services, who, topic)) return true;
  return asksForOtherTenants(pattern) && mayUseShared(services.metadata.image, who, Operation.READ, topic);
}

function isAccepted({ metadata }: Services, who: Who, topic: string): boolean {
  return mayUseShared(metadata.image, who, Operation.DESCRIBE, topic, "accepted");
}
