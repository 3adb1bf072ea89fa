/** The interface of a handler for one of Weir's own admin requests (`protocol/own-tags.ts`). */

import { TimeSlices } from "../../base/time-slices.ts";
import type { OwnCall } from "../../protocol/own-tags.ts";
import type { ApiError } from "../answers.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS, type Right } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

/**
 * The result of an admin call. An error becomes the error of the DescribeCluster response. With undefined, the broker responds as if it did
 * not know the call.
 */
type Outcome<Answer> = Answer | ApiError | undefined;

/**
 * The handler of one admin call. `Services` is the subset of `ApiServices` that it uses. `Answer` must have no field `code`, because that
 * field identifies an error.
 */
export interface OwnService<Services, Request, Answer extends object & { readonly code?: never }> {
  readonly call: OwnCall<Request, Answer>;
  /**
   * The cluster-level ACL permission that this admin request needs. It is "per-resource" if the handler `answer` checks ACLs itself, for
   * each resource that it shows or changes.
   */
  readonly permission: Right | "per-resource";
  /** If true, the DescribeCluster response that carries the result omits the list of brokers and the controller. */
  readonly isBare?: boolean;
  /**
   * Handles the admin request. It is a property and not a method, because TypeScript checks a method's parameters less strictly. It would
   * then accept a handler that needs more than `Services`.
   */
  readonly answer: (services: Services, request: Request, context: RequestContext) => Outcome<Answer> | Promise<Outcome<Answer>>;
}

/** The handler of one of Weir's own admin requests, with its `services` argument already bound. */
export interface OwnHandler extends Omit<OwnService<never, unknown, object>, "answer"> {
  answer(request: unknown, context: RequestContext): Outcome<object> | Promise<Outcome<object>>;
}

/** Returns a helper that spreads a report over event-loop iterations. Use it for work that grows with the cluster's size. */
export const startReport = ({ clock }: Pick<ApiServices, "clock">): TimeSlices => new TimeSlices(clock, "a report");

/** Returns a function that says whether ACLs let the client see a topic's name in a report. It logs no denials. */
export function getVisibility(
  services: Pick<ApiServices, "authorizer">,
  context: RequestContext,
  right: Right = PERMISSIONS[60].topic,
): (topicName: string) => boolean {
  return (name) => isAllowed(services, context, right, name, true);
}
