/** Parses the settings of a topic, a broker or a group that a command gets as KEY=VALUE. */
import { hideSecrets } from "../base/hide-secrets.ts";
import { invalidValue, usage } from "../base/trouble.ts";
import { refuseAmbiguous } from "../client/admin/setting-values.ts";

/** Returns the keys and values as they were typed. Throws if a value is ambiguous, or if a key has two different values. */
export function parseSettings(option: string, texts: readonly string[]): [string, string][] {
  const settings = new Map<string, string>();
  for (const text of texts) {
    const equals = text.indexOf("=");
    if (equals <= 0) throw invalidValue(option, hideSecrets(text), "write KEY=VALUE");
    const [key, value] = [text.slice(0, equals).trim(), text.slice(equals + 1)];
    if ((settings.get(key) ?? value) !== value)
      throw usage(`${hideSecrets(key)} has several values`, "give it once, and separate the items of a list with commas");
    settings.set(key, value);
  }
  refuseAmbiguous([...settings]);
  return [...settings];
}
