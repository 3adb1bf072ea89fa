/** Turns an error of an HTTP route into a response: a status, and JSON with a stable code, a message and perhaps a remedy. */

import { HTTPException } from "hono/http-exception";
import { nameAddressedBrokers } from "../../api/http-user-addresses.ts";
import { AssertionFailure } from "../../base/assert.ts";
import { stackOf, Trouble } from "../../base/trouble.ts";
import { CUT_OFF, CutOff, hasCause, hasTimedOut, KafkaTrouble } from "../../client/client-troubles.ts";
import { findMemberRemedy } from "../../client/member-remedies.ts";
import type { User } from "../../security/authorizer.ts";
import { MemoryFull } from "../access/http-memory.ts";
import type { ConsoleServices } from "../console-services.ts";

export class ApiProblem extends Error {
  override readonly name = "ApiProblem";
  readonly status: number;
  readonly code: string;
  readonly remedy: string | undefined;
  /** The path of the request field that is invalid, such as "settings.retention.ms". */
  readonly field: string | undefined;
  readonly headers: Readonly<Record<string, string>>;

  constructor(
    status: number,
    code: string,
    message: string,
    more: { remedy?: string | undefined; field?: string; headers?: Record<string, string> } = {},
  ) {
    super(message);
    this.status = status;
    this.code = code;
    this.remedy = more.remedy;
    this.field = more.field;
    this.headers = more.headers ?? {};
  }
}

/** Maps patterns for the code of a Trouble (a typed error) to HTTP statuses. The first pattern that matches applies. */
export type Statuses = readonly (readonly [RegExp, number])[];

export const findStatus = (statuses: Statuses, code: string): number | undefined => statuses.find(([pattern]) => pattern.test(code))?.[1];

const STATUSES: Statuses = [
  [/authorization-failed$|^forbidden$/, 403],
  [/^unknown-topic|not-found$|^no-table$/, 404],
  [/already-exists$|^broker-in-use$|^non-empty-group$|^group-subscribed-to-topic$|^security-disabled$|in-progress$/, 409],
  [/^offset-out-of-range$/, 410],
  [/too-large$/, 413],
  [/^throttling-quota-exceeded$/, 429],
];

/**
 * Returns the advice that the HTTP API shows with an error, if there is any. It uses the error's `plainRemedy`, because its ordinary
 * `remedy` may name command-line options.
 */
export function remedyOf(trouble: Trouble): { readonly remedy?: string } {
  return trouble instanceof KafkaTrouble && trouble.plainRemedy !== undefined ? { remedy: trouble.plainRemedy } : {};
}

type Services = Pick<ConsoleServices, "authorizer" | "logger" | "onBug">;

/** Converts any error to an ApiProblem. If `user` is a member of a tenant, the remedy is one that such a member can follow. */
export function toProblem(error: unknown, services: Services, user?: User): ApiProblem {
  const problem = toUsualProblem(error, services);
  const tenant = user && services.authorizer.findTenant(user);
  if (tenant === undefined) return problem;
  const { status, code, message, field, headers } = problem;
  // The usual remedy for "broker-unreachable" refers to the cluster's health, which a tenant's member cannot see. So the member gets the
  // remedy for a timeout.
  const remedy = findMemberRemedy(
    tenant,
    { code: code === "broker-unreachable" ? "request-timed-out" : code, remedy: problem.remedy },
    error,
  );
  return new ApiProblem(status, code, message, { remedy, headers, ...(field === undefined ? {} : { field }) });
}

function toUsualProblem(error: unknown, { logger, onBug }: Pick<ConsoleServices, "logger" | "onBug">): ApiProblem {
  if (error instanceof ApiProblem) return error;
  if (error instanceof MemoryFull) return new ApiProblem(error.status, error.code, error.message, { headers: { "retry-after": "1" } });
  if (error instanceof HTTPException) {
    const remedy = error.status === 415 ? { remedy: "send the header Content-Type: application/json" } : {};
    return new ApiProblem(error.status, "invalid-request", error.message, remedy);
  }
  if (error instanceof Trouble && error.code === "broker-unreachable") {
    // Replace the error message of the console's internal Kafka client. That message blames the settings of a Kafka listener, which an HTTP
    // user does not use.
    const who = /\bbroker \d+/.exec(nameAddressedBrokers(error.message))?.[0] ?? "a broker";
    if (hasCause(error, CutOff))
      return new ApiProblem(503, error.code, `${who} ${CUT_OFF}`, { remedy: "the cluster's health has the object store's error" });
    const remedy = hasTimedOut(error)
      ? "the broker may be waiting for the object store: see the cluster's health. A change can still take effect"
      : "try again; the cluster's health says whether it has stopped. If it serves Kafka clients, check that the other brokers reach its peer.listener";
    return new ApiProblem(503, error.code, `${who} does not respond`, { remedy });
  }
  if (error instanceof Trouble) {
    const status = findStatus(STATUSES, error.code) ?? (error.retryable ? 503 : 400);
    return new ApiProblem(status, error.code, nameAddressedBrokers(error.message), remedyOf(error));
  }
  if (error instanceof AssertionFailure) onBug(error);
  else logger.error("request.failed", "an HTTP request failed with an unexpected error", { error: stackOf(error) });
  return new ApiProblem(500, "internal-error", "this request failed", { remedy: "the broker's log has the reason, at request.failed" });
}

export function answerProblem(error: unknown, services: Services, user?: User): Response {
  const { status, code, message, remedy, field, headers } = toProblem(error, services, user);
  return Response.json({ code, message, remedy, field }, { status, headers });
}
