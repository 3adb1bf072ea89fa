/** Kafka's protocol has no units, so "3 days" becomes a number before a setting is sent. */

import { Trouble } from "../../base/trouble.ts";
import { parseSettingValue } from "../../base/units.ts";
import { refuseValue } from "../plain-errors.ts";

/** A value that is rejected before a broker sees it. */
export class InvalidSetting extends Trouble {
  readonly setting: string;

  constructor({ text, setting }: { readonly text: string; readonly setting: string }) {
    super({ code: "invalid-config", message: text, retryable: false });
    this.setting = setting;
  }
}

/** Throws InvalidSetting. */
export function toKafkaValue(name: string, text: string): string {
  const parsed = parseSettingValue(name, text);
  if ("text" in parsed) return parsed.text;
  throw new InvalidSetting(refuseValue(name, text, parsed.problem));
}

/** A warning for a retention such as 30, whose writer has probably meant days or hours. `text` is as it was typed. */
export function findUnitDoubt(name: string, text: string): string | undefined {
  const number = text.trim();
  if (!/(?:^|\.)retention\.ms$/.test(name) || !/^[1-9]\d{0,2}$/.test(number)) return undefined;
  return `${name}=${number} is in milliseconds; for days write ${number}d, or ${number}ms to hide this warning`;
}
