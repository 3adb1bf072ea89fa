/**
 * Turns all groups and committed offsets of a __consumer_offsets partition back into records, to compact its log. Offsets keep their commit
 * times.
 *
 * The records are built one by one while the groups keep changing, and each change writes its own record or tombstone. So each record must
 * be built from the current state. One that is built from an earlier copy could undo such a change.
 *
 * An open transaction may have a pending offset for the same partition as a committed one. The committed offset is older, but its new
 * record comes later in the log. So that record is marked as *restated*, and a replay does not mistake it for the newer one.
 */
import type { StateRecords } from "../coordinator/log-rewrite.ts";
import type { AnyGroup, AnyMemberGroup } from "./any-group.ts";
import type { StoredGroups } from "./classic/stored-groups.ts";
import { encodeNewGroup, encodeOffset, encodeStoredGroup } from "./group-records.ts";
import type { GroupRecord } from "./group-types.ts";
import type { OffsetStore } from "./offsets/offset-store.ts";
import type { PendingOffsets } from "./offsets/pending-offsets.ts";

export interface GroupState {
  readonly groups: ReadonlyMap<string, AnyGroup>;
  /** The last stored record of each classic group. */
  readonly stored: StoredGroups;
  readonly offsets: OffsetStore;
  readonly pending: PendingOffsets;
  /** The offsets of deleted topics (`offsets/kept-offsets.ts`). */
  readonly kept: OffsetStore;
}

/** The number of samples that are encoded to estimate the average size of a record. */
const SAMPLES = 64;
/** The estimated size of a classic group's record without its value, in bytes. */
const GROUP_OVERHEAD_BYTES = 48;
/** The size of any record besides key and value. */
const RECORD_OVERHEAD_BYTES = 10;

export class GroupStateRecords implements StateRecords<GroupRecord> {
  readonly build: StateRecords<GroupRecord>["build"];
  readonly #state: GroupState;

  constructor(state: GroupState, build: StateRecords<GroupRecord>["build"]) {
    this.build = build;
    this.#state = state;
  }

  *records(): Generator<GroupRecord, void> {
    const { groups, offsets, kept } = this.#state;
    for (const groupId of new Set([...groups.keys(), ...offsets.groupIds(), ...kept.groupIds()])) {
      yield* this.#ofGroup(groupId);
      yield* this.#offsetsOf(groupId);
      for (const [at, committed] of kept.entries(groupId)) yield encodeOffset(groupId, at, committed);
    }
  }

  *#ofGroup(groupId: string): Generator<GroupRecord, void> {
    const { groups, stored } = this.#state;
    const group = groups.get(groupId);
    if (group === undefined) return;
    if (group.kind === "classic") {
      const value = stored.get(groupId);
      yield value === undefined ? encodeNewGroup(group) : encodeStoredGroup(groupId, value);
      return;
    }
    for (const record of group.records()) {
      // If the group was deleted or converted to another group type meanwhile, its tombstones are already in the log.
      if (groups.get(groupId) !== group) return;
      yield record;
    }
  }

  *#offsetsOf(groupId: string): Generator<GroupRecord, void> {
    const { offsets, pending } = this.#state;
    for (const [at, committed] of offsets.entries(groupId)) {
      yield { ...encodeOffset(groupId, at, committed), isRestated: pending.has(groupId, at) };
    }
  }

  estimateBytes(): number {
    const { groups, stored, offsets, kept } = this.#state;
    let members = 0;
    let classicGroups = 0;
    const sampled: AnyMemberGroup[] = [];
    for (const group of groups.values()) {
      if (group.kind === "classic") classicGroups += 1;
      else {
        members += group.size;
        if (sampled.length < SAMPLES) sampled.push(group);
      }
    }
    const offsetBytes = [offsets, kept].reduce((sum, store) => sum + store.count * averageBytes(this.#sampleOffsets(store)), 0);
    const memberBytes = members * averageBytes(sampleMembers(sampled));
    const sharedBytes = (groups.size - classicGroups) * averageBytes(sampled.map((group) => sizeOfAll(group.sharedRecords())));
    return stored.totalBytes + classicGroups * GROUP_OVERHEAD_BYTES + offsetBytes + memberBytes + sharedBytes;
  }

  *#sampleOffsets(offsets: OffsetStore): Generator<number, void> {
    let left = SAMPLES;
    for (const groupId of offsets.groupIds()) {
      for (const [at, committed] of offsets.entries(groupId)) {
        yield sizeOf(encodeOffset(groupId, at, committed));
        if (--left === 0) return;
      }
    }
  }
}

function* sampleMembers(groups: readonly AnyMemberGroup[]): Generator<number, void> {
  let left = SAMPLES;
  for (const group of groups) {
    for (const records of group.memberRecords()) {
      yield sizeOfAll(records);
      if (--left === 0) return;
    }
  }
}

function sizeOfAll(records: readonly GroupRecord[]): number {
  return records.reduce((sum, record) => sum + sizeOf(record), 0);
}

function sizeOf({ key, value }: GroupRecord): number {
  return key.length + (value?.length ?? 0) + RECORD_OVERHEAD_BYTES;
}

function averageBytes(sizes: Iterable<number>): number {
  let count = 0;
  let total = 0;
  for (const size of sizes) {
    count += 1;
    total += size;
  }
  return count === 0 ? 0 : total / count;
}
