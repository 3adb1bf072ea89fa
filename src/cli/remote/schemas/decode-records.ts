/** `weir consume --decode`: keys and values that name a schema, or have a chosen one, are shown as JSON. */
import { escapeControls } from "../../../base/trouble.ts";
import type { ConsumedRecord } from "../../../client/consumer.ts";
import { type Decoded, isUndecoded, type RecordCodec } from "../../../client/registry/record-codec.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import { escapeHighControls } from "../../output.ts";

export type DecodedPart = Extract<Decoded, { kind: "decoded" }>;

/**
 * Decodes the keys or the values of records. An entry of the result is undefined if that record stays raw. `use` selects the wording of the
 * warning.
 */
export type DecodeRecords = (
  part: RecordPart,
  records: readonly ConsumedRecord[],
  use: "shown" | "searched",
) => Promise<readonly (DecodedPart | undefined)[]>;

/**
 * Returns a function that decodes records with `codec`. `isDemanded` is true if a program expects JSON. A failure of the registry or the
 * decoder then ends the command.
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
      // The schema id 0 counts as plain data. No schema has that id, but a small 64-bit number begins with the same bytes.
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
