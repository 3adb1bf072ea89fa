/** Sends a request of `weir link`, which manages cluster links, to any broker. */
import { escapeControls, nonRetryable, Trouble } from "../../base/trouble.ts";
import { LINK_CALL, type LinkAnswer, type LinkQuestion } from "../../protocol/links/link-call.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";

type AnswerKinds = {
  create: "plan";
  update: "plan";
  status: "status";
  promote: "topics";
  failover: "topics";
  resync: "topics";
  return: "topics";
  resume: "topics";
  delete: "topics";
};
export type AnswerTo<Verb extends LinkQuestion["verb"]> = Extract<LinkAnswer, { readonly kind: AnswerKinds[Verb] }>;

/**
 * The extra time, beyond `request.timeout.ms`, to wait for a request that changes a link. Such a request waits for the source cluster, and
 * for the leaders of all its topics.
 */
const CHANGE_WAIT_MS = 120_000;

/** Sends the request once, without retries. If the broker refuses it, this rejects with a Trouble that has the problem's code. */
export async function askLinks<Question extends LinkQuestion>(
  client: KafkaClient,
  question: Question,
): Promise<AnswerTo<Question["verb"]>> {
  const extraWaitMs = question.verb === "status" ? 0 : CHANGE_WAIT_MS;
  const answer = await askBroker(await client.any(), LINK_CALL, question, `link ${question.verb}`, extraWaitMs);
  if (answer === undefined) {
    const remedy = "use the address of a Weir cluster";
    throw nonRetryable("links-unsupported", "the server has no links", remedy);
  }
  if (answer.kind === "refused") {
    const { code, message, remedy } = answer.problem;
    // Control characters are escaped, because parts of these texts come from the source cluster.
    throw new Trouble({ code, message: escapeControls(message), ...(remedy && { remedy: escapeControls(remedy) }), retryable: false });
  }
  return answer as AnswerTo<Question["verb"]>;
}
