/** Lets the user choose how keys, values and headers are displayed. The browser remembers the choice for each topic. */
import { createContext } from "preact";
import { useContext, useState } from "preact/hooks";
import { type DecoderChoice, isDecoderChoice, PLAIN_DECODERS } from "../../../client/records/plain-decoders.ts";
import type { DecodedPart, TopicRecord } from "../../api/records/record-schemas.ts";
import { apiUrl, formatSchemaType, Select, type SetOption, tryStorage } from "../kit/kit.ts";
import { type Column, type Decoder, guessUsualDecoder, type PartName, tryGetPart } from "./pick-decoder.ts";
import { recordsPath } from "./record-urls.ts";

const PLACES = [
  ["key", "Keys as"],
  ["value", "Values as"],
  ["headers", "Headers as"],
] as const;
type Place = (typeof PLACES)[number][0];
export type Columns = Readonly<Record<Place, Column>>;
export type Decoders = Readonly<Record<Place, DecoderChoice>>;
export type ChooseDecoder = (place: Place, choice: DecoderChoice) => void;

export const ChosenDecoders = createContext<Decoders>({ key: "auto", value: "auto", headers: "auto" });

export function nameDecoder(decoder: Decoder, decoded?: DecodedPart): string {
  if (decoder !== "schema") return decoder === "uuid" ? "UUID" : decoder;
  if (decoded?.type === undefined) return "not decoded";
  return decoded.type === "INTERNAL" ? "Kafka" : formatSchemaType(decoded.type);
}

/**
 * Returns the localStorage key of a decoder choice. It includes the URL, because several consoles can share a host under different paths.
 */
const toStorageKey = (topic: string, place: Place): string => `decoder ${place} ${apiUrl(recordsPath(topic))}`;

export const listParts = (records: readonly TopicRecord[], name: PartName) => records.flatMap((record) => tryGetPart(record, name) ?? []);

export function useChosenDecoders(topic: string): [Decoders, ChooseDecoder] {
  const [chosen, setChosen] = useState<Partial<Decoders>>({});
  const read = (place: Place): DecoderChoice => {
    const choice = chosen[place] ?? tryStorage((storage) => storage.getItem(toStorageKey(topic, place)));
    return isDecoderChoice(choice) ? choice : "auto";
  };
  const choose: ChooseDecoder = (place, choice) => {
    const key = toStorageKey(topic, place);
    tryStorage((storage) => (choice === "auto" ? storage.removeItem(key) : storage.setItem(key, choice)));
    setChosen({ ...chosen, [place]: choice });
  };
  return [{ key: read("key"), value: read("value"), headers: read("headers") }, choose];
}

/**
 * Returns the decoder settings for the keys, the values and the headers of a list of records. Each has the user's choice. Keys and values
 * also have the decoder that fits most of `records`, which helps the automatic choice.
 */
export function useColumns(records: readonly TopicRecord[]): Columns {
  const decoders = useContext(ChosenDecoders);
  const toColumn = (name: PartName): Column => ({ choice: decoders[name], usual: guessUsualDecoder(listParts(records, name)) });
  return { key: toColumn("key"), value: toColumn("value"), headers: { choice: decoders.headers } };
}

export function listChosenDecoders(decoders: Decoders, choose: ChooseDecoder): SetOption[] {
  return PLACES.flatMap(([place, label]) => {
    const choice = decoders[place];
    return choice === "auto" ? [] : [{ text: `${label} ${nameDecoder(choice)}`, clear: () => choose(place, "auto") }];
  });
}

export function DecoderFields({ decoders, onChoose }: { decoders: Decoders; onChoose: ChooseDecoder }) {
  return (
    <>
      {PLACES.map(([place, label]) => (
        <Select<DecoderChoice>
          key={place}
          label={label}
          value={decoders[place]}
          onChange={(choice) => onChoose(place, choice)}
          options={["auto", ...PLAIN_DECODERS.map((name) => [name, nameDecoder(name)] as const)]}
        />
      ))}
    </>
  );
}
