/**
 * Records which boot ids probably belong to the same machine, so that the machine's WALs are found after a reboot. `MemberInfo.machineId`
 * is a boot id, and so changes at each boot.
 *
 * 1. Brokers 1 and 2 run on a machine with the boot id A. The machine reboots, and gets the boot id B.
 * 2. Broker 1 registers with the boot id B and its old WAL. So B has the disks that A had, and the pair "A B" is stored.
 * 3. The brokers with the boot id B now also look for the WAL of broker 2 (`broker/search/rebooted-wals.ts`).
 *
 * The pair is kept while any broker is still registered with the boot id A.
 */
import { hasLeft } from "../broker-status.ts";
import type { ImageDraft } from "../image-draft.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";
import { type ConfigSource, MetadataMap, PRESENT } from "./metadata-map.ts";

/**
 * The set of known reboots of the brokers' machines. A machine gets a new boot id each time it boots. The key "A B" means that the machine
 * with the boot id A has rebooted and now has the boot id B.
 */
export const REBOOTS = new MetadataMap<string, true>({ type: OwnResourceType.REBOOT, resource: () => "", name: String, codec: PRESENT });

export function isRebootOf(source: ConfigSource, formerId: string, machineId: string): boolean {
  return REBOOTS.get(source, `${formerId} ${machineId}`) ?? false;
}

/**
 * Returns the metadata records that update the known machine reboots when a broker registers. A reboot is stored as a pair of boot ids. It
 * is added if the broker returns with the same WAL and a new boot id. It is dropped once no registered broker has one of the two ids.
 * `draft` must be the metadata from before this registration.
 */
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
