/** Parses a setting that has a path, and options after a question mark. */
interface Place {
  readonly path: string;
  readonly options: ReadonlyMap<string, string>;
}

export function splitOptions(text: string): Place {
  const mark = text.indexOf("?");
  if (mark < 0) return { path: text, options: new Map() };
  return { path: text.slice(0, mark), options: new Map(new URLSearchParams(text.slice(mark + 1))) };
}

/** Removes the option `name` from a text of the form `PATH?a=1&b=2`. The rest keeps its spelling. */
export function removeOption(text: string, name: string): string {
  const { path, options } = splitOptions(text);
  if (!options.has(name)) return text;
  const others = text
    .slice(path.length + 1)
    .split("&")
    .filter((option) => !new URLSearchParams(option).has(name));
  return others.length === 0 ? path : `${path}?${others.join("&")}`;
}

/** Appends an option to a setting's value of the form `PATH` or `PATH?a=1`. `option` has the form `NAME=VALUE`. */
export function addOption(text: string, option: string): string {
  return `${text}${text.includes("?") ? "&" : "?"}${option}`;
}

/** The first option that is not among `known`. */
export function findUnknownOption(place: Place, known: readonly string[]): string | undefined {
  return [...place.options.keys()].find((name) => !known.includes(name));
}
