/**
 * Prepares the deletion of topics, so that an undeletion has every acknowledged record. Only uploaded records can be undeleted.
 *
 * 1. The topics are marked in the metadata log (`metadata/undelete/stopped-writes.ts`).
 * 2. Each leader reads that mark, rejects further records, and uploads the rest.
 * 3. The controller deletes the topics, if they still have the mark.
 *
 * As in Kafka, an unavailable leader does not prevent a deletion. Step 3 then follows without its upload.
 */
import { messageOf } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { ALL_STOPS, STOPPED_WRITES } from "../../metadata/undelete/stopped-writes.ts";
import type { ApiServices } from "../services.ts";

const MAX_WAIT_MS = 15_000;

type Services = Pick<ApiServices, "admin" | "clock" | "logger" | "metadata">;

/**
 * Stops the writes to the topics, has their records uploaded, and then runs `remove` with the marks by topic id. At most half of
 * `deadlineMs` is spent on the upload. Topics that still exist afterwards accept records again. Rejects with a Trouble.
 */
export async function afterLastUpload<Result>(
  services: Services,
  topics: readonly TopicView[],
  deadlineMs: number,
  remove: (marks: ReadonlyMap<string, string>) => Promise<Result>,
): Promise<Result> {
  if (topics.length === 0) return remove(new Map());
  const { metadata } = services;
  const getMark = (topicId: string) => STOPPED_WRITES.get(metadata.image, topicId);
  const setMarks = (topicIds: readonly string[], mark: string | undefined) =>
    metadata.alterConfigs(
      topicIds.map((topicId) => STOPPED_WRITES.change(metadata.image, ALL_STOPS, [[topicId, mark]])),
      deadlineMs,
    );
  const topicIds = topics.map(({ topicId }) => topicId);
  // Concurrent deletions of one topic share its mark. A topic that has lost its mark by now gets a text that the controller rejects.
  const unmarked = topicIds.filter((topicId) => getMark(topicId) === undefined);
  await setMarks(unmarked, String(metadata.image.slot));
  const marks = new Map(topicIds.map((topicId) => [topicId, getMark(topicId) ?? "lost"]));
  try {
    await upload(services, topics, Math.min(MAX_WAIT_MS, deadlineMs / 2));
    return await remove(marks);
  } finally {
    const left = unmarked.filter((topicId) => getMark(topicId) === marks.get(topicId));
    // If this fails too, the controller removes the marks later.
    if (left.length > 0) setMarks(left, undefined).catch(() => undefined);
  }
}

async function upload({ admin, clock, logger }: Services, topics: readonly TopicView[], waitMs: number): Promise<void> {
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
