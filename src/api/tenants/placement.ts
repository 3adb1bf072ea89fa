/**
 * Choosing the brokers or zones of a tenant's partitions affects other tenants. So it needs ALTER_CONFIGS on the cluster, which this file
 * checks.
 */

import { getTopicSetting } from "../../config/topic-settings.ts";
import { findTenantOfName } from "../../metadata/maps/tenants.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { ApiError } from "../answers.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowedOnCluster, PLACE_FOR_TENANT } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import type { TopicChange } from "../tenant-guard.ts";

export const isPlacementSetting = (name: string): boolean => getTopicSetting(name)?.isPlacement === true;

export function findPlacementRefusal(
  services: Pick<ApiServices, "authorizer" | "metadata">,
  context: RequestContext,
  change: TopicChange,
): ApiError | undefined {
  const what = change.assignments?.length ? "assign replicas" : change.configs?.find(({ name }) => isPlacementSetting(name))?.name;
  if (what === undefined || findTenantOfName(services.metadata.image, change.name) === undefined) return undefined;
  if (isAllowedOnCluster(services, context, PLACE_FOR_TENANT)) return undefined;
  const action = change.assignments?.length ? what : `change ${what}`;
  return { code: ErrorCodes.POLICY_VIOLATION, message: `To ${action} in a tenant needs ALTER_CONFIGS on the cluster. Ask an operator.` };
}
