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

/** The first option that is not among `known`. */
export function findUnknownOption(place: Place, known: readonly string[]): string | undefined {
  return [...place.options.keys()].find((name) => !known.includes(name));
}
