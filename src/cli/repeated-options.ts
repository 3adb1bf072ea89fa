/** Warns when an option that takes one value is repeated. The last value wins, and scripts rely on that, so it is no error. */
import type { Command } from "commander";
import { warn } from "./terminal.ts";

export function warnOfRepeatedOptions(command: Command): void {
  for (const option of command.options) {
    if (!option.required || Array.isArray(option.defaultValue)) continue;
    const values = new Set<string>();
    command.on(`option:${option.name()}`, (value: string) => {
      if (values.size === 1 && !values.has(value)) warn(`${option.long} takes one value, and only the last one counts`);
      values.add(value);
    });
  }
  for (const each of command.commands) warnOfRepeatedOptions(each);
}
