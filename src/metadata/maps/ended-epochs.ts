/**
 * Lists the broker epochs that have ended, and that may have left orphans. An orphan is an object that was uploaded but never recorded in
 * the metadata log. The log entry that ends an epoch also adds it to this list, so that any later controller finds it. The controller
 * searches the bucket twice for the epoch's orphans, and then removes the epoch (`controller/gc/orphan-sweep.ts`).
 *
 * Old logs have epochs that ended without being listed. To detect that, each election also stores the new controller epoch. For example,
 * the controller of epoch 8 finds that the stored epoch is not 7. So the controller of epoch 7 listed nothing, and all ended broker epochs
 * are searched once.
 *
 * In a cluster with remote WAL replicas, every broker may be replaced between the two searches. So in such a cluster the list also stores
 * the wall time of each epoch's first search.
 */
import type { BrokerState } from "../entities.ts";
import type { ClusterImage } from "../image.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";
import { type ConfigSource, MetadataMap, NUMBER } from "./metadata-map.ts";

const RESOURCE = "";
const PLACE = { type: OwnResourceType.ENDED_EPOCHS, resource: () => RESOURCE };
const CONTROLLER = "controller";
const EVERY = "every";
const SWEPT_AT = "swept:";

/**
 * The epoch of a broker process that has ended. Garbage collection searches the bucket for objects that the process uploaded but never
 * recorded in the metadata log. The value undefined stands for all ended broker epochs.
 */
export type EndedEpoch = number | undefined;

/**
 * The epochs of stopped broker processes that still need garbage collection. Such a process may have uploaded objects that it never
 * committed. The controller searches the bucket twice for those objects, and deletes them. `firstAtMs` is the wall time of the first
 * search, if it was stored.
 */
export const ENDED_EPOCHS = new MetadataMap<EndedEpoch, { readonly firstAtMs?: number }>({
  ...PLACE,
  name: (epoch) => String(epoch ?? EVERY),
  codec: {
    format: ({ firstAtMs }) => (firstAtMs === undefined ? "1" : SWEPT_AT + Math.round(firstAtMs)),
    parse: (text) => (text.startsWith(SWEPT_AT) ? { firstAtMs: Number(text.slice(SWEPT_AT.length)) } : {}),
  },
});

const ELECTED_EPOCH = new MetadataMap<typeof CONTROLLER, number>({ ...PLACE, name: String, codec: NUMBER });

export function endedEpochNote(epoch: EndedEpoch): MetadataRecord {
  return ENDED_EPOCHS.record(epoch, {});
}

/**
 * Returns the metadata records that store a newly elected controller's epoch.
 * If the stored epoch is not the previous controller's (`epochBefore`), the log is old, and does not list the broker epochs that have
 * ended. An extra record then makes garbage collection search for the uncommitted objects of all of them.
 */
export function electionNotes(source: ConfigSource, epochBefore: number, epoch: number): readonly MetadataRecord[] {
  const election = ELECTED_EPOCH.record(CONTROLLER, epoch);
  return (ELECTED_EPOCH.get(source, CONTROLLER) ?? 0) === epochBefore ? [election] : [endedEpochNote(undefined), election];
}

export function readEndedEpochs(source: ConfigSource): readonly EndedEpoch[] {
  const names = [...ENDED_EPOCHS.getTexts(source, RESOURCE).keys()].filter((name) => name !== CONTROLLER);
  return names.map((name) => (name === EVERY ? undefined : Number(name)));
}

/**
 * Returns whether the controller still has to delete objects that were uploaded under this broker epoch but never recorded in the metadata
 * log.
 */
export function isAwaitingSweep(epoch: number, source: ConfigSource): boolean {
  return (ENDED_EPOCHS.get(source, epoch) ?? ENDED_EPOCHS.get(source, undefined)) !== undefined;
}

/**
 * Returns the metadata change that stores `nowMs` as the time of the first search for the orphans of the epochs in `swept`. Epochs that
 * are not on the list are ignored.
 */
export function noteEpochSweeps(source: ConfigSource, swept: readonly EndedEpoch[], nowMs: number) {
  const listed = swept.filter((epoch) => ENDED_EPOCHS.get(source, epoch) !== undefined);
  const noted = listed.map((epoch) => [epoch, { firstAtMs: nowMs }] as const);
  return ENDED_EPOCHS.change(source, RESOURCE, noted);
}

/**
 * Returns whether a broker epoch has ended, so that no process can record uploads under it any more. A broker epoch is the number of the
 * metadata log entry that registered the broker. So metadata that is current up to entry 50 does not know epoch 52 yet, and that epoch does
 * not count as ended.
 */
export function hasEnded(epoch: number, { slot, parts }: ClusterImage): boolean {
  const isCurrent = (broker: BrokerState): boolean => broker.brokerEpoch === epoch && !broker.isFenced;
  return epoch <= slot && ![...parts.brokersById.values()].some(isCurrent);
}
