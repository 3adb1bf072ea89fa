/** Builds the filter of a record search over HTTP. For a search by key, it also selects the partitions that can have the key. */
import type { ConsumedRecord } from "../../../client/consumer.ts";
import { placeKey } from "../../../client/records/key-partitions.ts";
import { compileFilter } from "../../../client/records/record-filter.ts";
import { ApiProblem } from "../problems.ts";
import { type Reading, readPage, readRecords, type SearchFilter } from "./read-records.ts";
import { type KeySearch, ReadQuery, type RecordPage } from "./record-schemas.ts";

const SAMPLE = { limit: 300, scanBytes: 1024 * 1024, scanMs: 500 };

export function makeFilter(query: ReadQuery): SearchFilter | undefined {
  const { filter: text = "", filterType: type, filterName: name, filterIn: place, filterDecoder: decoder } = query;
  const hasName = type === "field" || type === "header";
  const refuse = (message: string) => new ApiProblem(400, "invalid-filter", message);
  if (name !== undefined && !hasName) throw refuse("filterName needs filterType=field or filterType=header");
  if (decoder !== "auto" && type !== "key" && type !== "header") throw refuse("filterDecoder needs filterType=key or filterType=header");
  if ((type === "key" && place !== "all" && place !== "key") || (type === "header" && place !== "all" && place !== "headers"))
    throw refuse(`filterIn=${place} cannot be combined with filterType=${type}`);
  if (type === "key" && query.filter === undefined) throw refuse("filterType=key needs the key as filter");
  if (text === "" && !hasName && type !== "key") return undefined;
  const search = { type, text, name, place, decoder };
  const filter = compileFilter(search);
  if ("problem" in filter) throw refuse(filter.problem);
  return { ...filter, search };
}

/**
 * Reads one page of a search. A search by key reads only the partitions that can have the key. The returned cursor lists those, so later
 * pages stay within them.
 */
export async function searchPage(reading: Reading, query: ReadQuery): Promise<RecordPage> {
  const mayChoose = query.cursor === undefined && query.partitions === undefined && query.allPartitions === "false";
  const keySearch = mayChoose ? await locateKey(reading, query) : undefined;
  const page = await readPage(reading, { ...query, partitions: keySearch?.partitions?.join() ?? query.partitions });
  return { ...page, keySearch };
}

/** Reads a sample of the topic: up to 300 of its oldest and up to 300 of its newest records. */
async function readSample(reading: Reading, isolation: ReadQuery["isolation"]): Promise<readonly ConsumedRecord[]> {
  const read = async (order: ReadQuery["order"]) =>
    (await readRecords({ ...reading, filter: undefined }, ReadQuery.parse({ ...SAMPLE, isolation, order }))).records;
  return [...(await read("oldest")), ...(await read("newest"))];
}

async function locateKey(reading: Reading, { isolation, decode }: ReadQuery): Promise<KeySearch | undefined> {
  const { kafka, filter, decoding } = reading;
  if (filter?.keyForms === undefined) return undefined;
  const { length } = (await kafka.retrying(() => kafka.topics([reading.topic])))[0]!.partitions;
  if (length === 1) return undefined;
  const records = await readSample(reading, isolation);
  if (decode === "true" && filter.parts.length > 0) {
    // All partitions are searched if the keys have schemas. Their bytes begin with the schema id, so the same key can be in another
    // partition for each schema version.
    const decoded = await decoding.decode(records.map((record) => ({ ...record, value: null })));
    if (decoded.some(({ key }) => key.kind === "decoded" || (key.kind === "problem" && key.outage))) return { whyAll: "schema" };
  }
  const sample = records.flatMap(({ key, partition }) => (key === null ? [] : [{ key, partition }]));
  return placeKey(filter.keyForms, sample, length);
}
