/**
 * Returns one page of the topics that a user may describe. It reads the broker's in-memory cluster metadata instead of sending a Metadata
 * request, whose response for all topics would list every partition.
 */

import { filterInSlices } from "../../../base/collections/in-slices.ts";
import { startListing } from "../../../client/start-listing.ts";
import type { TopicView } from "../../../metadata/cluster-metadata.ts";
import { Operation } from "../../../security/authorizer.ts";
import { matches, sortBy, takePage } from "../paging.ts";
import { mayOnTopic, type Scope } from "../scope.ts";
import { readTopicStats } from "../stats/read-stats.ts";
import type { TopicList, TopicQuery } from "./topic-schemas.ts";

export async function listTopics(scope: Scope, query: TopicQuery): Promise<TopicList> {
  const { search, sort, order, internal } = query;

  const isFound = matches(search);
  const slices = startListing(scope.services);
  const found = await filterInSlices(
    slices,
    scope.services.metadata.image.topics(),
    ({ name, isInternal }) => (internal === "true" || !isInternal) && isFound(name) && mayOnTopic(scope, Operation.DESCRIBE, name),
  );
  const ofAll = sort === "name" || sort === "partitions" ? undefined : await readTopicStats(scope.kafka);
  const keyOf = ({ name, partitionCount }: TopicView) => {
    if (sort === "records") return Number(ofAll!.summarize(name, partitionCount).records ?? -1);
    return sort === "name" ? name : sort === "partitions" ? partitionCount : ofAll!.get(name)[sort];
  };
  // The topics are sorted by name first. The second sort is stable, so topics that are equal in the requested column stay in order of name.
  const byName = sort === "name" ? found : await sortBy(slices, found, ({ name }) => name, "asc");
  const page = takePage(await sortBy(slices, byName, keyOf, order), query);
  if (page.length === 0) return { items: [], total: found.length, missing: [] };
  const names = page.map(({ name }) => name);
  const stats = ofAll ?? (await readTopicStats(scope.kafka, names));
  const items = page.map(({ name, partitionCount, isInternal }) => ({
    ...stats.get(name),
    ...stats.summarize(name, partitionCount),
    name,
    partitions: partitionCount,
    isInternal,
  }));
  return { items, total: found.length, missing: [...stats.missing] };
}
