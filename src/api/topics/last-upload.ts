/**
 * Uploads the newest records of topics that are about to be deleted, because only uploaded records can be undeleted. A deletion waits for
 * this upload only for a short time, and proceeds if the upload fails.
 */
import { messageOf } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { ApiServices } from "../services.ts";

const MAX_WAIT_MS = 5_000;

/**
 * Asks the leaders to upload the topics' records from their WALs, and waits for a short time. `deadlineMs` is the time allowed for the
 * whole deletion, of which at most half is used. Never rejects.
 */
export async function uploadBeforeDeletion(
  services: Pick<ApiServices, "admin" | "clock" | "logger">,
  topics: readonly TopicView[],
  deadlineMs: number,
): Promise<void> {
  const { admin, clock, logger } = services;
  const waitMs = Math.min(MAX_WAIT_MS, deadlineMs / 2);
  const topicIds = topics.map(({ topicId }) => topicId);
  try {
    await withDeadline(clock, waitMs, admin.uploadTopics(topicIds, waitMs), () => {
      throw new Error(`no upload within ${waitMs} ms`);
    });
  } catch (error) {
    const message = `the newest records of deleted topics may be missing after \`weir topic undelete\`: ${messageOf(error)}`;
    logger.warn("topic.last-upload-failed", message, { count: topics.length, firstTopic: topics[0]?.name ?? "" });
  }
}
