/** Rejects an option that takes one value and is given two different ones. The library commander would silently use the last. */
import type { Command } from "commander";
import { usage } from "../base/trouble.ts";

export function refuseRepeatedOptions(command: Command): void {
  for (const option of command.options) {
    if (!option.required || option.variadic || Array.isArray(option.defaultValue)) continue;
    let first: string | undefined;
    command.on(`option:${option.name()}`, (value: string) => {
      first ??= value;
      if (value !== first) throw usage(`${option.long} takes one value, but has several`, "give it once, or run the command once for each");
    });
  }
  for (const each of command.commands) refuseRepeatedOptions(each);
}
