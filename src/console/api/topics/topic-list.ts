/** One page of the topics that a visitor may describe. It reads the metadata image, because a Metadata answer for all topics names every partition. */

import type { TopicView } from "../../../metadata/cluster-metadata.ts";
import { AclResource, Operation } from "../../../security/authorizer.ts";
import { toWho } from "../../visits/visitor.ts";
import type { ApiEnv } from "../api-router.ts";
import { readTopicFigures } from "../figures/read-figures.ts";
import { matches, sortBy, takePage } from "../paging.ts";
import type { TopicList, TopicQuery } from "./topic-schemas.ts";

type Visit = Pick<ApiEnv["Variables"], "services" | "visitor" | "kafka">;

/** For what is shown. It logs no refusal. */
export function quietRights({ services: { authorizer }, visitor }: Visit) {
  const who = toWho(visitor);
  return (operation: Operation, type: AclResource, name: string): boolean => authorizer.isAllowed(who, operation, type, name, true);
}

export async function listTopics(visit: Visit, query: TopicQuery): Promise<TopicList> {
  const { search, sort, order, internal } = query;
  const may = quietRights(visit);
  const isFound = matches(search);
  const found: TopicView[] = [];
  for (const topic of visit.services.metadata.image.topics()) {
    const isWanted = (internal === "true" || !topic.isInternal) && isFound(topic.name);
    if (isWanted && may(Operation.DESCRIBE, AclResource.TOPIC, topic.name)) found.push(topic);
  }
  const ofAll = sort === "name" || sort === "partitions" ? undefined : await readTopicFigures(visit.kafka);
  const keyOf = ({ name, partitionCount }: TopicView) => {
    if (sort === "records") return Number(ofAll!.summarize(name, partitionCount).records ?? -1);
    return sort === "name" ? name : sort === "partitions" ? partitionCount : ofAll!.get(name)[sort];
  };
  // Topics with the same key are in the order of their names.
  found.sort((left, right) => (left.name < right.name ? -1 : 1));
  const page = takePage(sortBy(found, keyOf, order), query);
  if (page.length === 0) return { items: [], total: found.length, missing: [] };
  const names = page.map(({ name }) => name);
  const figures = ofAll ?? (await readTopicFigures(visit.kafka, names));
  const items = page.map(({ name, partitionCount, isInternal }) => ({
    ...figures.get(name),
    ...figures.summarize(name, partitionCount),
    name,
    partitions: partitionCount,
    isInternal,
  }));
  return { items, total: found.length, missing: [...figures.missing] };
}
