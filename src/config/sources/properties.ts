/** Parses Java's .properties syntax (java.util.Properties#load). A key that occurs twice is returned twice. */
import { mistake } from "../../base/trouble.ts";

export interface PropertyLine {
  readonly key: string;
  readonly value: string;
  /** The number of the line in the file on which the property begins, counted from 1. */
  readonly line: number;
}

/**
 * Parses the text of a properties file. The only possible error is a malformed \uXXXX escape, which throws the Trouble "config-bad-syntax".
 */
export function parseProperties(text: string, sourceName: string): readonly PropertyLine[] {
  const properties = tryParse(text);
  if (properties !== undefined) return properties;
  // The library's error has no line number, and quotes a value that may be a secret.
  const line = 1 + text.split(/\r\n?|\n/).findIndex((_, at, lines) => tryParse(lines.slice(0, at + 1).join("\n")) === undefined);
  const remedy = "write four hexadecimal digits after \\u, or double the backslash";
  throw mistake("config-bad-syntax", `${sourceName} line ${line}: malformed \\uXXXX escape`, remedy);
}

function tryParse(text: string): readonly PropertyLine[] | undefined {
  const { Properties }: typeof import("properties-file/parser") = require("properties-file/parser");
  try {
    return new Properties(text).getProperties().map(({ key, value, startingLineNumber }) => ({ key, value, line: startingLineNumber }));
  } catch {
    return undefined;
  }
}
