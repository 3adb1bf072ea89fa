/** Kafka's protocol has no units, so "3 days" becomes a number before a setting is sent. */

import { Trouble } from "../../base/trouble.ts";
import { parseSettingValue } from "../../base/units.ts";
import { refuseValue } from "../plain-errors.ts";

/** Throws Trouble "invalid-config". */
export function toKafkaValue(name: string, text: string): string {
  const parsed = parseSettingValue(name, text);
  if ("text" in parsed) return parsed.text;
  const message = refuseValue(name, text, parsed.problem);
  throw new Trouble({ code: "invalid-config", message, retryable: false });
}
