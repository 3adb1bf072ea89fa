/** Sends one of Weir's extension requests, which travel as tagged fields in DescribeCluster (`protocol/own-tags.ts`). */

import { describeClusterApi, newDescribeClusterRequest } from "../protocol/messages/describe-cluster.ts";
import type { OwnCall } from "../protocol/own-tags.ts";
import type { ClientConnection } from "./client-connection.ts";
import { expectSuccess } from "./client-troubles.ts";
import type { Task } from "./plain-errors.ts";
import { startListing } from "./start-listing.ts";

/**
 * Sends one of Weir's own requests to a broker, and returns the answer. Returns undefined if the server does not support the request. If
 * the response has an error code, it rejects with a message that begins with `failure`. Without `failure`, it returns undefined in that
 * case too.
 */
export async function askBroker<Question, Answer>(
  connection: ClientConnection,
  call: OwnCall<Question, Answer>,
  question: Question,
  failure?: string | Task,
  extraWaitMs = 0,
): Promise<Answer | undefined> {
  const request = newDescribeClusterRequest({ unknownTaggedFields: call.request.write(question) });
  const response = await connection.request(describeClusterApi, request, {}, extraWaitMs);
  if (failure !== undefined) expectSuccess(response, failure);
  return call.answer.readInSlices(response, () => startListing(connection));
}
