/** Converts setting values with units to the plain numbers that Kafka's protocol needs. For example, "3 days" becomes 259200000. */

import { Trouble } from "../../base/trouble.ts";
import { findSettingDoubt, parseSettingValue } from "../../base/units.ts";
import { refuseValue } from "../plain-errors.ts";

/** The error for a setting's value that the client cannot parse, and so rejects before it sends a request. */
export class InvalidSetting extends Trouble {
  readonly setting: string;

  constructor({ text, setting }: { readonly text: string; readonly setting: string }) {
    super({ code: "invalid-config", message: text, retryable: false });
    this.setting = setting;
  }
}

/** Converts a setting's value to Kafka's form, such as "3 days" to milliseconds. Throws InvalidSetting if it cannot be parsed. */
export function toKafkaValue(name: string, text: string): string {
  const parsed = parseSettingValue(name, text);
  if ("text" in parsed) return parsed.text;
  throw new InvalidSetting(refuseValue(name, text, parsed.problem));
}

/**
 * Throws InvalidSetting for a value that has two readings, such as `retention.ms=30`. The command line and the HTTP API call it with the
 * values as they were typed. Values that are copied from another topic are not checked.
 */
export function refuseAmbiguous(settings: readonly (readonly [string, string | null])[]): void {
  for (const [name, text] of settings) {
    const doubt = findSettingDoubt(name, text ?? "");
    if (doubt !== undefined) throw new InvalidSetting(refuseValue(name, text!, doubt));
  }
}
