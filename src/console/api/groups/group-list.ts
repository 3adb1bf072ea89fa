/**
 * Lists consumer groups and the other types of groups for the HTTP API. The number of Kafka requests that it sends grows with the number of
 * brokers and partitions, but not with the number of groups.
 */

import { collectInSlices, filterInSlices, forEachInSlices, groupInSlices } from "../../../base/collections/in-slices.ts";
import { Trouble } from "../../../base/trouble.ts";
import { type GroupErrors, readGroupErrors } from "../../../client/admin/groups/group-errors.ts";
import { type GroupLag, readLags } from "../../../client/admin/groups/group-lags.ts";
import { type Listing, readListings } from "../../../client/admin/groups/group-listing.ts";
import { rankGroup, readProgress, readWarnedGroups } from "../../../client/admin/groups/group-order.ts";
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
  /** The topics that the group's members subscribe to. These topics need not exist. */
  subscribed: readonly string[];
  members: number | null;
  measured: GroupLag | undefined;
  /** The group's sort key for `sort=status`. It is not computed for other orders. */
  rank: number;
}

export async function listGroups(scope: Scope, query: GroupQuery): Promise<Omit<GroupList, "allowed">> {
  let isComplete = true;
  const onMissing = (): void => {
    isComplete = false;
  };
  const { type, state, topic, sort, order } = query;
  const isFound = matches(query.search);
  const slices = startListing(scope.services);
  const [listings, errors] = await Promise.all([readListings(scope.kafka, onMissing), readGroupErrors(scope.kafka)]);
  // A group whose coordinator is changing can be listed by two brokers, so duplicates are merged.
  const listed = await groupInSlices(slices, listings, ({ groupId }) => groupId);
  const entries = await collectInSlices(slices, listed.values(), (same): Entry | undefined => {
    const listing = same.at(-1)!;
    const hasState = state === undefined || listing.groupState.toLowerCase() === state.toLowerCase();
    const isWanted = isFound(listing.groupId) && hasState && (type === undefined || typeOf(listing) === type);
    return isWanted
      ? { listing, type: typeOf(listing), topics: new Set(), subscribed: [], members: null, measured: undefined, rank: 0 }
      : undefined;
  });
  const needsAll = topic !== undefined || !["name", "status", "type", "state"].includes(sort);
  if (needsAll) await fill(scope, entries, onMissing);
  const found = entries.filter(({ topics }) => topic === undefined || topics.has(topic));
  if (sort === "status") await rank(scope, found, errors, onMissing);
  const page = takePage(await sortBy(slices, await sortBy(slices, found, SORT_KEYS.name, "asc"), SORT_KEYS[sort], order), query);
  if (!needsAll) await fill(scope, page, onMissing);
  return { items: page.map((entry) => toRow(entry, errors)), total: found.length, isComplete };
}

const countErrors = ({ listing, topics, subscribed }: Entry, errors: GroupErrors): number | null =>
  errors.count(listing.groupId, new Set([...topics, ...subscribed]));

/**
 * Computes each consumer group's `rank`, its sort key when the list is sorted by status. Groups with errors or warnings come first. Members
 * and offsets are read only for the groups that may have errors.
 */
async function rank(scope: Scope, entries: readonly Entry[], errors: GroupErrors, onMissing: OnMissing): Promise<void> {
  const { kafka, services } = scope;
  const slices = startListing(services);
  const suspects = await filterInSlices(slices, entries, ({ listing }) => errors.mayHave(listing.groupId));
  const coordinators = (await groupInSlices(slices, entries, ({ listing }) => listing.coordinator)).keys();
  const [warned, { commits, standing }] = await Promise.all([
    readWarnedGroups(kafka),
    readProgress(kafka, coordinators),
    fill(scope, suspects, onMissing),
  ]);
  const failing = new Set(suspects.filter((entry) => countErrors(entry, errors)));
  const nowMs = services.clock.wallMs();
  await forEachInSlices(slices, entries, (entry) => {
    const { groupId, groupState: state } = entry.listing;
    const isTroubled = failing.has(entry) || warned.has(groupId);
    entry.rank = rankGroup({ state, isTroubled, isStanding: standing.has(groupId), committedAtMs: commits.get(groupId) ?? null }, nowMs);
  });
}

export const typeOf = ({ groupType }: Listing): GroupType => groupType.toLowerCase() as GroupType;

/**
 * Returns whether `error` only means that a group's members cannot be shown. Kafka's protocol refuses to describe a group that is assigned
 * a topic that the user may not describe. Also, the members of a classic group can store bytes that cannot be decoded.
 */
export function hidesMembers(error: unknown): boolean {
  return error instanceof DecodeError || (error instanceof Trouble && error.code === "topic-authorization-failed");
}

const SORT_KEYS = {
  name: ({ listing }: Entry) => listing.groupId,
  status: ({ rank }: Entry) => rank,
  type: ({ type }: Entry) => type,
  state: ({ listing }: Entry) => listing.groupState,
  members: ({ members }: Entry) => members,
  lag: ({ measured }: Entry) => measured?.lag ?? null,
  lagMs: ({ measured }: Entry) => measured?.lagMs ?? null,
  committedAtMs: ({ measured }: Entry) => measured?.committedAtMs ?? null,
} as const;

function toRow(entry: Entry, errors: GroupErrors): GroupRow {
  const { listing, type, members, topics, measured } = entry;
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
    errorCount: countErrors(entry, errors),
  };
}

/**
 * Reads the members and the lag of each listed group, and stores them in its entry. It skips the groups that were read before, and those
 * that the user may not describe.
 */
async function fill(scope: Scope, entries: readonly Entry[], onMissing: OnMissing): Promise<void> {
  const slices = startListing(scope.services);
  const allowed = await filterInSlices(
    slices,
    entries,
    ({ listing, measured }) => measured === undefined && mayOnGroup(scope, Operation.DESCRIBE, listing.groupId),
  );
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
      entry.subscribed = view.members.flatMap(({ subscribed }) => subscribed ?? []);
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
