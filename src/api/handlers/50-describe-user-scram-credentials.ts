/**
 * DescribeUserScramCredentials (key 50), version 0.
 *
 * It returns the SCRAM mechanisms and iteration counts of the named users, or of all users. It never returns a salt or a key. The error
 * messages are Kafka's.
 */

import { sortInSteps } from "../../base/work/steps.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type DescribeUserScramCredentialsRequest,
  type DescribeUserScramCredentialsResponse,
  describeUserScramCredentialsApi,
  newDescribeUserScramCredentialsResponse,
  newDescribeUserScramCredentialsResult,
} from "../../protocol/messages/describe-user-scram-credentials.ts";
import { SCRAM_MECHANISMS, scramTypeOf } from "../../security/scram.ts";
import { type ApiError, causeFieldOf, errorFieldsOf } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { runSplit, visitAll } from "../listings/split-work.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "clock" | "credentials" | "metadata" | "tenantGuard">;

export class DescribeUserScramCredentialsHandler extends BaseHandler<
  Services,
  DescribeUserScramCredentialsRequest,
  Lazy<DescribeUserScramCredentialsResponse>
> {
  readonly api = describeUserScramCredentialsApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle(
    { users }: DescribeUserScramCredentialsRequest,
    context: RequestContext,
  ): Promise<Lazy<DescribeUserScramCredentialsResponse>> {
    const { clock, credentials, metadata } = this.services;
    const scope = this.services.tenantGuard.getScope(context, PERMISSIONS[50]);
    await metadata.readOn();
    const { image } = metadata;
    const [named, repeated] = [new Set<string>(), new Set<string>()];
    const isAll = users === null || users.length === 0;
    if (isAll) await visitAll(clock, context, credentials.unsortedUsers(image), (user) => scope.hasUser(user) && named.add(user));
    else await visitAll(clock, context, users, ({ name }) => (named.has(name) ? repeated : named).add(name));
    const results = lazyList(isAll ? await runSplit(clock, context, sortInSteps([...named])) : named, (user) => {
      const refusal = scope.findUserRefusal(user);
      if (refusal !== undefined)
        return newDescribeUserScramCredentialsResult({
          user,
          ...errorFieldsOf(refusal),
          ...causeFieldOf(refusal.cause, this.api, context),
        });
      if (repeated.has(user)) {
        const errorMessage = `Cannot describe SCRAM credentials for the same user twice in a single request: ${user}`;
        return newDescribeUserScramCredentialsResult({ user, errorCode: ErrorCodes.DUPLICATE_RESOURCE, errorMessage });
      }
      const credentialInfos = SCRAM_MECHANISMS.flatMap((mechanism) => {
        const iterations = credentials.find(user, mechanism, image)?.iterations;
        return iterations === undefined ? [] : [{ mechanism: scramTypeOf(mechanism), iterations }];
      });
      if (credentialInfos.length > 0) return newDescribeUserScramCredentialsResult({ user, errorMessage: null, credentialInfos });
      const errorMessage = `Attempt to describe a user credential that does not exist: ${user}`;
      return newDescribeUserScramCredentialsResult({ user, errorCode: ErrorCodes.RESOURCE_NOT_FOUND, errorMessage });
    });
    return { ...newDescribeUserScramCredentialsResponse({ errorMessage: null }), results };
  }

  override refuse({ users }: DescribeUserScramCredentialsRequest, error: ApiError): DescribeUserScramCredentialsResponse {
    const results = (users ?? []).map(() => newDescribeUserScramCredentialsResult(errorFieldsOf(error)));
    return newDescribeUserScramCredentialsResponse({ ...errorFieldsOf(error), results });
  }
}
