/**
 * Lists the deleted topics that can still be restored, for `weir topic list --deleted`. Like Metadata, it shows a topic to those who may
 * describe its name.
 */

import type { HiddenTopic } from "../../metadata/cluster-metadata.ts";
import { listKeepingTables } from "../../metadata/undelete/kept-tables.ts";
import { getUndeleteMs } from "../../metadata/undelete/undelete-time.ts";
import { DELETED_TOPICS_CALL, type DeletedTopics } from "../../protocol/topics/deleted-topics.ts";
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
    const withTable = listKeepingTables(metadata.image);
    const topics = listNewestFirst(metadata.image, ({ name }) => isVisible(name)).map(
      ({ name, topicId, partitionCount, partitions, hidden }) => ({
        name,
        topicId,
        cause: hidden.cause,
        partitions: partitionCount,
        sizeBytes: hidden.sizeBytes,
        deletedAtMs: hidden.hiddenAtMs,
        expiresAtMs: Math.min(hidden.hiddenAtMs + undeleteMs, LAST_DATE_MS),
        ...(withTable.has(topicId) && partitions.some(hasLostRecords) && { holdsTableRows: true }),
      }),
    );
    const limit = obstacle === null ? findUndeleteLimit(services) : undefined;
    return { undeleteMs, obstacle, topics, ...(limit !== undefined && { limit }) };
  },
};

const hasLostRecords = ({ logStartOffset, compactedEndOffset = 0 }: HiddenTopic["partitions"][number]): boolean =>
  logStartOffset > 0 || compactedEndOffset > 0;

/**
 * The latest expiry date that is reported for a deleted topic. The configured time for an undelete may reach beyond what a JavaScript Date
 * can hold.
 */
const LAST_DATE_MS = Date.UTC(9999, 0);
