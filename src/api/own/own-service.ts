/** The interface of a handler for one of Weir's own admin requests (`protocol/own-tags.ts`). */

import { TimeSlices } from "../../base/time-slices.ts";
import type { OwnCall } from "../../protocol/own-tags.ts";
import type { ApiError } from "../answers.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS, type Right } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

/** An error becomes the error of the DescribeCluster response. With undefined, the broker answers as if it did not know the call. */
type Outcome<Answer> = Answer | ApiError | undefined;

/** `Services`: the members of `ApiServices` that the call and its helpers use. Only an error has a `code`. */
export interface OwnService<Services, Request, Answer extends object & { readonly code?: never }> {
  readonly call: OwnCall<Request, Answer>;
  /** A permission on the cluster, or "per-resource" if `answer` asks for the permission to each thing that it shows or changes. */
  readonly permission: Right | "per-resource";
  /** True: the response does not describe the cluster. */
  readonly isBare?: boolean;
  /** It is not a method, because the compiler would then accept a function that needs more than `Services`. */
  readonly answer: (services: Services, request: Request, context: RequestContext) => Outcome<Answer> | Promise<Outcome<Answer>>;
}

/** An `OwnService` that has been given its services. */
export interface OwnHandler extends Omit<OwnService<never, unknown, object>, "answer"> {
  answer(request: unknown, context: RequestContext): Outcome<object> | Promise<Outcome<object>>;
}

/** Returns a helper that spreads a report over event-loop iterations. Use it for work that grows with the cluster's size. */
export const startReport = ({ clock }: Pick<ApiServices, "clock">): TimeSlices => new TimeSlices(clock, "a report");

/** Stands for the topics that the client may not describe. No topic can have this name. */
export const HIDDEN_TOPICS = "(hidden by ACLs)";

/** Whether a report may name a topic. */
export function getVisibility(
  services: Pick<ApiServices, "authorizer">,
  context: RequestContext,
  right: Right = PERMISSIONS[60].topic,
): (topicName: string) => boolean {
  return (name) => isAllowed(services, context, right, name, true);
}
