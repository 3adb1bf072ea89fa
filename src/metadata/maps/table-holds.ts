/**
 * Expired records are kept while the topic's Iceberg table still lacks them. This file stores when that wait began. The time is in the
 * metadata log, so that the limit `table.hold.ms` is not reset when a partition moves or a broker restarts.
 */
import { tryParseJson } from "../../base/text/json.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap } from "./metadata-map.ts";
import { BY_PARTITION } from "./partition-key.ts";

/**
 * An end offset, and the time at which the records below it expired. Expired records are kept until they are copied to the topic's Iceberg
 * table, and a list of these pairs tracks for how long. For example, `[[100, t1], [250, t2]]` means that the offsets below 100 expired at
 * about t1, and 100 to 249 at about t2. The real times may be slightly later.
 */
export type HoldMark = readonly [endOffset: number, sinceMs: number];

export type HoldKey = readonly [topicId: string, partition: number, removal: string];

const isMark = (value: unknown): value is HoldMark => Array.isArray(value) && typeof value[0] === "number" && typeof value[1] === "number";

/**
 * Retention and log compaction do not remove records until they are copied to the topic's Iceberg table. For each partition, this map
 * stores when the waiting records became due for removal. The value is a JSON list, oldest first. Deleting a topic removes its entries.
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
