/** One page of the topics that a visitor may describe. It reads the metadata image, because a Metadata answer for all topics names every partition. */
import { hostOf } from "../../../base/ip-address.ts";
import type { TopicView } from "../../../metadata/cluster-metadata.ts";
import { AclResource, Operation } from "../../../security/authorizer.ts";
import type { ApiEnv } from "../api-router.ts";
import { readTopicFigures } from "../figures/read-figures.ts";
import type { TopicList, TopicQuery } from "./topic-schemas.ts";

type Visit = Pick<ApiEnv["Variables"], "services" | "visitor" | "kafka">;

/** For what is shown. It logs no refusal. */
export function quietRights({ services: { authorizer }, visitor }: Visit) {
  const who = { principal: visitor.principal, host: hostOf(visitor.remoteAddress) };
  return (operation: Operation, type: AclResource, name: string): boolean => authorizer.isAllowed(who, operation, type, name, true);
}

export async function listTopics(visit: Visit, { search = "", skip, limit, sort, order, internal }: TopicQuery): Promise<TopicList> {
  const may = quietRights(visit);
  const wanted = search.toLowerCase();
  const found: TopicView[] = [];
  for (const topic of visit.services.metadata.image.topics()) {
    const isWanted = (internal === "true" || !topic.isInternal) && topic.name.toLowerCase().includes(wanted);
    if (isWanted && may(Operation.DESCRIBE, AclResource.TOPIC, topic.name)) found.push(topic);
  }
  const sign = order === "asc" ? 1 : -1;
  const byName = (left: TopicView, right: TopicView): number => (left.name < right.name ? -1 : 1);
  const ofAll = sort === "name" || sort === "partitions" ? undefined : await readTopicFigures(visit.kafka);
  if (sort === "name") found.sort((left, right) => sign * byName(left, right));
  else {
    const keyOf = (topic: TopicView): number => (sort === "partitions" ? topic.partitionCount : ofAll!.get(topic.name)[sort]);
    const keys = new Map(found.map((topic) => [topic, keyOf(topic)]));
    found.sort((left, right) => sign * (keys.get(left)! - keys.get(right)!) || byName(left, right));
  }
  const page = found.slice(skip, skip + limit);
  if (page.length === 0) return { items: [], total: found.length, missing: [] };
  const names = page.map(({ name }) => name);
  const figures = ofAll ?? (await readTopicFigures(visit.kafka, names));
  const items = page.map(({ name, partitionCount, isInternal }) => ({
    ...figures.get(name),
    name,
    partitions: partitionCount,
    isInternal,
  }));
  return { items, total: found.length, missing: [...figures.missing] };
}
