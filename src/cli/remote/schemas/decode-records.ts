/**
 * `weir consume --decode` shows keys and values as JSON. Each is decoded by the schema id that it carries, or by the schema that the user
 * has chosen.
 */
import { escapeControls } from "../../../base/trouble.ts";
import type { ConsumedRecord } from "../../../client/consumer.ts";
import { type Decoded, isUndecoded, type RecordCodec } from "../../../client/registry/record-codec.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import { escapeHighControls } from "../../output.ts";

export type DecodedPart = Extract<Decoded, { kind: "decoded" }>;

/**
 * Decodes the keys or the values of records. An entry of the result is undefined if that key or value was not decoded. `use` says whether
 * they are decoded to be shown or to be searched, which the warning about undecodable records mentions.
 */
export type DecodeRecords = (
  part: RecordPart,
  records: readonly ConsumedRecord[],
  use: "shown" | "searched",
) => Promise<readonly (DecodedPart | undefined)[]>;

/**
 * Returns a function that decodes records with `codec`. Set `isDemanded` if the output goes to a program that expects JSON. The command
 * then fails if the registry or the decoder process does.
 */
export function decodeWith(
  codec: Pick<RecordCodec, "decode">,
  topic: string,
  isDemanded: boolean,
  warn: (text: string) => void,
): DecodeRecords {
  const warned = new Set<string>();
  return async (part, records, use) =>
    (await codec.decode(topic, part, records)).map((result, index) => {
      if (result.kind === "decoded") return { ...result, json: escapeHighControls(result.json) };
      // Data that seems to carry the schema id 0 is treated as having no schema, without a warning. No schema has that id, but a small
      // 64-bit integer begins with the same five zero bytes.
      if (result.kind === "plain" || result.id === 0) return undefined;
      if (isDemanded && result.outage !== undefined) throw result.outage;
      if (warned.has(part + use) || (use === "searched" && !isUndecoded(result, records[index]![part]))) return undefined;
      warned.add(part + use);
      const { partition, offset } = records[index]!;
      const problem = escapeControls(result.problem.replace(/\.$/, ""));
      const remedy = result.outage?.remedy === undefined ? "" : `; ${result.outage.remedy}`;
      warn(`${part}s that cannot be decoded are ${use} raw. The first is at partition ${partition}, offset ${offset}: ${problem}${remedy}`);
      return undefined;
    });
}
