/**
 * Records where each WAL was last seen. A broker's registration has the location of its current WAL. If a broker registers with a new WAL
 * while partitions still depend on the old one, the old location is stored here. `weir restore` and `weir wal abandon` look there before
 * they give up on that WAL.
 */
import type { ClusterImage } from "../image.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MEMBER_NOTES } from "./broker-notes.ts";
import { MetadataMap, TEXT } from "./metadata-map.ts";

/** Maps the id of a WAL that its broker no longer uses to that WAL's last location. */
export const FORMER_WAL_PLACES = new MetadataMap<string, string>({
  type: OwnResourceType.FORMER_WAL,
  resource: String,
  name: () => "place",
  codec: TEXT,
});

/** Returns a WAL's last known location, such as `file:/path`. Returns undefined if the release that used the WAL did not record it. */
export function findWalPlace(image: ClusterImage, walId: string): string | undefined {
  const nodeId = image.getWal(walId)?.nodeId;
  if (nodeId === undefined || image.getBroker(nodeId)?.walId !== walId) return FORMER_WAL_PLACES.get(image, walId);
  return (image.getMember(nodeId) ?? MEMBER_NOTES.get(image, nodeId)?.member)?.walPlace;
}
