/**
 * When a link's source cluster deletes or expires a consumer group, this deletes the group's copied offsets, so that short-lived groups do
 * not pile up here. It first waits until the group has been missing for `offsets.retention.minutes`. The source may only be denying access,
 * or may have lost its data.
 */
import type { Clock } from "../../base/clock.ts";
import type { Config } from "../../config/config.ts";
import { isFollowed, listGroupStates } from "../../metadata/links/group-states.ts";
import { type LinkedGroup, listLinkedGroups } from "../../metadata/links/link-maps.ts";
import { type GroupMetadata, writeEntries } from "./group-entries.ts";
import type { OrderSender } from "./group-orders.ts";

export interface GoneGroupsOptions {
  readonly clock: Clock;
  readonly config: Pick<Config, "getNumber">;
  readonly metadata: GroupMetadata;
  readonly sender: OrderSender;
}

/**
 * Records which of the link's consumer groups are missing at the source cluster. Deletes the local copy of a group that has been missing
 * for `offsets.retention.minutes`. `listed` must have all groups of the source. Rejects with a Trouble.
 */
export async function forgetGoneGroups(options: GoneGroupsOptions, link: string, listed: ReadonlyMap<string, unknown>): Promise<void> {
  const { clock, config, metadata, sender } = options;
  const expiredMs = clock.earliestWallMs() - config.getNumber("offsets.retention.minutes") * 60_000;
  const changed: [string, LinkedGroup][] = [];
  const expired: string[] = [];
  for (const [groupId, { goneAtMs, ...entry }] of listLinkedGroups(metadata.image, link)) {
    if (entry.state === "moved" && !listGroupStates(metadata.image, entry).values().some(isFollowed)) continue;
    if (listed.has(groupId)) {
      if (goneAtMs !== undefined) changed.push([groupId, entry]);
    } else if (goneAtMs === undefined) changed.push([groupId, { ...entry, goneAtMs: clock.latestWallMs() }]);
    else if (goneAtMs < expiredMs) expired.push(groupId);
  }
  await writeEntries(metadata, metadata.image, changed);
  await sender.send(
    link,
    expired.map((groupId) => ({ op: "forget", groupId })),
  );
}
