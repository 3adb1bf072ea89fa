/** Errors in a .proto file, with their positions. */
import { SchemaError } from "../schema.ts";

/** Where a file comes from. Errors name it, and the line and the column if it was sent as text. */
export class Origin {
  /** The offset in the text at which each part of the descriptor is declared. */
  readonly offsets = new Map<object, number>();
  /** The offset of each import statement, by the name of the file. */
  readonly importOffsets = new Map<string, number>();
  readonly #subject: string;
  readonly #text: string | undefined;

  /** @param subject What an error calls the file, such as "The schema". */
  constructor(subject: string, text?: string) {
    this.#subject = subject;
    this.#text = text;
  }

  /**
   * Creates an error with the line and the column of `offset`. If the file has no text, the error gives `name`, the full name of the
   * declaration.
   */
  error(problem: string, offset?: number, name = ""): SchemaError {
    let place = name === "" ? "" : ` at ${clip(name)}`;
    if (this.#text !== undefined && offset !== undefined) {
      const lines = this.#text.slice(0, offset).split("\n");
      place = ` at line ${lines.length}, column ${lines.at(-1)!.length + 1}`;
    }
    return new SchemaError(`${this.#subject} is not valid${place}. ${problem}`);
  }
}

export function clip(text: string, maxLength = 100): string {
  return text.length > maxLength ? `${text.slice(0, maxLength)}...` : text;
}

/** Quotes a piece of the input for an error message. */
export function show(text: string): string {
  return JSON.stringify(clip(text));
}
