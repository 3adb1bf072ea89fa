/** The properties files that `--config` and `--command-config` name. */
import { readFileSync } from "node:fs";
import { hideSecrets } from "../base/hide-secrets.ts";
import { decodeTextFile } from "../base/text/text-file.ts";
import { codeOf, messageOf, mistake, Trouble } from "../base/trouble.ts";

/** Reads the properties file that `option` names. Throws the Trouble "config-file-unreadable" (exit code 2) if it cannot be read. */
export function readPropertiesFile(option: string, path: string): { readonly path: string; readonly text: string } {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path);
  } catch (cause) {
    throw new Trouble({
      code: "config-file-unreadable",
      message: `cannot read ${option} ${hideSecrets(path)}: ${codeOf(cause) ?? messageOf(cause)}`,
      remedy: "name a properties file that this user may read",
      retryable: false,
      exitCode: 2,
      cause,
    });
  }
  return {
    path,
    text: decodeTextFile(bytes, (problem, remedy) => mistake("config-file-unreadable", `${option} ${path} ${problem}`, remedy)),
  };
}
