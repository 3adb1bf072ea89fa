/** Sends cluster link requests to the broker as the HTTP user. The broker's handler checks the ACLs, and writes the audit log. */
import { Trouble } from "../../../base/trouble.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { type AnswerTo, askLinks } from "../../../client/links/ask-links.ts";
import type { LinkQuestion } from "../../../protocol/links/link-call.ts";
import { ApiProblem, findStatus, type Statuses } from "../problems.ts";

/**
 * Maps the error codes of link requests to HTTP statuses. The first match applies. All other codes are failures of this cluster, such as
 * those of its object store.
 */
const STATUSES: Statuses = [
  [/authorization-failed$/, 403],
  [/^link-unknown$/, 404],
  [/^usage$|^link-request-invalid$/, 400],
  [/^link-controller-silent$/, 503],
  [/^(?:link|source)-|^tenant-unknown$/, 409],
];

/**
 * Turns the rejection of a cluster link request into an HTTP error. The HTTP API usually drops an error's remedy (its advice to the
 * operator). Here the remedy is kept, because it is about the link's source cluster.
 */
function explainRefusal(error: unknown): unknown {
  if (!(error instanceof Trouble) || error.retryable) return error;
  const { code, message, remedy } = error;
  const status = findStatus(STATUSES, code) ?? 503;
  if (code === "cluster-authorization-failed")
    return new ApiProblem(status, code, "links are shown only with DESCRIBE on the cluster, and changed only with ALTER");
  return new ApiProblem(status, code, message, status === 403 ? {} : { remedy });
}

/**
 * Sends a cluster link request to the broker, and returns the response. Only a status request is retried, because a request that changes a
 * link may have taken effect although its response was lost.
 */
export function ask<Question extends LinkQuestion>(kafka: KafkaClient, question: Question): Promise<AnswerTo<Question["verb"]>> {
  const once = () => askLinks(kafka, question);
  return (question.verb === "status" ? kafka.retrying(once) : once()).catch((error: unknown) => Promise.reject(explainRefusal(error)));
}
