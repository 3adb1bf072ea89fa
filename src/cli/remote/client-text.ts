/**
 * Escapes texts that clients have chosen, so that they cannot control the terminal, reorder a line, start a new line or flood the screen.
 */

import { listSome } from "../../base/text/list-some.ts";
import { escapeControls } from "../../base/trouble.ts";
import type { NamedApplication } from "../../client/admin/findings/finding.ts";

/** Matches directional marks, line separators and zero-width spaces. They could reorder a line, or make two names look the same. */
const INVISIBLE = /[\u061c\u200b\u200e\u200f\u2028-\u202e\u2060\u2066-\u2069\ufeff]/g;
export const CELL_CHARACTERS = 48;
export const NAME_CHARACTERS = 256;
export const SENTENCE_CHARACTERS = 1000;
const NAMED_APPLICATIONS = 5;

/** Replaces invisible characters by `\u` escapes. If the text is JSON, it still parses to the same value. */
export function escapeInvisible(text: string): string {
  return text.replace(INVISIBLE, (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

export function showText(text: string, most: number): string {
  const characters = [...escapeInvisible(escapeControls(text.toWellFormed()))];
  return characters.length > most ? `${characters.slice(0, most - 3).join("")}...` : characters.join("");
}

export const showUser = (principal: string | null, most: number): string =>
  principal === null ? "(not authenticated)" : showText(principal.replace(/^User:/, ""), most);
export const showClientId = (clientId: string | null, most: number): string =>
  clientId === null ? "(none)" : clientId === "" ? "(empty)" : showText(clientId, most);
export const showFirst = ([first = "", ...others]: readonly string[]): string =>
  showText(first, CELL_CHARACTERS) + (others.length > 0 ? ` +${others.length}` : "");

type ApplicationName = Omit<NamedApplication, "id"> & { readonly addresses?: readonly string[] };

/** Describes a client application, as in "checkout (user alice)" or "a client at 10.0.0.7 (not authenticated)". */
export function nameApplication({ principal, clientId, addresses }: ApplicationName): string {
  const unnamed = addresses === undefined ? "a client without an id" : `a client at ${showFirst(addresses)}`;
  const name = clientId === null ? unnamed : showClientId(clientId, NAME_CHARACTERS);
  return `${name} ${principal === null ? showUser(null, 0) : `(user ${showUser(principal, NAME_CHARACTERS)})`}`;
}

/** Formats a list of client applications for a message. It names the first few, and says how many more there are. */
export function nameApplications(applications: readonly ApplicationName[]): string {
  return listSome(applications, NAMED_APPLICATIONS, { show: nameApplication, and: ", and" });
}

/** Returns a line such as "Application: checkout (user alice)", or no line if there is no application. */
export function listApplicationLines(applications: readonly ApplicationName[]): string[] {
  return applications.length === 0
    ? []
    : [`${applications.length === 1 ? "Application" : "Applications"}: ${nameApplications(applications)}`];
}
