/**
 * Reads the lag of many consumer groups with batched requests, whose number does not grow with the number of groups. The exception is a
 * group whose lag is so large that it may span a gap, a range of skipped offsets. Such a group needs a request of its own.
 */

import { collectInSlices, forEachInSlices, groupInSlices } from "../../../base/collections/in-slices.ts";
import { forEachAtOnce } from "../../../base/collections/lists.ts";
import { codeOf } from "../../../base/trouble.ts";
import { describeShareGroupOffsetsApi } from "../../../protocol/messages/describe-share-group-offsets.ts";
import type { ClientConnection } from "../../client-connection.ts";
import { expectNone } from "../../client-troubles.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { startListing } from "../../start-listing.ts";
import { type Committed, fetchOffsets, flattenCommitted, readRecordLags } from "./committed-offsets.ts";
import type { Listing } from "./group-listing.ts";
import { keyOf } from "./group-view.ts";
import { readGroupLags } from "./lag-causes.ts";
import { noteMissing, type OnMissing, readBounds } from "./partition-bounds.ts";
import { toShareStarts } from "./share-offsets.ts";

/** A group's total lag, over the topics that this user may describe. A field is null if it is unknown, or if the group has no offsets. */
export interface GroupLag {
  /** The topics for which the group has offsets. */
  topics: readonly string[];
  lag: bigint | null;
  lagMs: number | null;
  committedAtMs: number | null;
}

interface Entry extends GroupLag {
  readonly listing: Listing;
  committed: readonly Committed[];
}

const GROUPS_AT_ONCE = 16;

/** Sums the lags that are known. Returns null if none is. */
export function sumLag(parts: readonly { readonly lag: bigint | null }[]): bigint | null {
  return parts.reduce<bigint | null>((sum, { lag }) => (lag === null ? sum : (sum ?? 0n) + lag), null);
}

/** Reads the total lag of each group in `listings`, and returns the results in the same order. */
export async function readLags(client: KafkaClient, listings: readonly Listing[], onMissing: OnMissing): Promise<readonly GroupLag[]> {
  const slices = startListing(client.options);
  const entries = await collectInSlices(
    slices,
    listings,
    (listing): Entry => ({ listing, topics: [], committed: [], lag: null, lagMs: null, committedAtMs: null }),
  );
  const work = [...(await groupInSlices(slices, entries, ({ listing }) => listing.coordinator))].map(async ([nodeId, own]) => {
    const coordinator = await client.broker(nodeId);
    const byKind = await groupInSlices(slices, own, isShare);
    // The requests are sent one after another, so that no event-loop iteration builds more than one large request. The coordinator responds
    // in order anyway.
    await fillCommitted(coordinator, byKind.get(false) ?? [], onMissing);
    await fillTimes(coordinator, own);
    await fillShared(coordinator, byKind.get(true) ?? [], onMissing);
  });
  await Promise.all(work.map((each) => each.catch((error: unknown) => noteMissing(error, onMissing))));
  const bounds = await readBounds(
    client,
    entries.values().flatMap(({ committed }) => committed),
    onMissing,
  );
  await forEachAtOnce(entries, GROUPS_AT_ONCE, async (entry) => {
    if (slices.isOver) await slices.next();
    const { listing, committed } = entry;
    const isKnown = committed.every((each) => bounds.ends.has(keyOf(each)) || !bounds.topics.has(each.topic));
    if (!isShare(entry) && isKnown)
      entry.lag = sumLag((await readRecordLags(client, listing.groupId, committed, bounds)).map((lag) => ({ lag })));
    if (entry.lag === null) entry.lagMs = null;
  });
  return entries;
}

const isShare = ({ listing }: Entry): boolean => listing.groupType.toLowerCase() === "share";
const idsOf = (entries: readonly Entry[]): string[] => entries.map(({ listing }) => listing.groupId);

/**
 * Passes an error about one group to `noteMissing`, unless it is GROUP_AUTHORIZATION_FAILED. That error is expected, because a user with
 * DESCRIBE on the cluster can list groups that it may not describe.
 */
function noteUnlessRefused(error: unknown, onMissing: OnMissing): void {
  if (codeOf(error) !== "group-authorization-failed") noteMissing(error, onMissing);
}

async function fillTimes(coordinator: ClientConnection, entries: readonly Entry[]): Promise<void> {
  const lags = await readGroupLags(coordinator, idsOf(entries));
  await forEachInSlices(startListing(coordinator), entries, (entry) => {
    const { lagMs = null, committedAtMs = null } = lags.get(entry.listing.groupId) ?? {};
    Object.assign(entry, { lagMs, committedAtMs });
  });
}

async function fillCommitted(coordinator: ClientConnection, entries: readonly Entry[], onMissing: OnMissing): Promise<void> {
  if (entries.length === 0) return;
  const answers = await fetchOffsets(coordinator, idsOf(entries));
  await forEachInSlices(startListing(coordinator), answers, ({ groupId, errorCode, topics }, index) => {
    const entry = entries[index]!;
    try {
      expectNone(errorCode, `committed offsets of group ${groupId}`);
      entry.committed = flattenCommitted(topics);
      entry.topics = topics.map(({ name }) => name);
    } catch (error) {
      noteUnlessRefused(error, onMissing);
    }
  });
}

async function fillShared(coordinator: ClientConnection, entries: readonly Entry[], onMissing: OnMissing): Promise<void> {
  if (entries.length === 0) return;
  const groups = idsOf(entries).map((groupId) => ({ groupId, topics: null }));
  const response = await coordinator.request(describeShareGroupOffsetsApi, { groups });
  await forEachInSlices(startListing(coordinator), response.groups, (answer, index) => {
    const entry = entries[index]!;
    entry.topics = answer.topics.map(({ topicName }) => topicName);
    try {
      entry.lag = sumLag(toShareStarts(answer, undefined));
    } catch (error) {
      noteUnlessRefused(error, onMissing);
    }
  });
}
