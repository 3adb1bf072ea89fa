/** Gives the handlers the rules of this folder. A broker has one guard, because `access-scope.ts` counts across requests. */

import type { ApiServices } from "../services.ts";
import type { TenantGuard } from "../tenant-guard.ts";
import { TenantAccessScope } from "./access-scope.ts";
import { isShownToMembers } from "./broker-settings.ts";
import { hasForeignTopic, hideForeignTopics, namesForeignTopic, showEmbeddedTopics } from "./embedded-topics.ts";
import { findLetterTopicError } from "./letter-topic.ts";
import { findPlacementRefusal } from "./placement.ts";

type Services = Pick<ApiServices, "authorizer" | "config" | "credentials" | "metadata">;

export function makeTenantGuard(services: Services): TenantGuard {
  return {
    getScope: (context, permissions) => new TenantAccessScope(services, context, permissions),
    findPlacementRefusal: (context, change) => findPlacementRefusal(services, context, change),
    findLetterTopicError: (context, groupId, sets) => findLetterTopicError(services, context, groupId, sets),
    isShownToMembers,
    namesForeignTopic: (context, request) => namesForeignTopic(services, context, request),
    hasForeignTopic: (context, topology) => hasForeignTopic(services, context, topology),
    hideForeignTopics: (context, protocolType) => hideForeignTopics(services, context, protocolType),
    showEmbeddedTopics: (context, protocolType) => showEmbeddedTopics(services, context, protocolType),
  };
}
