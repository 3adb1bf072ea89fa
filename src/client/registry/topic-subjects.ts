/**
 * Checks the schema registry's subjects when a topic is forked, undeleted or deleted, or a tenant is created. Subjects such as
 * `orders-value` are tied to a topic's name, and none of these commands copies or deletes them. Each function finds nothing if the
 * registry is disabled, is slow, or denies this user access.
 */
import { ignoreTrouble, mistake } from "../../base/trouble.ts";
import { findDescribedValue } from "../../config/topic-settings.ts";
import { RECORD_PARTS } from "../../config/topics/record-parts.ts";
import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { RecordPart } from "../../schema/wire-format.ts";
import { tryInTime } from "../admin/ask-brokers.ts";
import { readConfigs, topicResource } from "../admin/configs.ts";
import { askTenants } from "../admin/tenants/tenants.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { unlessRefused } from "./answers.ts";
import { askOverKafka } from "./over-kafka.ts";
import { RegistryClient } from "./registry-client.ts";

interface Copy {
  readonly source: string;
  readonly name: string;
}

async function tryWarn(client: KafkaClient, find: (registry: RegistryClient) => Promise<string[]>): Promise<string[]> {
  return (await tryInTime(client.options.clock, find(new RegistryClient(askOverKafka(client))))) ?? [];
}

/**
 * Returns whether a subject exists. This needs only DESCRIBE, which a user who may read or delete the topic has, so no denial is logged.
 */
async function exists(registry: RegistryClient, subject: string): Promise<boolean> {
  return (await unlessRefused(registry.listVersions(subject), 403, 404)) !== undefined;
}

/** Returns warnings about schema subjects for the new topic `copy.name`, which was forked or undeleted from `copy.source`. */
export async function findCopyWarnings(client: KafkaClient, copy: Copy): Promise<string[]> {
  if (copy.source === copy.name) return findLostSubjects(client, copy.name);
  return tryWarn(client, async (registry) => {
    const warnings: string[] = [];
    for (const part of RECORD_PARTS) {
      const text = (await exists(registry, `${copy.source}-${part}`)) ? await describeSubject(client, registry, copy, part) : undefined;
      if (text !== undefined) warnings.push(text);
    }
    return warnings;
  });
}

/**
 * Rejects a copy from one tenant to another, or into or out of a tenant, unless it is meant. Each tenant has its own schemas, so the schema
 * ids in the copied records are unknown in the new place, or stand for other schemas.
 */
export async function refuseLostSchemas(client: KafkaClient, { source, name }: Copy, isMeant = false): Promise<void> {
  const prefixes = [source, name].map(tryReadTenantName);
  if (isMeant || prefixes[0] === prefixes[1]) return;
  const tenants = (await askTenants(client, { verb: "list" }).catch(ignoreTrouble)) ?? [];
  const [from, to] = prefixes.map((prefix) => tenants.find((tenant) => tenant.name === prefix)?.name);
  if (from === to) return;
  // Any subject of the source's tenant counts. With another subject name strategy, the names do not show which subjects the topic needs.
  const subjects = await tryWarn(client, async (registry) => [
    ...(await registry.listSubjects({ prefix: from === undefined ? "" : `:.${from}:` })),
  ]);
  if (subjects.length === 0) return;
  // A user who may not see the new name gets the broker's denial instead.
  if ((await client.metadata([name])).topics[0]?.errorCode === ErrorCodes.TOPIC_AUTHORIZATION_FAILED) return;
  const place = (tenant: string | undefined): string => (tenant === undefined ? "outside the tenants" : `in the tenant ${tenant}`);
  const remedy = from !== undefined && to !== undefined ? `share ${source} instead, or write` : "write";
  throw mistake(
    "schemas-stay-behind",
    `the schemas of ${source} would stay ${place(from)}. Records of ${name} that have a schema id could not be decoded ${place(to)}, or ` +
      `would get another schema with that id; ${remedy} the decoded records to a topic with subjects of its own. If the records need no ` +
      "schemas, add --without-schemas, or withoutSchemas over HTTP",
  );
}

async function describeSubject(client: KafkaClient, registry: RegistryClient, { source, name }: Copy, part: RecordPart) {
  const [from, to] = [`${source}-${part}`, `${name}-${part}`];
  if (await exists(registry, to)) {
    const [ours, theirs] = await Promise.all([from, to].map((subject) => unlessRefused(registry.readVersion(subject, "latest"), 403, 404)));
    if (ours === undefined || theirs === undefined || ours.id === theirs.id) return undefined;
    return `the subject ${to} exists already, with another latest schema than ${from}; its schemas and settings now apply to topic ${name}`;
  }
  const refusal = (await listDemands(client, name)).includes(part) ? `topic ${name} rejects ${part}s until that subject exists; ` : "";
  return (
    `there is no subject ${to}, and the compatibility level and mode of ${from} do not apply to topic ${name}; ${refusal}` +
    `register the schemas of ${from} under it, or make it an alias`
  );
}

/** Warns if an undeleted topic requires a schema subject that no longer exists. */
function findLostSubjects(client: KafkaClient, topic: string): Promise<string[]> {
  return tryWarn(client, async (registry) => {
    const warnings: string[] = [];
    for (const part of await listDemands(client, topic))
      if (!(await exists(registry, `${topic}-${part}`)))
        warnings.push(`there is no subject ${topic}-${part}, so topic ${topic} rejects ${part}s; register its schemas again`);
    return warnings;
  });
}

/**
 * Returns the record parts ("key", "value") for which the topic requires a schema under the subject TOPIC-key or TOPIC-value. The topic
 * rejects records without one.
 */
async function listDemands(client: KafkaClient, topic: string): Promise<RecordPart[]> {
  const settings = await readConfigs(client, topicResource(topic)).catch(ignoreTrouble);
  return RECORD_PARTS.filter((part) => {
    if ((findDescribedValue(settings, `confluent.${part}.subject.name.strategy`) ?? "TopicNameStrategy") !== "TopicNameStrategy")
      return false;
    const isChecked = part === "value" && findDescribedValue(settings, "weir.schema.check") === "refuse";
    return isChecked || findDescribedValue(settings, `confluent.${part}.schema.validation`) === true;
  });
}

/** Warns of the subjects that remain after `topics` were deleted. If time runs out, it returns those that it has found. */
export async function findKeptSubjects(client: KafkaClient, topics: readonly string[]): Promise<string[]> {
  const kept: string[] = [];
  let isOver = false;
  await tryWarn(client, async (registry) => {
    for (const subject of topics.flatMap((topic) => RECORD_PARTS.map((part) => `${topic}-${part}`)))
      if (!isOver && (await exists(registry, subject))) kept.push(subject);
    return [];
  });
  // If `tryWarn` has timed out, the loop above is still running. Keep it from sending further requests.
  isOver = true;
  return kept.map(
    (subject) => `the subject ${subject} stays with its settings, and applies to the next topic of that name; see \`weir schema delete\``,
  );
}

/** Warns if a new tenant inherits registry settings. An earlier tenant or context of that name may have left them. */
export function findInheritedSettings(client: KafkaClient, tenant: string): Promise<string[]> {
  return tryWarn(client, async (registry) => {
    const scope = `:.${tenant}:`;
    const [config, mode] = await Promise.all([registry.readConfig(scope), registry.readMode(scope)]);
    if (config === undefined && mode === undefined) return [];
    return [
      `the tenant ${tenant} inherits these settings of the schema registry's context ${scope} ${JSON.stringify({ ...config, mode })}`,
    ];
  });
}
