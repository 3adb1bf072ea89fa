/** Builds HTML with the template tag `html`. Every inserted value is escaped, unless it was itself built with that tag. */
import { cutText } from "../../base/text/cut-text.ts";
import { escapeControls } from "../../base/trouble.ts";

const MAX_CHARACTERS = 2_000;
/**
 * Matches Unicode's bidirectional control characters. They are replaced in the report, because they can change the order in which a line is
 * displayed.
 */
const DIRECTION_MARKS = /\p{Bidi_Control}/gu;

export class Html {
  readonly text: string;

  /** Wraps text that is already safe HTML. It is inserted into the report without escaping. */
  constructor(text: string) {
    this.text = text;
  }
}

export type Content = Html | string | number | false | readonly Content[];

function toText(content: Content): string {
  if (content === false) return "";
  if (content instanceof Html) return content.text;
  if (Array.isArray(content)) return content.map(toText).join("");
  return Bun.escapeHTML(escapeControls(cutText(String(content), MAX_CHARACTERS).toWellFormed()).replace(DIRECTION_MARKS, "\ufffd"));
}

export function html(parts: TemplateStringsArray, ...contents: readonly Content[]): Html {
  return new Html(parts.reduce((text, part, at) => text + toText(contents[at - 1]!) + part));
}

/** On a narrow screen, each row of a table of the kind "cards" becomes a list of its cells. A table without rows is not rendered. */
export function renderTable(kind: "cards" | "figures", header: readonly string[], rows: readonly (readonly Content[])[]): Content {
  const renderRow = (row: readonly Content[]): Html =>
    html`<tr>${row.map((cell, at) => html`<td data-name="${header[at]!}"><div>${cell}</div></td>`)}</tr>\n`;
  const names = header.map((name) => html`<th>${name}</th>`);
  return rows.length > 0 && html`<table class="${kind}"><thead><tr>${names}</tr></thead><tbody>\n${rows.map(renderRow)}</tbody></table>\n`;
}

export const renderFields = (fields: readonly (readonly [string, Content])[]): Html =>
  html`<dl>${fields.map(([name, value]) => html`<dt>${name}</dt><dd>${value}</dd>\n`)}</dl>\n`;

export const renderNotes = (notes: readonly string[]): Content =>
  notes.length > 0 && html`<ul class="notes">${notes.map((note) => html`<li>${note}</li>\n`)}</ul>\n`;
