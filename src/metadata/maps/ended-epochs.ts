/**
 * Broker epochs that have ended and whose writers may have left objects that were uploaded and never committed. The slot that ends an epoch notes it, so that whoever
 * is the controller later finds it. The note goes after the last sweep (`controller/gc/orphan-sweep.ts`).
 *
 * Earlier releases end epochs without a note. So each election notes the controller's epoch, too: if the controller before it left no such note, it ran an earlier
 * release, and all epochs count as noted once.
 *
 * In a cluster with remote sides, the wall time of the first sweep replaces the note's value. Its brokers may not live until the second one.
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

/** What is swept at once: the objects of one ended epoch, or (undefined) of every ended epoch. */
export type EndedEpoch = number | undefined;

/** `firstAtMs`: the wall time of the epoch's first sweep, if the log has it. */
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

/** The records for an election, with the epoch of the controller before it. */
export function electionNotes(source: ConfigSource, epochBefore: number, epoch: number): readonly MetadataRecord[] {
  const election = ELECTED_EPOCH.record(CONTROLLER, epoch);
  return (ELECTED_EPOCH.get(source, CONTROLLER) ?? 0) === epochBefore ? [election] : [endedEpochNote(undefined), election];
}

export function readEndedEpochs(source: ConfigSource): readonly EndedEpoch[] {
  const names = [...ENDED_EPOCHS.getTexts(source, RESOURCE).keys()].filter((name) => name !== CONTROLLER);
  return names.map((name) => (name === EVERY ? undefined : Number(name)));
}

/** Whether a sweep of the epoch's objects is still to come. */
export function isAwaitingSweep(epoch: number, source: ConfigSource): boolean {
  return (ENDED_EPOCHS.get(source, epoch) ?? ENDED_EPOCHS.get(source, undefined)) !== undefined;
}

/** The change that removes the notes of `forgotten`, and notes the first sweep of `swept`. Epochs without a note are passed over. */
export function noteEpochSweeps(source: ConfigSource, forgotten: readonly EndedEpoch[], swept: readonly EndedEpoch[], nowMs: number) {
  const edits = [...forgotten.map((epoch) => [epoch, undefined] as const), ...swept.map((epoch) => [epoch, { firstAtMs: nowMs }] as const)];
  const noted = edits.filter(([epoch]) => ENDED_EPOCHS.get(source, epoch) !== undefined);
  return ENDED_EPOCHS.change(source, RESOURCE, noted);
}

/** Whether no process can commit objects under the epoch any more. It is the slot of a registration, so one above the image's slot has not been seen yet. */
export function hasEnded(epoch: number, { slot, parts }: ClusterImage): boolean {
  const isCurrent = (broker: BrokerState): boolean => broker.brokerEpoch === epoch && !broker.isFenced;
  return epoch <= slot && ![...parts.brokersById.values()].some(isCurrent);
}
