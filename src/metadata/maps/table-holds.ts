/**
 * Records since when expired records are being kept only because an Iceberg table still lacks them. The time is in the metadata log, so
 * that the limit `table.hold.ms` is not reset when a partition moves or a broker restarts.
 */
import { tryParseJson } from "../../base/text/json.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap } from "./metadata-map.ts";
import { BY_PARTITION } from "./partition-key.ts";

/**
 * Expired records are kept while they are not yet copied to the topic's Iceberg table. A list of these pairs says when those records
 * expired. For example, `[[100, t1], [250, t2]]` means that the offsets below 100 expired at about t1, and 100 to 249 at about t2. They may
 * really have expired slightly later.
 */
export type HoldMark = readonly [endOffset: number, sinceMs: number];

export type HoldKey = readonly [topicId: string, partition: number, removal: string];

const isMark = (value: unknown): value is HoldMark => Array.isArray(value) && typeof value[0] === "number" && typeof value[1] === "number";

/**
 * Retention and log compaction put off removing records that are not yet copied to the topic's Iceberg table. This map stores for each
 * partition since when such records have been due for removal, as a JSON list with the oldest first. Deleting a topic removes its entries.
 */
export const TABLE_HOLDS = new MetadataMap<HoldKey, readonly HoldMark[]>({
  type: OwnResourceType.TABLE_HOLD,
  resource: ([topicId, partition]) => BY_PARTITION.resource([topicId, partition]),
  name: ([, partition, removal]) => `${partition}-${removal}`,
  codec: {
    format: (marks) => JSON.stringify(marks),
    parse(text) {
      const value = tryParseJson(text);
      return Array.isArray(value) && value.every(isMark) ? value : undefined;
    },
  },
});
