/**
 * Finds a topic's schemas for `weir produce` when no option names one. Input is then encoded with a schema only if a person types it, or if
 * the topic would reject it otherwise. Piped input that the topic would accept is never changed, so that scripts keep working. If the topic
 * has a schema, such input only causes a warning.
 */
import { ignoreTrouble, usage } from "../../../base/trouble.ts";
import { withDeadline } from "../../../base/waits/deadline.ts";
import { readConfigs, topicResource } from "../../../client/admin/configs.ts";
import { KafkaClient } from "../../../client/kafka-client.ts";
import { unlessRefused } from "../../../client/registry/answers.ts";
import { findDescribedValue } from "../../../config/topic-settings.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import type { BrokerSession } from "../broker-session.ts";
import { openRegistry } from "./open-registry.ts";
import type { RecordSchemas } from "./schema-options.ts";

/**
 * How long `weir produce` waits to learn whether the topic has schemas. After that, it writes the records without one, so that a slow
 * registry does not hold them up.
 */
const LOOKUP_WITHIN_MS = 2000;

export interface TopicSchemas {
  /** The record parts (key, value) for which the registry has a subject of this topic. */
  readonly registered: readonly RecordPart[];
  /** The record parts in `registered` (key, value) that must have a schema, because the topic sets `confluent.*.schema.validation`. */
  readonly demanded: readonly RecordPart[];
}

export function toLatestSchemas(topic: string, parts: readonly RecordPart[]): RecordSchemas {
  const latest = (part: RecordPart) =>
    parts.includes(part) ? { name: `${topic}-${part}`, id: undefined, file: undefined, message: undefined } : undefined;
  return { key: latest("key"), value: latest("value") };
}

async function listRegistered(session: BrokerSession, topic: string, parts: readonly RecordPart[]): Promise<RecordPart[]> {
  const registry = openRegistry(session);
  const found = await Promise.all(parts.map((part) => unlessRefused(registry.readVersion(`${topic}-${part}`, "latest"), 404)));
  return parts.filter((_, at) => found[at] !== undefined);
}

/**
 * For `weir produce --schema`, selects the latest versions of the subjects TOPIC-key and TOPIC-value, where they exist. Rejects with a
 * Trouble if none of them does.
 */
export async function requireSchemas(session: BrokerSession, topic: string, parts: readonly RecordPart[]): Promise<RecordSchemas> {
  const registered = await listRegistered(session, topic, parts);
  if (registered.length > 0) return toLatestSchemas(topic, registered);
  throw usage(`the registry has no subject ${topic}-${parts.at(-1)}`, "name the schema with --value-schema, or leave out --schema");
}

/**
 * Looks up whether the registry has schemas for the topic's keys and values, and whether the topic demands them. Returns undefined if the
 * registry is disabled, too slow, or denies this user.
 */
export async function tryFindSchemas(
  session: BrokerSession,
  topic: string,
  parts: readonly RecordPart[],
): Promise<TopicSchemas | undefined> {
  // The lookup has its own connections, because a waiting request would delay the Produce requests behind it.
  const ended = new AbortController();
  const client = new KafkaClient({ ...session.client.options, retries: 0, signal: ended.signal });
  const find = async (): Promise<TopicSchemas> => {
    const registered = await listRegistered({ ...session, client }, topic, parts);
    const settings = registered.length === 0 ? [] : await readConfigs(client, topicResource(topic)).catch(ignoreTrouble);
    const isDemanded = (part: RecordPart): boolean => findDescribedValue(settings, `confluent.${part}.schema.validation`) === true;
    return { registered, demanded: registered.filter(isDemanded) };
  };
  return withDeadline(client.options.clock, LOOKUP_WITHIN_MS, find().catch(ignoreTrouble)).finally(() => ended.abort());
}
