/** Kafka's protocol has no units, so "3 days" becomes a number before a setting is sent. */

import { nonRetryable } from "../../base/trouble.ts";
import { parseSettingValue } from "../../base/units.ts";
import { refuseValue } from "../plain-errors.ts";

/** Throws Trouble "invalid-config". */
export function toKafkaValue(name: string, text: string): string {
  const parsed = parseSettingValue(name, text);
  if ("text" in parsed) return parsed.text;
  const message = refuseValue(name, text, parsed.problem);
  throw nonRetryable("invalid-config", message);
}

/** A warning for a retention such as 30, whose writer has probably meant days or hours. `text` is as it was typed. */
export function findUnitDoubt(name: string, text: string): string | undefined {
  const number = text.trim();
  if (!/(?:^|\.)retention\.ms$/.test(name) || !/^[1-9]\d{0,2}$/.test(number)) return undefined;
  return `${name}=${number} is in milliseconds; for days write ${number}d, or ${number}ms to hide this warning`;
}
