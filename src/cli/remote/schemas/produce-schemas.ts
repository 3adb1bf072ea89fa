/** Finds or registers the schemas that the options of `weir produce` name. */

import { usage } from "../../../base/trouble.ts";
import type { SchemaChoice } from "../../../client/registry/record-codec.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import type { BrokerSession } from "../broker-session.ts";
import { type KeepsPart, LineEncoder } from "./encode-lines.ts";
import { openCodec, openRegistry } from "./open-registry.ts";
import { parseVersionName, readSchemaFile } from "./schema-input.ts";
import type { PartSchema, RecordSchemas } from "./schema-options.ts";

/** Looks up or registers the schemas, and returns an encoder for the input lines. Rejects with a `Trouble` error. */
export async function openLineEncoder(
  session: BrokerSession,
  topic: string,
  schemas: RecordSchemas,
  isKept?: KeepsPart,
): Promise<LineEncoder> {
  const registry = openRegistry(session);
  const codec = openCodec(session, registry);
  const choose = async (part: RecordPart, { name, id, file }: PartSchema): Promise<SchemaChoice> => {
    const subject = `${topic}-${part}`;
    if (id !== undefined) return { subject, id };
    if (file !== undefined)
      return { subject, id: (await registry.register(subject, await readSchemaFile(registry, subject, file, session.warn))).id };
    const named = parseVersionName(`--${part}-schema`, name ?? "");
    return { subject: named.subject, version: named.version ?? "latest" };
  };
  const open = async (part: RecordPart) => {
    const wanted = schemas[part];
    if (wanted === undefined) return undefined;
    const encoder = await codec.openEncoder(await choose(part, wanted), wanted.message);
    if (wanted.message === undefined || encoder.type === "PROTOBUF") return encoder;
    throw usage(`--${part}-message is for Protobuf, and schema ${encoder.id} has the type ${encoder.type}`, "leave it out");
  };
  return new LineEncoder({ key: await open("key"), value: await open("value") }, isKept);
}
