/**
 * DescribeAcls (key 29), versions 1-3. It lists the ACLs that match a filter, grouped by resource. Without an authorizer it returns
 * SECURITY_DISABLED, which MirrorMaker 2 accepts.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type DescribeAclsRequest,
  type DescribeAclsResponse,
  describeAclsApi,
  newDescribeAclsResponse,
} from "../../protocol/messages/describe-acls.ts";
import { ACLS, parseEntry, parsePattern } from "../../security/acl-store.ts";
import { findFilterError, toAclFilter } from "../acl-answers.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { unlessEmpty } from "../listings/split-work.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "metadata" | "tenantGuard">;

export class DescribeAclsHandler extends BaseHandler<Services, DescribeAclsRequest, Lazy<DescribeAclsResponse>> {
  readonly api = describeAclsApi;
  readonly minVersion = 1;
  readonly maxVersion = 3;

  async handle(request: DescribeAclsRequest, context: RequestContext): Promise<Lazy<DescribeAclsResponse>> {
    const { authorizer, metadata } = this.services;
    if (!authorizer.isEnabled)
      return this.refuse(request, { code: ErrorCodes.SECURITY_DISABLED, message: "No Authorizer is configured on the broker" });
    const filter = toAclFilter(request);
    const error = findFilterError(filter);
    if (error !== undefined) return this.refuse(request, error);
    const scope = this.services.tenantGuard.getScope(context, PERMISSIONS[29]);
    // Catch up with the metadata log, because another broker may have changed ACLs a moment ago.
    await metadata.readOn();
    const { image } = metadata;
    const resources = lazyList(ACLS.resources(image), (stored) => {
      const { resourceType, resourceName, patternType } = parsePattern(stored);
      const describe = (entry: string) => {
        const { principal, host, operation, permission } = parseEntry(entry);
        if (!scope.matches(filter, { resourceType, resourceName, patternType, principal, host, operation, permission })) return undefined;
        return { principal, host, operation, permissionType: permission };
      };
      const entries = ACLS.getTexts(image, stored).keys();
      return unlessEmpty(this.services.clock, context, entries, describe, (acls) => ({ resourceType, resourceName, patternType, acls }));
    });
    return { ...newDescribeAclsResponse({ errorMessage: null }), resources };
  }

  override refuse(_request: DescribeAclsRequest, { code, message }: ApiError): DescribeAclsResponse {
    return newDescribeAclsResponse({ errorCode: code, errorMessage: message });
  }
}
