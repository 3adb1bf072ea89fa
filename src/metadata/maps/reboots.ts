/**
 * Records which boot ids probably belong to one machine, so that its WALs are found after a reboot. `MemberInfo.machineId` changes at each
 * boot. A broker that returns with its WAL shows where the disks of its former boot are now. The note stays while another broker is still
 * registered from that boot, so that the brokers of the new boot look for its WAL (`broker/search/rebooted-wals.ts`).
 */
import { hasLeft } from "../broker-status.ts";
import type { ImageDraft } from "../image-draft.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";
import { type ConfigSource, MetadataMap, PRESENT } from "./metadata-map.ts";

/** A key is "FORMER-BOOT LATER-BOOT". */
export const REBOOTS = new MetadataMap<string, true>({ type: OwnResourceType.REBOOT, resource: () => "", name: String, codec: PRESENT });

export function isRebootOf(source: ConfigSource, formerId: string, machineId: string): boolean {
  return REBOOTS.get(source, `${formerId} ${machineId}`) ?? false;
}

/** What a registration adds and removes. `draft` does not have it yet. */
export function listRebootNotes(draft: ImageDraft, nodeId: number, walId: string, machineId: string): readonly MetadataRecord[] {
  const before = [...REBOOTS.getTexts(draft, "").keys()];
  const formerId = draft.getBroker(nodeId)?.walId === walId ? draft.getMember(nodeId)?.member.machineId : undefined;
  const hasRebooted = formerId !== undefined && formerId !== "" && machineId !== "" && formerId !== machineId;
  if (!hasRebooted && before.length === 0) return [];
  const others = [...draft.brokers()].filter((broker) => broker.nodeId !== nodeId && !hasLeft(broker));
  const inUse = new Set([machineId, ...others.map((broker) => draft.getMember(broker.nodeId)?.member.machineId)]);
  const pairs = before.map((name) => name.split(" "));
  const earlierIds = hasRebooted ? [formerId, ...pairs.filter(([, laterId]) => laterId === formerId).map(([earlierId]) => earlierId)] : [];
  const wanted = [...pairs, ...earlierIds.map((earlierId) => [earlierId, machineId])].filter((pair) => pair.every((id) => inUse.has(id)));
  const after = new Set(wanted.map((pair) => pair.join(" ")));
  return [
    ...before.filter((name) => !after.has(name)).map((name) => REBOOTS.record(name, undefined)),
    ...[...after].filter((name) => !before.includes(name)).map((name) => REBOOTS.record(name, true)),
  ];
}
