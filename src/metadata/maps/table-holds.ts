/**
 * Records since when expired records are being kept only because an Iceberg table still lacks them. The time is in the metadata log, so
 * that the limit `table.hold.ms` is not reset when a partition moves or a broker restarts.
 */
import { tryParseJson } from "../../base/text/json.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap } from "./metadata-map.ts";
import { BY_PARTITION } from "./partition-key.ts";

/**
 * Says when some of a partition's records, which are kept because an Iceberg table lacks them, became due for removal. That was at
 * `sinceMs` or slightly later. The records reach from the `endOffset` of the previous pair in the list to that of this pair.
 */
export type HoldMark = readonly [endOffset: number, sinceMs: number];

export type HoldKey = readonly [topicId: string, partition: number, removal: string];

const isMark = (value: unknown): value is HoldMark => Array.isArray(value) && typeof value[0] === "number" && typeof value[1] === "number";

/**
 * Maps a partition to the times since which its records are kept for an Iceberg table, oldest first. The value is stored as JSON. Deleting
 * the topic removes its entries.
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
