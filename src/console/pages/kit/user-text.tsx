/**
 * Shows untrusted text, such as names that users chose. Such text cannot reverse the direction of the text around it, hide a character or
 * widen the page.
 */

/**
 * The invisible characters that are replaced by visible signs: controls, line separators, directional marks and zero-width spaces. Joiners
 * stay, because some writing systems and emoji need them.
 */
const HIDDEN = /([\p{Cc}\u061c\u200b\u200e\u200f\u2028-\u202e\u2060\u2066-\u2069\ufeff])/u;
/**
 * The maximum number of pieces that one text is split into for rendering. Each invisible character is shown as a highlighted sign in its
 * own HTML element. Beyond this limit the signs are plain text, so that binary data does not become thousands of elements.
 */
const MAX_MARKED_PARTS = 400;

function toSign(character: string): string {
  const code = character.charCodeAt(0);
  return code < 0x20 ? String.fromCharCode(0x2400 + code) : `‹U+${code.toString(16).toUpperCase().padStart(4, "0")}›`;
}

/**
 * Replaces invisible characters by visible signs, and returns plain text. It is for places that take no HTML elements, such as titles and
 * labels.
 */
export function toVisibleText(text: string): string {
  return text.replace(new RegExp(HIDDEN, "gu"), toSign);
}

interface UserTextProps {
  text: string;
  /** If true, the text stays on one line, and is cut off with an ellipsis. Otherwise it may wrap at any character. */
  truncate?: boolean;
  /** If true, line feeds and tabs are rendered as such. Otherwise they are replaced by visible signs. */
  multiline?: boolean;
  mono?: boolean;
}

export function UserText({ text, truncate, multiline, mono }: UserTextProps) {
  if (text === "") return <span class="muted">(empty)</span>;
  const parts = text.split(HIDDEN).map((part, index) => {
    if (index % 2 === 0 || (multiline && (part === "\n" || part === "\t"))) return part;
    return index < MAX_MARKED_PARTS ? <span class="control-sign">{toSign(part)}</span> : toSign(part);
  });
  return (
    <bdi
      class={`user-text${truncate ? " truncate" : ""}${mono ? " mono" : ""}`}
      title={truncate ? toVisibleText(text.slice(0, 1000)) : undefined}
    >
      {parts.length > MAX_MARKED_PARTS ? [...parts.slice(0, MAX_MARKED_PARTS), parts.slice(MAX_MARKED_PARTS).join("")] : parts}
    </bdi>
  );
}

/** Shows a broker's message, with its parts in backticks rendered as code. */
export function QuotingText({ text }: { text: string }) {
  return <>{text.split(/`([^`]+)`/).map((part, index) => part && <UserText key={index} text={part} mono={index % 2 === 1} />)}</>;
}

export function NameLink({ href, ...name }: UserTextProps & { href: string }) {
  return (
    <a href={href}>
      <UserText {...name} />
    </a>
  );
}
