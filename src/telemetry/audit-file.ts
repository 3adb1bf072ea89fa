/**
 * Appends lines to the file that the setting `audit.log` names. The file is opened again for each line, so logrotate may rename or remove
 * it at any time. Brokers on one machine may share the file. A line that cannot be written goes to the ordinary log instead.
 */
import { appendFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { explainSandbox } from "../base/system/unit-sandbox.ts";
import { codeOf, mayBeLate, messageOf, mistake } from "../base/trouble.ts";

/** The permissions of the audit log file. Only the file's owner and its Unix group can read it. */
const MODE = 0o640;

export interface AuditFileOptions {
  readonly path: string;
  /** Writes a line to the ordinary log. */
  readonly writeElsewhere: (line: string) => void;
  /** Called when writing begins to fail. */
  readonly onFailure: (reason: string) => void;
}

/** Throws Trouble "config-bad-value" when the file cannot be written. */
export function openAuditFile({ path, writeElsewhere, onFailure }: AuditFileOptions): (line: string) => void {
  const append = (text: string): void => appendFileSync(path, text, { mode: MODE });
  try {
    append("");
  } catch (error) {
    const remedy =
      explainSandbox(codeOf(error), dirname(resolve(path))) ??
      "name a file in a folder that the broker may write to, or leave audit.log empty for the ordinary log";
    throw mayBeLate(mistake("config-bad-value", `audit.log=${path} cannot be written: ${messageOf(error)}`, remedy));
  }
  let hasFailed = false;
  return (line) => {
    try {
      append(line);
      hasFailed = false;
    } catch (error) {
      writeElsewhere(line);
      if (!hasFailed) onFailure(messageOf(error));
      hasFailed = true;
    }
  };
}
