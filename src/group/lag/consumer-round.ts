/**
 * The part of the periodic lag measurement that checks where the members of groups fetch. Each round checks a limited number of partitions,
 * and starts with the groups whose check has been due the longest.
 */
import type { Clock } from "../../base/clock.ts";
import { forEachInSlices, sortInSlices } from "../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { AnyGroup } from "../any-group.ts";
import type { GroupHistory } from "../history/group-history.ts";
import { ConsumerWatch, GROUP_PROBES_MAX, type Probe } from "./consumer-watch.ts";
import { FETCH_QUERIES_MAX, type FetchProbes } from "./fetch-probes.ts";
import type { PartitionProbes } from "./partition-probes.ts";
import type { WatchedGroup } from "./watched-group.ts";

export interface ConsumerRoundOptions {
  readonly clock: Clock;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly fetchProbes: Pick<FetchProbes, "findFetchers">;
  readonly partitionProbes: Pick<PartitionProbes, "readBounds">;
  readonly history: Pick<GroupHistory, "noteBeganAtEnd">;
}

interface Subject {
  readonly group: AnyGroup;
  readonly watched: WatchedGroup;
}

export async function checkConsumers(options: ConsumerRoundOptions, subjects: readonly Subject[], slices: TimeSlices): Promise<void> {
  const { clock, metadata, fetchProbes, partitionProbes, history } = options;
  const due: (Subject & { readonly watch: ConsumerWatch })[] = [];
  const beganMs = clock.monotonicMs();
  await forEachInSlices(slices, subjects, ({ group, watched }) => {
    if (group.kind === "share" || group.state === "Empty") return;
    watched.consumers ??= new ConsumerWatch(group.groupId, beganMs);
    if (watched.consumers.dueMs <= beganMs) due.push({ group, watched, watch: watched.consumers });
  });

  const probes: Probe[] = [];
  const planned: { readonly watched: WatchedGroup; readonly watch: ConsumerWatch; readonly from: number; readonly to: number }[] = [];
  const ordered = await sortInSlices(slices, due, (left, right) => left.watch.dueMs - right.watch.dueMs);
  await forEachInSlices(slices, ordered, ({ group, watched, watch }) => {
    const from = probes.length;
    if (from + GROUP_PROBES_MAX > FETCH_QUERIES_MAX) return;
    probes.push(...watch.plan(group, watched.topics, metadata.image, beganMs));
    planned.push({ watched, watch, from, to: probes.length });
  });

  const fetchers = await fetchProbes.findFetchers(probes.map(({ consumed }) => consumed));
  const late = probes.filter(
    ({ isNew }, at) => isNew && fetchers[at]?.some(({ hasAskedForEnd, firstOffset }) => hasAskedForEnd && firstOffset > 0),
  );
  const places = late.map(({ consumed: [topicId, , partition] }) => [topicId, partition] as const);
  const owners = places.map((place) => ({ owner: metadata.image.getPartition(...place)?.ownerNodeId ?? -1 }));
  const bounds = new Map((await partitionProbes.readBounds(places, owners)).map((each, at) => [late[at]!, each ?? undefined]));

  const nowMs = clock.monotonicMs();
  await forEachInSlices(slices, planned, ({ watched, watch, from, to }) => {
    const results = probes
      .slice(from, to)
      .map((probe, at) => ({ ...probe, fetchers: fetchers[from + at] ?? null, bounds: bounds.get(probe) }));
    watch.note(results, watched.topics, nowMs, (topic, records) => history.noteBeganAtEnd(watched.groupId, topic, records));
  });
}
