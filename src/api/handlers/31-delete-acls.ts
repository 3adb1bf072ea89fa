/**
 * DeleteAcls (key 31), versions 1-3. It deletes all ACLs that match a filter. The response is sent when every running broker has applied
 * the deletion, so a revoked permission is then gone everywhere.
 */
import { runSteps, type Steps, visitInSteps } from "../../base/work/steps.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type DeleteAclsRequest,
  type DeleteAclsResponse,
  deleteAclsApi,
  newDeleteAclsFilterResult,
  newDeleteAclsMatchingAcl,
  newDeleteAclsResponse,
} from "../../protocol/messages/delete-acls.ts";
import type { Acl } from "../../security/acl.ts";
import { changeAcls, findFilterError, NO_AUTHORIZER, toAclFilter } from "../acl-answers.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { chargeMadeItems } from "../listings/split-work.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "config" | "logger" | "metadata" | "tenantGuard">;

export class DeleteAclsHandler extends BaseHandler<Services, DeleteAclsRequest, DeleteAclsResponse> {
  readonly api = deleteAclsApi;
  readonly minVersion = 1;
  readonly maxVersion = 3;

  async handle(request: DeleteAclsRequest, context: RequestContext): Promise<DeleteAclsResponse> {
    if (!this.services.authorizer.isEnabled) return this.refuse(request, NO_AUTHORIZER);
    const scope = this.services.tenantGuard.getScope(context, PERMISSIONS[31]);
    const filters = request.filters.map((each) => {
      const filter = toAclFilter(each);
      return { filter, error: findFilterError(filter), matching: new Map<string, Acl>() };
    });
    // Each filter may match each ACL, and each match is an entry of the response.
    const charge = chargeMadeItems(context);
    function* match(present: Iterable<Acl>): Steps<void> {
      for (const acl of present) {
        let key: string | undefined;
        yield* visitInSteps(filters, ({ filter, error, matching }) => {
          if (error !== undefined || !scope.matches(filter, acl)) return;
          key ??= JSON.stringify(acl);
          if (!matching.has(key)) charge();
          matching.set(key, acl);
        });
        yield;
      }
    }
    await this.services.metadata.readOn();
    // After a concurrent ACL change, the callback runs again. ACLs that an earlier attempt deleted are reported too.
    const failure = await changeAcls(this.services, context, async (present) => {
      // The ACLs are matched against the filters over several event-loop iterations. This is not cancelled if the client disconnects
      // meanwhile.
      await runSteps(this.services.clock, context.apiName, match(present));
      return { remove: filters.flatMap(({ matching }) => [...matching.values()]) };
    });
    const filterResults = filters.map(({ error, matching }) => {
      const refusal = error ?? failure;
      return refusal === undefined
        ? newDeleteAclsFilterResult({ errorMessage: null, matchingAcls: [...matching.values()].map(describe) })
        : refuseOne(refusal);
    });
    return newDeleteAclsResponse({ filterResults });
  }

  override refuse({ filters }: DeleteAclsRequest, error: ApiError): DeleteAclsResponse {
    return newDeleteAclsResponse({ filterResults: filters.map(() => refuseOne(error)) });
  }
}

const refuseOne = ({ code, message }: ApiError) => newDeleteAclsFilterResult({ errorCode: code, errorMessage: message });

function describe({ permission, ...acl }: Acl) {
  return newDeleteAclsMatchingAcl({ ...acl, errorCode: ErrorCodes.NONE, errorMessage: null, permissionType: permission });
}
