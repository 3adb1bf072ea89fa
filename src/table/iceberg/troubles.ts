/** The errors about damaged or externally changed Iceberg tables. They quote other programs, so they are escaped and truncated. */
import { escapeControls, nonRetryable, Trouble } from "../../base/trouble.ts";

const MAX_MESSAGE_LENGTH = 600;
const REBUILD = "run `weir table drop TOPIC` to rebuild the table from the topic (drop an outside table in its catalog)";

const toLine = (text: string): string => escapeControls(text.slice(0, MAX_MESSAGE_LENGTH));

/**
 * Creates the error for an Iceberg metadata file, manifest list or manifest that cannot be parsed. `what` is its URI, or a description such
 * as "the table's metadata".
 */
export function damaged(what: string, problem: string): Trouble {
  const message = toLine(`${what} cannot be read: ${problem}`);
  return nonRetryable("table-metadata-damaged", message, `restore the file, or ${REBUILD}`);
}

/**
 * Creates the error for a table that another program has changed so that Weir cannot write it. `undo` says how to revert that, if possible.
 */
export function changedOutside(problem: string, undo?: string): Trouble {
  const remedy = undo === undefined ? REBUILD : `${undo}, or ${REBUILD}`;
  return nonRetryable("table-changed-outside", toLine(problem), toLine(remedy));
}

/** Creates the error for an invalid change of a table. Nothing was committed. The caller loads the table again, and repeats its jobs. */
export function refusedChange(problem: string): Trouble {
  return new Trouble({ code: "table-change-refused", message: toLine(problem), retryable: true });
}

export function hasEqualityDeletes(): Trouble {
  return changedOutside("another engine has added equality deletes to the table", "let that engine rewrite the files so that none remain");
}
