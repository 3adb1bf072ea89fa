/** Lists groups for the HTTP API. The number of Kafka requests depends on the brokers and partitions, and not on the groups. */

import { collectInSlices, filterInSlices, groupInSlices } from "../../../base/collections/in-slices.ts";
import { Trouble } from "../../../base/trouble.ts";
import { type GroupLag, readLags } from "../../../client/admin/groups/group-lags.ts";
import { type Listing, readListings } from "../../../client/admin/groups/group-listing.ts";
import { DESCRIBERS, type Described, type GroupType, type GroupView } from "../../../client/admin/groups/group-view.ts";
import { noteMissing, type OnMissing } from "../../../client/admin/groups/partition-bounds.ts";
import type { ClientConnection } from "../../../client/client-connection.ts";
import { startListing } from "../../../client/start-listing.ts";
import { DecodeError } from "../../../protocol/codec-error.ts";
import { Operation } from "../../../security/authorizer.ts";
import { toInt64 } from "../api-router.ts";
import { matches, sortBy, takePage } from "../paging.ts";
import { mayOnGroup, mayOnTopic, type Scope } from "../scope.ts";
import type { GroupList, GroupQuery, GroupRow } from "./group-schemas.ts";

const TOPICS_OF_A_ROW = 5;

interface Entry {
  readonly listing: Listing;
  readonly type: GroupType;
  readonly topics: Set<string>;
  members: number | null;
  measured: GroupLag | undefined;
}

export async function listGroups(scope: Scope, query: GroupQuery): Promise<Omit<GroupList, "allowed">> {
  let isComplete = true;
  const onMissing = (): void => {
    isComplete = false;
  };
  const { type, state, topic, sort, order } = query;
  const isFound = matches(query.search);
  const slices = startListing(scope.services);
  // A group that moves can be listed by two brokers.
  const listed = await groupInSlices(slices, await readListings(scope.kafka, onMissing), ({ groupId }) => groupId);
  const entries = await collectInSlices(slices, listed.values(), (same): Entry | undefined => {
    const listing = same.at(-1)!;
    const hasState = state === undefined || listing.groupState.toLowerCase() === state.toLowerCase();
    const isWanted = isFound(listing.groupId) && hasState && (type === undefined || typeOf(listing) === type);
    return isWanted ? { listing, type: typeOf(listing), topics: new Set(), members: null, measured: undefined } : undefined;
  });
  const needsAll = topic !== undefined || !["name", "type", "state"].includes(sort);
  if (needsAll) await fill(scope, entries, onMissing);
  const found = entries.filter(({ topics }) => topic === undefined || topics.has(topic));
  const page = takePage(await sortBy(slices, await sortBy(slices, found, SORT_KEYS.name, "asc"), SORT_KEYS[sort], order), query);
  if (!needsAll) await fill(scope, page, onMissing);
  return { items: page.map(toRow), total: found.length, isComplete };
}

export const typeOf = ({ groupType }: Listing): GroupType => groupType.toLowerCase() as GroupType;

/** Kafka refuses to describe a group that is assigned a hidden topic, and the members of a classic group can store any bytes. */
export function hidesMembers(error: unknown): boolean {
  return error instanceof DecodeError || (error instanceof Trouble && error.code === "topic-authorization-failed");
}

const SORT_KEYS = {
  name: ({ listing }: Entry) => listing.groupId,
  type: ({ type }: Entry) => type,
  state: ({ listing }: Entry) => listing.groupState,
  members: ({ members }: Entry) => members,
  lag: ({ measured }: Entry) => measured?.lag ?? null,
  lagMs: ({ measured }: Entry) => measured?.lagMs ?? null,
  committedAtMs: ({ measured }: Entry) => measured?.committedAtMs ?? null,
} as const;

function toRow({ listing, type, members, topics, measured }: Entry): GroupRow {
  const { lag = null, lagMs = null, committedAtMs = null } = measured ?? {};
  const { groupId: group, groupState: state, coordinator } = listing;
  return {
    group,
    type,
    state,
    coordinator,
    members,
    topics: [...topics].sort().slice(0, TOPICS_OF_A_ROW),
    topicCount: topics.size,
    lag: toInt64(lag),
    lagMs,
    committedAtMs,
  };
}

async function fill(scope: Scope, entries: readonly Entry[], onMissing: OnMissing): Promise<void> {
  const slices = startListing(scope.services);
  const allowed = await filterInSlices(slices, entries, ({ listing }) => mayOnGroup(scope, Operation.DESCRIBE, listing.groupId));
  const work = [...(await groupInSlices(slices, allowed, ({ listing }) => listing.coordinator))].map(async ([nodeId, own]) =>
    fillMembers(scope, await scope.kafka.broker(nodeId), own, onMissing),
  );
  const listings = allowed.map(({ listing }) => listing);
  const [lags] = await Promise.all([
    readLags(scope.kafka, listings, onMissing),
    ...work.map((each) => each.catch((error: unknown) => noteMissing(error, onMissing))),
  ]);
  for (const [index, entry] of allowed.entries()) {
    if (slices.isOver) await slices.next();
    entry.measured = lags[index];
    for (const topic of entry.measured?.topics ?? []) entry.topics.add(topic);
  }
}

const idsOf = (entries: readonly Entry[]): string[] => entries.map(({ listing }) => listing.groupId);

async function fillMembers(scope: Scope, coordinator: ClientConnection, entries: readonly Entry[], onMissing: OnMissing): Promise<void> {
  const slices = startListing(scope.services);
  for (const [type, ofType] of await groupInSlices(slices, entries, (entry) => entry.type)) {
    const answers = await DESCRIBERS[type](coordinator, idsOf(ofType));
    for (const [index, entry] of ofType.entries()) {
      if (slices.isOver) await slices.next();
      const view = tryView(answers[index], onMissing);
      if (view === undefined) continue;
      entry.members = view.members.length;
      const assigned = new Set(view.members.flatMap((member) => member.assigned.map(({ topic }) => topic)));
      for (const topic of [...assigned, ...(view.inputTopics ?? [])])
        if (mayOnTopic(scope, Operation.DESCRIBE, topic)) entry.topics.add(topic);
    }
  }
}

function tryView(described: Described | undefined, onMissing: OnMissing): GroupView | undefined {
  try {
    return described?.();
  } catch (error) {
    if (!hidesMembers(error)) noteMissing(error, onMissing);
    return undefined;
  }
}
