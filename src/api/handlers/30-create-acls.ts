/**
 * CreateAcls (key 30), versions 1-3. The response is sent when the ACLs are in the metadata log. Creating an ACL that exists is not an
 * error.
 */

import {
  type AclCreation,
  type CreateAclsRequest,
  type CreateAclsResponse,
  createAclsApi,
  newCreateAclsResponse,
} from "../../protocol/messages/create-acls.ts";
import { type Acl, PatternType, Permission } from "../../security/acl.ts";
import { findAclHostError } from "../../security/acl-host.ts";
import { AclResource, CLUSTER_NAME, nameOf, Operation } from "../../security/authorizer.ts";
import { changeAcls, NO_AUTHORIZER } from "../acl-answers.ts";
import { type ApiError, causeFieldOf, errorFieldsOf } from "../answers.ts";
import { invalidRequest } from "../config-alteration.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "logger" | "metadata" | "tenantGuard">;

export class CreateAclsHandler extends BaseHandler<Services, CreateAclsRequest, CreateAclsResponse> {
  readonly api = createAclsApi;
  readonly minVersion = 1;
  readonly maxVersion = 3;

  async handle(request: CreateAclsRequest, context: RequestContext): Promise<CreateAclsResponse> {
    if (!this.services.authorizer.isEnabled) return this.refuse(request, NO_AUTHORIZER);
    const { metadata, tenantGuard } = this.services;
    // Catch up with the metadata log first. A moment ago, another broker may have created the topic or tenant that an ACL names, or deleted
    // the same ACL.
    await metadata.readOn();
    const scope = tenantGuard.getScope(context, PERMISSIONS[30]);
    const acls = request.creations.map((creation) => scope.toStored(toAcl(creation)));
    const errors = acls.map((acl) => findAclError(acl) ?? scope.findAclRefusal(acl));
    const valid = acls.filter((_, index) => errors[index] === undefined);
    const failure = await scope.withRoom(
      { acls: valid },
      async (full) => full ?? changeAcls(this.services, context, () => ({ add: scope.planAdditions(valid) })),
    );
    const results = errors.map((error) => ({ ...errorFieldsOf(error ?? failure), ...causeFieldOf(error?.cause, this.api, context) }));
    return newCreateAclsResponse({ results });
  }

  override refuse({ creations }: CreateAclsRequest, error: ApiError): CreateAclsResponse {
    return newCreateAclsResponse({ results: creations.map(() => errorFieldsOf(error)) });
  }
}

function toAcl({ resourceType, resourceName, resourcePatternType, principal, host, operation, permissionType }: AclCreation): Acl {
  return { resourceType, resourceName, patternType: resourcePatternType, principal, host, operation, permission: permissionType };
}

/** Validates an ACL with Kafka's messages and order of checks (AclApis, AclControlManager). */
function findAclError(acl: Acl): ApiError | undefined {
  const { resourceType, resourceName, patternType, operation, permission, principal, host } = acl;
  if (resourceType === AclResource.CLUSTER && resourceName !== CLUSTER_NAME)
    return invalidRequest(`The only valid name for the CLUSTER resource is ${CLUSTER_NAME}`);
  if (resourceName === "") return invalidRequest("Invalid empty resource name");
  const isKnown = (table: Readonly<Record<string, number>>, value: number): boolean => value > 1 && Object.values(table).includes(value);
  if (!isKnown(AclResource, resourceType)) return invalidRequest(`Invalid resourceType ${nameOf(AclResource, resourceType)}`);
  if (patternType !== PatternType.LITERAL && patternType !== PatternType.PREFIXED)
    return invalidRequest(`Invalid patternType ${nameOf(PatternType, patternType)}`);
  if (!isKnown(Operation, operation)) return invalidRequest(`Invalid operation ${nameOf(Operation, operation)}`);
  if (permission !== Permission.DENY && permission !== Permission.ALLOW)
    return invalidRequest(`Invalid permissionType ${nameOf(Permission, permission)}`);
  // Weir rejects a principal that is not of the form TYPE:NAME. Apache Kafka accepts it here, and fails later when it compares principals.
  if (!/^[^:]+:./s.test(principal)) return invalidRequest(`Invalid principal ${principal}: it must be TYPE:NAME, as in User:alice`);
  const hostError = findAclHostError(host);
  return hostError === undefined ? undefined : invalidRequest(hostError);
}
