/** Converts setting values with units to the plain numbers that Kafka's protocol needs. For example, "3 days" becomes 259200000. */

import { Trouble } from "../../base/trouble.ts";
import { parseSettingValue } from "../../base/units.ts";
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
 * Returns a warning for a `retention.ms` below 1,000 without a unit, such as 30. The user has probably meant days or hours. `text` is the
 * value as it was typed.
 */
export function findUnitDoubt(name: string, text: string): string | undefined {
  const number = text.trim();
  if (!/(?:^|\.)retention\.ms$/.test(name) || !/^[1-9]\d{0,2}$/.test(number)) return undefined;
  return `${name}=${number} is in milliseconds; for days write ${number}d, or ${number}ms to hide this warning`;
}
