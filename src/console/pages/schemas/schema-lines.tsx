/** A schema, or the difference of two, as numbered lines. */
import { useMemo, useState } from "preact/hooks";
import type { SchemaDiff } from "../../api/schemas/subject-schemas.ts";
import { Button, formatCount, toVisibleText } from "../kit/kit.ts";

type Line = SchemaDiff["lines"][number];
/**
 * One displayed line of a schema or a diff. `older` and `newer` are its line numbers in the two versions. If `hidden` is set, the row
 * stands for that many unchanged lines, which are collapsed.
 */
type Row = Line & { readonly index: number; readonly older: number; readonly newer: number; readonly hidden?: number };

const ROWS_AT_ONCE = 2000;
const CONTEXT_LINES = 4;
const MAX_COLOURED_LENGTH = 1000;
const SIGNS = { same: "", removed: "−", added: "+" } as const;
const KEYWORDS = "syntax|edition|package|import|option|message|enum|oneof|service|rpc|repeated|optional|required|reserved|extend";
/** Matches the tokens to highlight. Its capture groups are in the order of KINDS. */
const TOKEN = new RegExp(
  String.raw`(//.*)|("(?:[^"\\]|\\.)*"(?=:)|(?<=^\s*)(?:${KEYWORDS})\b)|("(?:[^"\\]|\\.)*")|(-?\b\d[\d.eE+-]*|\b(?:true|false|null)\b)`,
);
const KINDS = [undefined, "muted", "schemas-name", "schemas-string", "schemas-literal"] as const;

function colour(line: string) {
  const text = toVisibleText(line.replaceAll("\t", "  "));
  if (text.length > MAX_COLOURED_LENGTH) return text;
  return text.split(TOKEN).map((part, index) => {
    const kind = KINDS[index % KINDS.length];
    return part && kind ? <span class={kind}>{part}</span> : part;
  });
}

function toRows(lines: readonly Line[], unfolded: ReadonlySet<number>): Row[] {
  let [older, newer] = [0, 0];
  const all = lines.map((line, index): Row => {
    if (line.kind !== "added") older++;
    if (line.kind !== "removed") newer++;
    return { ...line, index, older, newer };
  });
  if (lines.every(({ kind }) => kind === "same")) return all;
  const rows: Row[] = [];
  for (let start = 0, end = 0; start < all.length; start = end) {
    const isSame = all[start]!.kind === "same";
    while (end < all.length && (all[end]!.kind === "same") === isSame) end++;
    const [from, to] = [start === 0 ? 0 : start + CONTEXT_LINES, end === all.length ? end : end - CONTEXT_LINES];
    const isFolded = isSame && to - from > CONTEXT_LINES && !unfolded.has(from);
    for (let at = start; at < end; at++) {
      if (!isFolded || at < from || at >= to) rows.push(all[at]!);
      else if (at === from) rows.push({ ...all[at]!, hidden: to - from });
    }
  }
  return rows;
}

export function SchemaLines({ label, lines, isDiff }: { label: string; lines: readonly Line[]; isDiff?: boolean }) {
  const [unfolded, setUnfolded] = useState<ReadonlySet<number>>(new Set());
  const [shown, setShown] = useState(ROWS_AT_ONCE);
  const rows = useMemo(() => toRows(lines, unfolded), [lines, unfolded]);
  const showRow = ({ kind, text, index, older, newer, hidden }: Row) =>
    hidden === undefined ? (
      <div key={index} class={`schemas-line schemas-${kind}`}>
        {isDiff && <span class="schemas-number" data-text={kind === "added" ? "" : older} />}
        <span class="schemas-number" data-text={kind === "removed" ? "" : newer} />
        {isDiff && <span class="schemas-sign">{SIGNS[kind]}</span>}
        <code>{kind === "same" ? colour(text) : toVisibleText(text)}</code>
      </div>
    ) : (
      <button key={index} type="button" class="schemas-fold" onClick={() => setUnfolded(new Set([...unfolded, index]))}>
        Show {formatCount(hidden, "equal line")}
      </button>
    );
  return (
    <>
      <section class="schemas-lines" aria-label={label}>
        {rows.slice(0, shown).map(showRow)}
      </section>
      {rows.length > shown && (
        <div class="row schemas-more">
          <Button onClick={() => setShown(shown + ROWS_AT_ONCE)}>Show more of the {formatCount(rows.length, "line")}</Button>
        </div>
      )}
    </>
  );
}
