/** Texts for the forms of topic settings that show how a duration or a size will be interpreted, while the user types it. */
import { findSettingDoubt, findUnit, parseAmount, showAmount } from "../../../base/units.ts";
import { formatInteger, toSentence } from "../kit/format.ts";

/** Formats a valid value of a retention or cleanup setting for people, such as "3 days", "no limit" or "compact". */
export function showValue(name: string, text: string | null): string {
  const unit = findUnit(name);
  if (unit === undefined || text === null) return text || "nothing";
  if (text.trim().startsWith("-")) return "no limit";
  const amount = parseAmount(text, unit);
  return "value" in amount ? showAmount(amount.value, unit) : text;
}

/** Returns the hint that says how a typed duration or size is read. It is undefined if the setting has no unit. */
export function explainValue(name: string, text: string): string | undefined {
  const unit = findUnit(name);
  if (unit === undefined) return undefined;
  if (text.trim() === "-1") return name.includes("retention.") ? "No limit." : undefined;
  const doubt = findSettingDoubt(name, text);
  const amount = doubt === undefined ? parseAmount(text, unit) : { problem: doubt };
  if ("problem" in amount) return toSentence(amount.problem);
  const [shown, exact] = [showAmount(amount.value, unit), `${formatInteger(amount.value)} ${unit}`];
  if (!/^\d+$/.test(text.trim())) return `That is ${exact}.`;
  return `A number alone counts ${unit === "ms" ? "milliseconds" : unit}${shown.endsWith(` ${unit}`) ? "" : `, so that is ${shown}`}. You can add a unit, as in "${unit === "bytes" ? "50 GB" : "3 days"}".`;
}
