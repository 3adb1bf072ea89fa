/**
 * Where a WAL was last seen. A registration names the place of its own WAL. When a broker registers with another WAL while partitions still depend on the
 * former one, a note keeps the former place. `weir restore` and `weir wal abandon` look there before they give that WAL up.
 */
import type { ClusterImage } from "../image.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MEMBER_NOTES } from "./broker-notes.ts";
import { MetadataMap, TEXT } from "./metadata-map.ts";

/** By WAL id. */
export const FORMER_WAL_PLACES = new MetadataMap<string, string>({
  type: OwnResourceType.FORMER_WAL,
  resource: String,
  name: () => "place",
  codec: TEXT,
});

/** As `MemberInfo.walPlace`. Undefined: the release that used the WAL did not record it. */
export function findWalPlace(image: ClusterImage, walId: string): string | undefined {
  const nodeId = image.getWal(walId)?.nodeId;
  if (nodeId === undefined || image.getBroker(nodeId)?.walId !== walId) return FORMER_WAL_PLACES.get(image, walId);
  return (image.getMember(nodeId) ?? MEMBER_NOTES.get(image, nodeId)?.member)?.walPlace;
}
