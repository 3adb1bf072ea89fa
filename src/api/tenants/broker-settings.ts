/**
 * The broker settings that members of tenants may read: the defaults of topics, and the limits that a client must fit. Many tools ask for
 * them at their start. A setting must be listed to be shown, because others name users, addresses, files and buckets.
 */
import { getSynonymName, TOPIC_SETTINGS } from "../../config/topic-settings.ts";
import type { ConfigFields } from "../config-answers.ts";

const LISTED = `authorizer.class.name auto.create.topics.enable broker.id broker.rack connections.max.idle.ms default.replication.factor
  delete.topic.enable fetch.max.bytes node.id num.partitions offset.metadata.max.bytes offsets.retention.minutes
  offsets.topic.replication.factor producer.id.expiration.ms socket.request.max.bytes transaction.max.timeout.ms
  transaction.state.log.min.isr transaction.state.log.replication.factor transactional.id.expiration.ms`;
const NAMES = new Set([...LISTED.split(/\s+/), ...TOPIC_SETTINGS.flatMap(({ synonyms }) => synonyms.map(getSynonymName))]);
const GROUP_LIMIT = /^group\.[\w.]+\.(?:ms|size)$/;

export function isShownToMembers({ name, isSensitive }: ConfigFields): boolean {
  return !isSensitive && (NAMES.has(name) || GROUP_LIMIT.test(name));
}
