/**
 * Renders the output of `weir tenant create --dry-run`: the existing topics and other resources that the new tenant would take over, and
 * any conflicts.
 */
import type { AdoptionFinding, AdoptionPlan } from "../../../protocol/tenants/adoption.ts";
import { renderTable } from "../../output.ts";

/**
 * Formats a warning or a conflict. Control characters are replaced, because the text has names that clients have chosen, and those must not
 * control the terminal.
 */
export const renderFinding = ({ code, message, remedy }: AdoptionFinding): string =>
  `${message} ${remedy} (${code})`.replace(/\p{Cc}/gu, "?");

export function renderAdoption({ adopted, conflicts, warnings }: AdoptionPlan): string {
  const rows = adopted.map(({ kind, name }) => [kind, name]);
  const lines = [
    ...warnings.map((each) => `warning: ${renderFinding(each)}`),
    ...conflicts.map((each) => `conflict: ${renderFinding(each)}`),
    `dry run: nothing was changed. Names to adopt: ${adopted.length}. Conflicts: ${conflicts.length}.`,
  ];
  return `${rows.length === 0 ? "" : renderTable(["adopts", "name"], rows)}${lines.join("\n")}\n`;
}
