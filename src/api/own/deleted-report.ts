/**
 * Lists the deleted topics that can still be restored, for `weir topic list --deleted`. Like Metadata, it shows a topic to those who may
 * describe its name.
 */

import { RECREATED } from "../../metadata/maps/topic-history.ts";
import { getKeptMs } from "../../metadata/undelete/deleted-topics.ts";
import { holdsTableRows } from "../../metadata/undelete/kept-tables.ts";
import { getUndeleteMs } from "../../metadata/undelete/undelete-time.ts";
import { DELETED_TOPICS_CALL, type DeletedTopics, NEVER_EXPIRES_MS } from "../../protocol/topics/deleted-topics.ts";
import { DESCRIBE_UNSHARED } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { findUndeleteBlocker, findUndeleteLimit, listNewestFirst } from "../topics/topic-undelete.ts";
import { getVisibility, type OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "authorizer" | "config" | "metadata">;

export const DELETED_TOPICS_SERVICE: OwnService<Services, null, DeletedTopics> = {
  call: DELETED_TOPICS_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, _request, context) {
    const { metadata, config } = services;
    await metadata.readOn();
    const isVisible = getVisibility(services, context, DESCRIBE_UNSHARED);
    const obstacle = findUndeleteBlocker(services) ?? null;
    const undeleteMs = obstacle === null ? getUndeleteMs(config) : 0;
    const { image } = metadata;
    const topics = listNewestFirst(image, ({ name }) => isVisible(name)).map((topic) => ({
      name: topic.name,
      topicId: topic.topicId,
      cause: topic.hidden.cause,
      partitions: topic.partitionCount,
      sizeBytes: topic.hidden.sizeBytes,
      deletedAtMs: topic.hidden.hiddenAtMs,
      expiresAtMs: Math.min(topic.hidden.hiddenAtMs + getKeptMs(image, topic, undeleteMs), NEVER_EXPIRES_MS),
      ...(holdsTableRows(image, topic) && { holdsTableRows: true }),
      ...(RECREATED.get(image, topic.topicId) && { isRecreated: true }),
    }));
    const limit = obstacle === null ? findUndeleteLimit(services) : undefined;
    return { undeleteMs, obstacle, topics, ...(limit !== undefined && { limit }) };
  },
};
