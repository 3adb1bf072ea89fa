/**
 * Helpers for CLI commands that delete things. One prints which deletions succeeded and which failed. The other checks that the user has
 * accepted any loss of Iceberg table rows.
 */
import type { Trouble } from "../../base/trouble.ts";
import { lossNotAccepted, renderJson, renderLines } from "../output.ts";
import { renderTrouble, writeLine } from "../terminal.ts";
import { adviseMember, type BrokerSession } from "./broker-session.ts";

/** Prints what was deleted, and a line on stderr for each failure. Returns the exit code. */
export async function reportDeletions(
  { client, output, print }: BrokerSession,
  noun: string,
  deleted: readonly string[],
  failures: ReadonlyMap<string, Trouble>,
  verb = "deleted",
  moreFields: object = {},
): Promise<number> {
  const failed = [...failures].map(([name, { code, message }]) => ({ name, code, message }));
  if (output === "table") await print(renderLines(deleted.map((name) => `${verb} ${noun} ${name}`)));
  else await print(renderJson({ deleted, ...moreFields, ...(failed.length > 0 && { failed }) }));
  for (const trouble of failures.values()) writeLine(2, renderTrouble(await adviseMember(client, trouble)));
  return failures.size === 0 ? 0 : 1;
}

/**
 * Prints a warning for each Iceberg table that would lose rows (`client/admin/table-loss.ts`). If there is any, it throws unless the user
 * has accepted the loss.
 */
export function checkRowLosses({ warn }: BrokerSession, losses: readonly (string | undefined)[], isAccepted = false): void {
  const found = losses.filter((loss) => loss !== undefined);
  for (const loss of found) warn(loss);
  if (found.length > 0 && !isAccepted) throw lossNotAccepted("those rows are not needed");
}
