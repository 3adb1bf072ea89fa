/** What can be undeleted, for `weir topic list --deleted`. Like Metadata, it shows a topic to those who may describe its name. */
import { getUndeleteMs } from "../../metadata/undelete/undelete-time.ts";
import { DELETED_TOPICS_CALL, type DeletedTopics } from "../../protocol/deleted-topics.ts";
import { findUndeleteObstacle, listNewestFirst } from "../topics/topic-undelete.ts";
import { getVisibility, type OwnService } from "./own-service.ts";

export const DELETED_TOPICS_SERVICE: OwnService<null, DeletedTopics> = {
  call: DELETED_TOPICS_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, _question, context) {
    const { metadata, config } = services;
    await metadata.readOn();
    const isVisible = getVisibility(services, context);
    const obstacle = findUndeleteObstacle(services) ?? null;
    const undeleteMs = obstacle === null ? getUndeleteMs(config) : 0;
    const topics = listNewestFirst(metadata.image, ({ name }) => isVisible(name)).map(({ name, topicId, partitionCount, hidden }) => ({
      name,
      topicId,
      cause: hidden.cause,
      partitions: partitionCount,
      sizeBytes: hidden.sizeBytes,
      deletedAtMs: hidden.hiddenAtMs,
      expiresAtMs: Math.min(hidden.hiddenAtMs + undeleteMs, LAST_DATE_MS),
    }));
    return { undeleteMs, obstacle, topics };
  },
};

/** The setting may be longer than a Date can hold. */
const LAST_DATE_MS = Date.UTC(9999, 0);
