/** Lets the user choose how keys, values and headers are displayed. The browser remembers the choice for each topic. */
import { useState } from "preact/hooks";
import { type DecoderChoice, isDecoderChoice, PLAIN_DECODERS } from "../../../client/records/plain-decoders.ts";
import type { DecodedPart, TopicRecord } from "../../api/records/record-schemas.ts";
import { apiUrl, formatSchemaType, Select, tryStorage } from "../kit/kit.ts";
import { type Column, type Decoder, guessUsualDecoder, type PartName, pickDecoder, tryGetPart } from "./pick-decoder.ts";
import { recordsPath } from "./record-urls.ts";

const PLACES = [
  ["key", "Keys as"],
  ["value", "Values as"],
  ["headers", "Headers as"],
] as const;
type Place = (typeof PLACES)[number][0];
export type Columns = Readonly<Record<Place, Column>>;

export function nameDecoder(decoder: Decoder, decoded?: DecodedPart): string {
  if (decoder !== "schema") return decoder === "uuid" ? "UUID" : decoder;
  if (decoded?.type === undefined) return "not decoded";
  return decoded.type === "INTERNAL" ? "Kafka" : formatSchemaType(decoded.type);
}

/** Several consoles can share a host, each under its own path. */
const toStorageKey = (topic: string, place: Place): string => `decoder ${place} ${apiUrl(recordsPath(topic))}`;

const listParts = (records: readonly TopicRecord[], name: PartName) => records.flatMap((record) => tryGetPart(record, name) ?? []);

export function useColumns(topic: string, records: readonly TopicRecord[]): [Columns, (place: Place, choice: DecoderChoice) => void] {
  const [chosen, setChosen] = useState<Partial<Record<Place, DecoderChoice>>>({});
  const toColumn = (place: Place): Column => {
    const choice = chosen[place] ?? tryStorage((storage) => storage.getItem(toStorageKey(topic, place)));
    return {
      choice: isDecoderChoice(choice) ? choice : "auto",
      usual: place === "headers" ? undefined : guessUsualDecoder(listParts(records, place)),
    };
  };
  const choose = (place: Place, choice: DecoderChoice) => {
    const key = toStorageKey(topic, place);
    tryStorage((storage) => (choice === "auto" ? storage.removeItem(key) : storage.setItem(key, choice)));
    setChosen({ ...chosen, [place]: choice });
  };
  return [{ key: toColumn("key"), value: toColumn("value"), headers: toColumn("headers") }, choose];
}

interface DecoderBarProps {
  records: readonly TopicRecord[];
  columns: Columns;
  onChoose: (place: Place, choice: DecoderChoice) => void;
}

export function DecoderBar({ records, columns, onChoose }: DecoderBarProps) {
  const nameGuess = (place: Place): string => {
    const parts = place === "headers" ? [] : listParts(records, place);
    const auto = { ...columns[place], choice: "auto" } as const;
    const [name, other] = new Set(parts.map((part) => nameDecoder(pickDecoder(part, auto), part.decoded)));
    return name === undefined || other !== undefined || name === "not decoded" ? "auto" : `auto: ${name}`;
  };
  return (
    <div class="messages-decoders">
      {PLACES.map(([place, label]) => (
        <Select<DecoderChoice>
          key={place}
          label={label}
          value={columns[place].choice}
          onChange={(choice) => onChoose(place, choice)}
          options={[["auto", nameGuess(place)], ...PLAIN_DECODERS.map((name) => [name, nameDecoder(name)] as const)]}
        />
      ))}
    </div>
  );
}
