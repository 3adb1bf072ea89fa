/** Since when records are retained for an Iceberg table that lacks them, so that `table.hold.ms` ends despite moves and restarts. */
import { tryParseJson } from "../../base/text/json.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap } from "./metadata-map.ts";
import { BY_PARTITION } from "./partition-key.ts";

/** The records from the previous mark up to `endOffset` became due at `sinceMs`, or a little later. */
export type HoldMark = readonly [endOffset: number, sinceMs: number];

export type HoldKey = readonly [topicId: string, partition: number, removal: string];

const isMark = (value: unknown): value is HoldMark => Array.isArray(value) && typeof value[0] === "number" && typeof value[1] === "number";

/** The oldest mark first, stored as JSON. The deletion of the topic removes them. */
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
