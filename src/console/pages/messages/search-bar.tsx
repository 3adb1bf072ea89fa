/**
 * The search controls of the Messages page. This file also converts the search parameters in the page's URL to the query for the HTTP API.
 */
import { Checkbox, type Query, SearchField, Select, type SetOption } from "../kit/kit.ts";

/** The search parameters in the page's URL, with their defaults. Older links use `regex` instead of `by=regex`. */
export const SEARCH_DEFAULTS = { by: "text", name: "", filter: "", in: "all", regex: "", everywhere: "", uncommitted: "" };
export type Search = typeof SEARCH_DEFAULTS;

const KINDS = [
  ["text", "Text"],
  ["key", "Exact key"],
  ["field", "Field"],
  ["header", "Header"],
  ["regex", "Pattern"],
] as const;
const PLACES = [
  ["all", "Anywhere"],
  ["key", "In the key"],
  ["value", "In the value"],
  ["headers", "In the headers"],
] as const;
const HINTS: Readonly<Record<string, string>> = {
  text: "Search, in any case",
  key: "Text, number, UUID or hex",
  field: "Exact value, or empty for any",
  header: "Exact value, or empty for any",
  regex: "Regular expression (RE2)",
};

const getKind = ({ by, regex }: Search): string => (regex ? "regex" : by);
const hasName = (kind: string): boolean => kind === "field" || kind === "header";
const hasPlace = (kind: string): boolean => kind === "text" || kind === "regex";

/** Converts the page's search parameters to the API's query. The result has `filterType` only if there is something to search for. */
export function toSearchQuery(search: Search): Query {
  const { name, filter, everywhere, uncommitted } = search;
  const kind = getKind(search);
  const isolation = uncommitted ? "read_uncommitted" : undefined;
  if (hasName(kind)) return name.trim() ? { isolation, filterType: kind, filterName: name.trim(), filter } : { isolation };
  if (filter === "") return { isolation };
  return { isolation, filterType: kind, filter, ...(hasPlace(kind) ? { filterIn: search.in } : { allPartitions: everywhere && true }) };
}

interface SearchProps {
  search: Search;
  change: (changes: Partial<Search>) => void;
}

export function SearchBar({ search, change }: SearchProps) {
  const kind = getKind(search);
  return (
    <>
      {hasName(kind) && (
        <div class="messages-search-name">
          <SearchField
            label={kind === "field" ? "Path of the field" : "Name of the header"}
            placeholder={kind === "field" ? "Path, such as customer.city" : undefined}
            value={search.name}
            onChange={(name) => change({ name })}
          />
          <span class="muted">is</span>
        </div>
      )}
      <SearchField
        label="Filter records"
        placeholder={HINTS[kind]}
        value={search.filter}
        onChange={(filter) => change({ filter, everywhere: "" })}
      />
    </>
  );
}

/** The search options in the "Filters" menu: the kind of search, where to search, and whether to include uncommitted records. */
export function SearchOptions({ search, change }: SearchProps) {
  const kind = getKind(search);
  return (
    <>
      <Select<string> label="Search by" value={kind} onChange={(by) => change({ by, regex: "" })} options={KINDS} />
      {hasPlace(kind) && (
        <Select<string> label="Where to search" value={search.in} onChange={(place) => change({ in: place })} options={PLACES} />
      )}
      <hr />
      <Checkbox
        label="Include uncommitted"
        hint="Open and aborted transactions"
        value={search.uncommitted !== ""}
        onChange={(isOn) => change({ uncommitted: isOn ? "1" : "" })}
      />
    </>
  );
}

/** Lists the fields of `SearchOptions` that differ from their defaults. */
export function listSearchOptions(search: Search, change: SearchProps["change"]): SetOption[] {
  const kind = getKind(search);
  // Returns the label of a search option. It falls back to the raw value, because a URL can have a value that the menu does not offer.
  const toWords = (options: typeof KINDS | typeof PLACES, value: string) =>
    options.find(([known]) => known === value)?.[1].toLowerCase() ?? value;
  const options: SetOption[] = [];
  if (kind !== "text") options.push({ text: `Search by ${toWords(KINDS, kind)}`, clear: () => change({ by: "text", regex: "" }) });
  if (hasPlace(kind) && search.in !== "all")
    options.push({ text: `Search ${toWords(PLACES, search.in)}`, clear: () => change({ in: "all" }) });
  if (search.uncommitted !== "") options.push({ text: "Including uncommitted", clear: () => change({ uncommitted: "" }) });
  return options;
}
