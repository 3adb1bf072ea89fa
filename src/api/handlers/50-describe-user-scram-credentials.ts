/**
 * DescribeUserScramCredentials (key 50), version 0.
 *
 * Behaviour: mechanisms and iterations of the named users, or of all; never a salt or a key. Errors are in Kafka's words.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type DescribeUserScramCredentialsRequest,
  type DescribeUserScramCredentialsResponse,
  describeUserScramCredentialsApi,
  newDescribeUserScramCredentialsResponse,
  newDescribeUserScramCredentialsResult,
} from "../../protocol/messages/describe-user-scram-credentials.ts";
import { SCRAM_MECHANISMS, scramTypeOf } from "../../security/scram.ts";
import { type ApiError, errorFieldsOf } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { PERMISSIONS } from "../permissions.ts";
import { AccessScope } from "../tenants/access-scope.ts";
import { findRepeated } from "../topics/topic-names.ts";

export class DescribeUserScramCredentialsHandler extends BaseHandler<
  DescribeUserScramCredentialsRequest,
  DescribeUserScramCredentialsResponse
> {
  readonly api = describeUserScramCredentialsApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle({ users }: DescribeUserScramCredentialsRequest, context: RequestContext): Promise<DescribeUserScramCredentialsResponse> {
    const { credentials, metadata } = this.services;
    const scope = new AccessScope(this.services, context, PERMISSIONS[50]);
    await metadata.readOn();
    const named =
      users === null || users.length === 0 ? credentials.users().filter((user) => scope.hasUser(user)) : users.map(({ name }) => name);
    const repeated = findRepeated(named);
    const results = [...new Set(named)].map((user) => {
      const refusal = scope.findUserRefusal(user);
      if (refusal !== undefined) return newDescribeUserScramCredentialsResult({ user, ...errorFieldsOf(refusal) });
      if (repeated.has(user)) {
        const errorMessage = `Cannot describe SCRAM credentials for the same user twice in a single request: ${user}`;
        return newDescribeUserScramCredentialsResult({ user, errorCode: ErrorCodes.DUPLICATE_RESOURCE, errorMessage });
      }
      const credentialInfos = SCRAM_MECHANISMS.flatMap((mechanism) => {
        const iterations = credentials.find(user, mechanism)?.iterations;
        return iterations === undefined ? [] : [{ mechanism: scramTypeOf(mechanism), iterations }];
      });
      if (credentialInfos.length > 0) return newDescribeUserScramCredentialsResult({ user, errorMessage: null, credentialInfos });
      const errorMessage = `Attempt to describe a user credential that does not exist: ${user}`;
      return newDescribeUserScramCredentialsResult({ user, errorCode: ErrorCodes.RESOURCE_NOT_FOUND, errorMessage });
    });
    return newDescribeUserScramCredentialsResponse({ errorMessage: null, results });
  }

  override refuse({ users }: DescribeUserScramCredentialsRequest, error: ApiError): DescribeUserScramCredentialsResponse {
    const results = (users ?? []).map(() => newDescribeUserScramCredentialsResult(errorFieldsOf(error)));
    return newDescribeUserScramCredentialsResponse({ ...errorFieldsOf(error), results });
  }
}
