/**
 * Where a WAL was last seen. A registration names the place of its own WAL. When a broker registers with another WAL while partitions still depend on the
 * former one, a note keeps the former place. `weir restore` and `weir wal abandon` look there before they give that WAL up.
 */
import { type ConfigSource, readMemberNote } from "./cluster-format.ts";
import type { ClusterImage } from "./image.ts";
import { OwnResourceType } from "./own-resources.ts";
import type { MetadataRecord } from "./records.ts";

const NOTE_NAME = "place";

/** Leaves the note, or removes it. */
export function walPlaceNote(walId: string, place: string | undefined): MetadataRecord {
  return { type: "config", resourceType: OwnResourceType.FORMER_WAL, resourceName: walId, name: NOTE_NAME, value: place };
}

export function readWalPlaceNote(source: ConfigSource, walId: string): string | undefined {
  return source.getConfigs(OwnResourceType.FORMER_WAL, walId)?.get(NOTE_NAME);
}

/** As `MemberInfo.walPlace`. Undefined: the release that used the WAL did not record it. */
export function findWalPlace(image: ClusterImage, walId: string): string | undefined {
  const nodeId = image.getWal(walId)?.nodeId;
  if (nodeId === undefined || image.getBroker(nodeId)?.walId !== walId) return readWalPlaceNote(image, walId);
  return (image.getMember(nodeId) ?? readMemberNote(image, nodeId)?.member)?.walPlace;
}
