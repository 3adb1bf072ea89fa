/** Sends a request that changes a cluster link. It is retried only if it cannot have reached a broker. */
import { keepTrouble, Trouble } from "../../../base/trouble.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { type AnswerTo, askLinks } from "../../../client/links/ask-links.ts";
import type { LinkQuestion } from "../../../protocol/links/link-call.ts";

export type LinkChange = Exclude<LinkQuestion, { readonly verb: "status" }>;

export async function askChange<Change extends LinkChange>(client: KafkaClient, change: Change): Promise<AnswerTo<Change["verb"]>> {
  const isOnlyShown = ("isDryRun" in change && change.isDryRun) || ("acceptsLoss" in change && !change.acceptsLoss);
  if (isOnlyShown) return client.retrying(() => askLinks(client, change));
  await client.retrying(() => client.any());
  try {
    return await askLinks(client, change);
  } catch (error) {
    const cause = keepTrouble(error);
    if (!cause.retryable) throw cause;
    throw new Trouble({
      code: "outcome-unknown",
      message: `link ${change.verb} has received no response, and may have taken effect: ${cause.message}`,
      remedy: `look at \`weir link status ${change.name}\` before you repeat the command`,
      retryable: false,
      cause,
    });
  }
}
