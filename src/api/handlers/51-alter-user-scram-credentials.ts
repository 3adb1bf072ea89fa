/**
 * AlterUserScramCredentials (key 51), version 0.
 *
 * A request may have one change for each user. Checks and errors are Kafka's, in Kafka's order. The client sends the salted password, which
 * suffices to authenticate, so only keys derived from it are stored. The response is sent when every running broker knows the change. If a
 * user has no credential left, its connections are closed (`server/login.ts`).
 *
 * Unlike in Kafka, that user's delegation tokens are removed too. Otherwise they would work until they expire, and only that user could
 * remove them.
 */

import { findRepeated } from "../../base/collections/lists.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type AlterUserScramCredentialsRequest,
  type AlterUserScramCredentialsResponse,
  alterUserScramCredentialsApi,
  newAlterUserScramCredentialsResponse,
} from "../../protocol/messages/alter-user-scram-credentials.ts";
import type { CredentialChange } from "../../security/credential-store.ts";
import { findScramMechanism, MAX_ITERATIONS, MIN_ITERATIONS, makeCredential } from "../../security/scram.ts";
import { type ApiError, causeFieldOf, errorFieldsOf, TIMED_OUT } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { PERMISSIONS } from "../permissions.ts";
import { awaitPropagation } from "../propagation.ts";
import { retryConflicts } from "../retry-conflicts.ts";
import type { ApiServices } from "../services.ts";
import type { AccessScope } from "../tenant-guard.ts";

type Services = Pick<ApiServices, "admin" | "clock" | "config" | "credentials" | "logger" | "metadata" | "tenantGuard" | "tokens">;

/**
 * The maximum size of a SCRAM salt that a tenant's administrator may set. Salts are stored in the cluster metadata, which every broker
 * holds in memory. The limit keeps a tenant from filling that memory.
 */
const MAX_TENANT_SALT_BYTES = 512;

type Planned = CredentialChange | (ApiError & { readonly user: string });

export class AlterUserScramCredentialsHandler extends BaseHandler<
  Services,
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponse
> {
  readonly mayEndOwnLogin = true;
  readonly api = alterUserScramCredentialsApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle(request: AlterUserScramCredentialsRequest, context: RequestContext): Promise<AlterUserScramCredentialsResponse> {
    const { credentials, metadata } = this.services;
    const scope = this.services.tenantGuard.getScope(context, PERMISSIONS[51]);
    await metadata.readOn();
    const planned = this.#plan(request, scope);
    const users = planned.flatMap((each) => ("code" in each ? [] : [each.user]));
    return scope.withRoom({ users }, (full) =>
      this.#applyAll(
        planned.map((each) => (full === undefined || "code" in each || credentials.has(each.user) ? each : { user: each.user, ...full })),
        context,
      ),
    );
  }

  async #applyAll(planned: readonly Planned[], context: RequestContext): Promise<AlterUserScramCredentialsResponse> {
    const repeated = findRepeated(planned.map(({ user }) => user));
    const unique = [...new Map(planned.map((each) => [each.user, each])).values()];
    const results = await Promise.all(
      unique.map(async (each) => {
        const error = repeated.has(each.user) ? firstError(planned, each.user) : "code" in each ? each : await this.#apply(each);
        return { user: each.user, ...errorFieldsOf(error), ...causeFieldOf(error?.cause, this.api, context) };
      }),
    );
    return newAlterUserScramCredentialsResponse({ results });
  }

  override refuse({ deletions, upsertions }: AlterUserScramCredentialsRequest, error: ApiError): AlterUserScramCredentialsResponse {
    const users = new Set([...deletions, ...upsertions].map(({ name }) => name));
    const results = [...users].sort().map((user) => ({ user, ...errorFieldsOf(error) }));
    return newAlterUserScramCredentialsResponse({ results });
  }

  #plan({ deletions, upsertions }: AlterUserScramCredentialsRequest, scope: AccessScope): readonly Planned[] {
    const { credentials } = this.services;
    const deleted = deletions.map(({ name: user, mechanism: type }): Planned => {
      const mechanism = findScramMechanism(type);
      if (user === "" || mechanism === undefined) return { user, ...refuseNames(user) };
      const refusal = scope.findUserRefusal(user);
      if (refusal !== undefined) return { user, ...refusal };
      if (credentials.find(user, mechanism) !== undefined) return { user, mechanism, credential: undefined };
      return { user, code: ErrorCodes.RESOURCE_NOT_FOUND, message: "Attempt to delete a user credential that does not exist" };
    });
    const upserted = upsertions.map(({ name: user, mechanism: type, iterations, salt, saltedPassword }): Planned => {
      const mechanism = findScramMechanism(type);
      if (user === "" || mechanism === undefined) return { user, ...refuseNames(user) };
      const refusal = scope.findUserRefusal(user);
      if (refusal !== undefined) return { user, ...refusal };
      if (!scope.isWholeCluster && salt.length > MAX_TENANT_SALT_BYTES) return { user, ...unacceptable("Salt is too long") };
      if (iterations < MIN_ITERATIONS) return { user, ...unacceptable("Too few iterations") };
      if (iterations > MAX_ITERATIONS) return { user, ...unacceptable("Too many iterations") };
      if (salt.length === 0 || saltedPassword.length === 0) return { user, ...unacceptable("Salt and salted password must not be empty") };
      return { user, mechanism, credential: makeCredential(mechanism, { iterations, salt, saltedPassword }) };
    });
    return [...deleted, ...upserted];
  }

  async #apply({ user, mechanism, credential }: CredentialChange): Promise<ApiError | undefined> {
    const { credentials, tokens, logger } = this.services;
    const fields = { user, mechanism };
    return retryConflicts(this.services, { subject: "users", failedEvent: "user.alter-failed", fields }, async ({ deadlineMs, endMs }) => {
      if ((await credentials.change(user, [{ mechanism, credential }], deadlineMs)) === "conflict") return "conflict";
      const owned = credentials.has(user) ? [] : [...tokens.list()].filter(([, { owner }]) => owner === `User:${user}`);
      const tokenIds = owned.map(([tokenId]) => tokenId);
      if (owned.length > 0 && (await tokens.change(tokenIds, undefined, deadlineMs)) === "conflict") return "conflict";
      logger.info(
        "user.altered",
        credential === undefined ? "a user's SCRAM credential was deleted" : "a user's SCRAM credential was set",
        fields,
      );
      return (await awaitPropagation(this.services, endMs)) ? undefined : TIMED_OUT;
    });
  }
}

/**
 * Returns the error for a user who is named more than once in a request. As in Kafka, it is the error of the user's first change if that is
 * invalid, and otherwise DUPLICATE_RESOURCE.
 */
function firstError(planned: readonly Planned[], user: string): ApiError {
  const first = planned.find((each) => each.user === user);
  if (first !== undefined && "code" in first) return first;
  return { code: ErrorCodes.DUPLICATE_RESOURCE, message: "A user credential cannot be altered twice in the same request" };
}

const unacceptable = (message: string): ApiError => ({ code: ErrorCodes.UNACCEPTABLE_CREDENTIAL, message });

function refuseNames(user: string): ApiError {
  if (user === "") return unacceptable("Username must not be empty");
  return { code: ErrorCodes.UNSUPPORTED_SASL_MECHANISM, message: "Unknown SCRAM mechanism" };
}
