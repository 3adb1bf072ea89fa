/** The lowest producer id that a broker may still assign. `controller/broker-metadata.ts` discards its reserved ids below it. */
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap, NUMBER } from "./metadata-map.ts";

/**
 * Stores the high value to which this cluster's producer id counter jumped when its first cluster link was created. The jump keeps new
 * producer ids apart from the lower ids in batches that are copied from a source cluster. The entry is stored under the empty link name,
 * which no real link can have.
 */
export const PRODUCER_ID_FLOOR = new MetadataMap<null, number>({
  type: OwnResourceType.LINK,
  resource: () => "",
  name: () => "producer-id-floor",
  codec: NUMBER,
});
