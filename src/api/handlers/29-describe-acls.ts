/**
 * DescribeAcls (key 29), versions 1-3: the ACLs that a filter matches, by resource. SECURITY_DISABLED without an authorizer, which
 * MirrorMaker 2 accepts.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type DescribeAclsRequest,
  type DescribeAclsResponse,
  describeAclsApi,
  newDescribeAclsResponse,
} from "../../protocol/messages/describe-acls.ts";
import { readAcls, storedResourceName } from "../../security/acl-store.ts";
import { findFilterError, toAclFilter } from "../acl-answers.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { PERMISSIONS } from "../permissions.ts";
import { AccessScope } from "../tenants/access-scope.ts";

export class DescribeAclsHandler extends BaseHandler<DescribeAclsRequest, DescribeAclsResponse> {
  readonly api = describeAclsApi;
  readonly minVersion = 1;
  readonly maxVersion = 3;

  async handle(request: DescribeAclsRequest, context: RequestContext): Promise<DescribeAclsResponse> {
    const { authorizer, metadata } = this.services;
    if (!authorizer.isEnabled)
      return this.refuse(request, { code: ErrorCodes.SECURITY_DISABLED, message: "No Authorizer is configured on the broker" });
    const filter = toAclFilter(request);
    const error = findFilterError(filter);
    if (error !== undefined) return this.refuse(request, error);
    const scope = new AccessScope(this.services, context, PERMISSIONS[29]);
    // Another broker may have changed them a moment ago.
    await metadata.readOn();
    const matching = [...readAcls(metadata.image)].filter((acl) => scope.matches(filter, acl));
    const resources = [...Map.groupBy(matching, storedResourceName).values()].map((acls) => {
      const [{ resourceType, resourceName, patternType }] = acls as [(typeof acls)[number]];
      const described = acls.map(({ principal, host, operation, permission }) => ({
        principal,
        host,
        operation,
        permissionType: permission,
      }));
      return { resourceType, resourceName, patternType, acls: described };
    });
    return newDescribeAclsResponse({ errorMessage: null, resources });
  }

  override refuse(_request: DescribeAclsRequest, { code, message }: ApiError): DescribeAclsResponse {
    return newDescribeAclsResponse({ errorCode: code, errorMessage: message });
  }
}
