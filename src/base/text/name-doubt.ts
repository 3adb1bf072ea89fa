/**
 * Detects names that are valid, but probably mistyped. A group, a user or an ACL can have almost any name, so such a mistake would succeed
 * and match nothing. The commands and the console's pages share this file, so it imports nothing.
 */

export interface NameDoubt {
  readonly kind: "space" | "invisible" | "list";
  /** The warning, to be printed after the name, such as "ends with a space, which is part of the name". */
  readonly text: string;
}

const INVISIBLE = /[\p{Cc}\u00a0\u00ad\u200b\u200e\u200f\u2028-\u202e\u2060\ufeff]/gu;

export function findNameDoubt(name: string): NameDoubt | undefined {
  const [hidden] = name.match(INVISIBLE) ?? [];
  if (hidden !== undefined) {
    const character = hidden === "\r" ? "a carriage return" : `the invisible character U+${toHex(hidden).toUpperCase()}`;
    return { kind: "invisible", text: `contains ${character}, which is part of the name` };
  }
  const own = name.replace(/^User:/, "");
  if (own !== own.trim())
    return { kind: "space", text: `${own === own.trimEnd() ? "begins" : "ends"} with a space, which is part of the name` };
  // A name with "=" is exempt, because a certificate's subject such as "CN=a,O=b" has commas and is one name.
  if (/[,;]/.test(name) && !name.includes("=")) return { kind: "list", text: "is taken as one name, not as a list" };
  return undefined;
}

/** Returns the name in quotes for a message, with each invisible character written as an escape such as \u200b. */
export function spellName(name: string): string {
  return JSON.stringify(name).replace(INVISIBLE, (character) => `\\u${toHex(character)}`);
}

const toHex = (character: string): string => character.charCodeAt(0).toString(16).padStart(4, "0");
