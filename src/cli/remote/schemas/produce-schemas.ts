/** Opens the encoders of `weir produce`: those that its options name, and those of the topic for the other parts of a record. */

import { usage } from "../../../base/trouble.ts";
import { KafkaClient } from "../../../client/kafka-client.ts";
import { TopicSchemas, type WrittenTopic } from "../../../client/records/topic-schemas.ts";
import type { RecordEncoder, SchemaChoice } from "../../../client/registry/record-codec.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import type { BrokerSession } from "../broker-session.ts";
import type { Encoders } from "./encode-lines.ts";
import { openCodec, openRegistry } from "./open-registry.ts";
import { parseVersionName, readSchemaFile } from "./schema-input.ts";
import type { PartSchema, RecordSchemas } from "./schema-options.ts";

export interface SchemaArguments {
  readonly named: RecordSchemas | undefined;
  /** What happens to a part without a named schema. "forced" is `--schema`, and "raw" is `--no-schema`. */
  readonly others: "default" | "forced" | "raw";
}

export interface OpenSchemas {
  readonly encoders: Encoders;
  /** The parts whose encoder no option has asked for. */
  readonly byDefault: readonly RecordPart[];
  /** It is undefined if raw bytes are meant. */
  readonly schemas: TopicSchemas | undefined;
}

/** Looks up or registers the schemas of `parts`. Rejects with a `Trouble` error. */
export async function openSchemas(
  session: BrokerSession,
  topic: WrittenTopic,
  parts: readonly RecordPart[],
  { named, others }: SchemaArguments,
): Promise<OpenSchemas> {
  const registry = openRegistry(session);
  let codec: ReturnType<typeof openCodec> | undefined;
  const getCodec = () => (codec ??= openCodec(session, registry));
  // The look-up has its own connections, because a waiting request would delay the Produce requests behind it.
  const ended = new AbortController();
  using _ = { [Symbol.dispose]: () => ended.abort() };
  const client = new KafkaClient({ ...session.client.options, signal: ended.signal });
  const schemas = new TopicSchemas(topic, { registry: openRegistry({ ...session, client }), getCodec, clock: client.options.clock });

  const choose = async (part: RecordPart, { name, id, file }: PartSchema): Promise<SchemaChoice> => {
    const subject = `${topic.name}-${part}`;
    if (id !== undefined) return { subject, id };
    if (file !== undefined) return { subject, id: (await registry.register(subject, await readSchemaFile(registry, subject, file))).id };
    const given = parseVersionName(`--${part}-schema`, name ?? "");
    return given.version === undefined ? schemas.chooseVersion(part, given.subject) : { subject: given.subject, version: given.version };
  };
  const open = async (part: RecordPart): Promise<RecordEncoder | undefined> => {
    const wanted = named?.[part];
    if (wanted === undefined) return others === "raw" || !parts.includes(part) ? undefined : schemas.open(part, others === "forced");
    const encoder = await getCodec().openEncoder(await choose(part, wanted), wanted.message);
    if (wanted.message === undefined || encoder.type === "PROTOBUF") return encoder;
    throw usage(`--${part}-message is for Protobuf, and schema ${encoder.id} has the type ${encoder.type}`, "leave it out");
  };
  const encoders = { key: await open("key"), value: await open("value") };
  if (others === "forced" && !parts.some((part) => schemas.isRegistered(part)))
    throw usage(`the registry has no subject ${topic.name}-${parts.at(-1)}`, "name the schema with --value-schema, or leave out --schema");
  const byDefault = others === "default" ? parts.filter((part) => encoders[part] !== undefined && named?.[part] === undefined) : [];
  return { encoders, byDefault, schemas: others === "raw" ? undefined : schemas };
}
