/** Shared by the three ACL APIs: parses ACL filters, and writes ACL changes to the metadata log. */
import { ErrorCodes } from "../protocol/error-codes.ts";
import { type Acl, type AclFilter, PatternType, Permission } from "../security/acl.ts";
import { ACLS, type AclState, readAcls } from "../security/acl-store.ts";
import { AclResource, Operation } from "../security/authorizer.ts";
import { type ApiError, TIMED_OUT } from "./answers.ts";
import { invalidRequest } from "./config-alteration.ts";
import type { RequestContext } from "./handler.ts";
import { awaitPropagation } from "./propagation.ts";
import { retryConflicts } from "./retry-conflicts.ts";
import type { ApiServices } from "./services.ts";

type Services = Pick<ApiServices, "admin" | "clock" | "config" | "logger" | "metadata">;

export const NO_AUTHORIZER: ApiError = { code: ErrorCodes.SECURITY_DISABLED, message: "No Authorizer is configured." };

/** The ACL filter fields of DescribeAcls and DeleteAcls requests. */
interface FilterFields {
  readonly resourceTypeFilter: number;
  readonly resourceNameFilter: string | null;
  readonly patternTypeFilter: number;
  readonly principalFilter: string | null;
  readonly hostFilter: string | null;
  readonly operation: number;
  readonly permissionType: number;
}

export function toAclFilter(fields: FilterFields): AclFilter {
  return {
    resourceType: fields.resourceTypeFilter,
    patternType: fields.patternTypeFilter,
    resourceName: fields.resourceNameFilter,
    principal: fields.principalFilter,
    host: fields.hostFilter,
    operation: fields.operation,
    permission: fields.permissionType,
  };
}

export function findFilterError({ resourceType, patternType, operation, permission }: AclFilter): ApiError | undefined {
  const isUnknown = (table: Readonly<Record<string, number>>, value: number): boolean => !Object.values(table).includes(value);
  if (isUnknown(AclResource, resourceType) || isUnknown(PatternType, patternType)) return invalidRequest("Unknown patternFilter.");
  return isUnknown(Operation, operation) || isUnknown(Permission, permission) ? invalidRequest("Unknown entryFilter.") : undefined;
}

export interface AclEdit {
  readonly add?: readonly (readonly [Acl, AclState])[];
  readonly remove?: readonly Acl[];
}

/**
 * Applies the edit that `plan` computes from the current ACLs. After a conflict with a concurrent change, `plan` is called again. Returns
 * an error if the edit was not applied completely. Catch up with the metadata log first (`metadata.readOn`), or the plan may miss an ACL
 * that another broker has just changed.
 */
export async function changeAcls(
  services: Services,
  { connection }: RequestContext,
  plan: (present: Iterable<Acl>) => AclEdit | Promise<AclEdit>,
): Promise<ApiError | undefined> {
  const { metadata, logger } = services;
  let changed = 0;
  let isDeletion = false;
  return retryConflicts(services, { subject: "ACLs", failedEvent: "acl.change-failed" }, async ({ deadlineMs, endMs }) => {
    // The write is a compare-and-set against the metadata image that `plan` has read. Example: one tenant revokes an ACL that shares its
    // topic, while another tenant accepts that ACL. The acceptance then gets a conflict, and cannot undo the revocation.
    const { image } = metadata;
    const { add = [], remove = [] } = await plan(readAcls(image));
    const changes = ACLS.planChanges(image, [...add, ...remove.map((acl) => [acl, undefined] as const)]);
    const outcomes = changes.length === 0 ? [] : await metadata.alterConfigs(changes, deadlineMs);
    for (const [index, { sets }] of changes.entries()) if (outcomes[index] === "done") changed += sets.length;
    isDeletion ||= remove.length > 0;
    if (outcomes.includes("conflict")) return "conflict";
    if (changed === 0) return undefined;
    const event = isDeletion ? "acl.deleted" : "acl.created";
    logger.info(event, `${JSON.stringify(connection.principal)} ${isDeletion ? "deleted" : "created"} ACLs`, { count: changed });
    return isDeletion && !(await awaitPropagation(services, endMs)) ? TIMED_OUT : undefined;
  });
}
