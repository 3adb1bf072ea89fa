/**
 * `weir consume --value-schema` and `--key-schema` decode records that carry no schema id, with the schema of the registry subject that the
 * user names.
 */
import { nonRetryable } from "../../../base/trouble.ts";
import type { ChosenSchema, RecordCodec } from "../../../client/registry/record-codec.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import type { BrokerSession } from "../broker-session.ts";
import { type DecodeRecords, decodeWith } from "./decode-records.ts";
import { openCodec } from "./open-registry.ts";
import { parseVersionName } from "./schema-input.ts";

export type ChoiceFlags = Readonly<Partial<Record<`${RecordPart}${"Schema" | "Message"}`, string>>>;

/**
 * Runs `consume` with a decoder for the schemas that the options choose. The schemas are read before any record. A topic can mix types, so
 * a record that does not fit its schema is printed raw, and `consume` goes on. The command then fails at the end, because whoever reads its
 * output has not received the expected JSON. Rejects with a Trouble.
 */
export async function withChosenSchemas<Result>(
  session: BrokerSession,
  topic: string,
  flags: ChoiceFlags,
  consume: (decode: DecodeRecords) => Promise<Result>,
): Promise<Result> {
  const codec = openCodec(session);
  const choose = async (part: RecordPart): Promise<ChosenSchema | undefined> => {
    const text = flags[`${part}Schema`];
    if (text === undefined) return undefined;
    const { subject, version = "latest" } = parseVersionName(`--${part}-schema`, text);
    return codec.choose(topic, { subject, version, message: flags[`${part}Message`] });
  };
  const chosen = { key: await choose("key"), value: await choose("value") };
  const byChoice: Pick<RecordCodec, "decode"> = { decode: (name, part, records) => codec.decode(name, part, records, chosen[part]) };
  const decode = decodeWith(byChoice, topic, true, session.warn);
  const rawCounts = { key: 0, value: 0 };
  const result = await consume(async (part, records, use) => {
    const decoded = await decode(part, records, use);
    if (use === "shown" && chosen[part] !== undefined)
      rawCounts[part] += records.filter((record, at) => record[part] !== null && decoded[at] === undefined).length;
    return decoded;
  });
  const part = rawCounts.value > 0 ? "value" : "key";
  const count = rawCounts[part];
  if (count === 0) return result;
  throw nonRetryable(
    "not-decoded",
    `${count === 1 ? `1 ${part} does` : `${count} ${part}s do`} not fit --${part}-schema`,
    "choose the subject, version and message that wrote them, or select records with --header, --from or --to",
  );
}
