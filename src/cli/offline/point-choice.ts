/**
 * Parses the option `--at`, which selects a backup point for `weir backup verify` and `weir restore --from`. An ambiguous time is rejected,
 * or causes a warning that says how it was understood.
 */
import type { Backup } from "../../backup/backup.ts";
import { invalidValue } from "../../base/trouble.ts";
import { explainTime, parseTime } from "../remote/records/positions.ts";

/** A backup point, chosen by its number or by a time. `timeMs` is undefined for the newest point. */
export type PointChoice = { readonly number: number } | { readonly timeMs: number | undefined; readonly warning?: string | undefined };

const FORMS = "use a time of `weir backup list`, a point's number, a time of day such as 03:00, or a time ago such as -2h";

/** Parses the value of `--at`. Throws the Trouble "usage" if it is invalid. */
export function parseAt(text: string | undefined, nowMs: number): PointChoice {
  if (text === undefined || text === "latest") return { timeMs: undefined };
  // Up to seven digits are the number of a backup point. A longer number is a date or a timestamp, such as 20270105.
  if (/^\d{1,7}$/.test(text)) return { number: Number(text) };
  if (/^-\d+$/.test(text)) throw invalidValue("--at", text, FORMS);
  // A time that is given in whole seconds means the end of that second. For example, 14:00:05 still selects a backup point of 14:00:05.300.
  const restMs = /(?:^|[T ])\d\d?:\d\d:\d\d(?!\.)/i.test(text) ? 999 : 0;
  const timeMs = Number(parseTime("--at", text, nowMs, { remedy: FORMS }));
  return { timeMs: timeMs + restMs, warning: explainTime(text, new Date(timeMs).toISOString()) };
}

/**
 * Converts the user's choice of a backup point to the time to pass to `Backup.find`, or to undefined for the newest point. Rejects with a
 * Trouble if a chosen point number does not exist, or if that point's time selects another point.
 */
export async function readChosenTime(choice: PointChoice, backup: Pick<Backup, "find" | "tryRead">): Promise<number | undefined> {
  if (!("number" in choice)) return choice.timeMs;
  const point = await backup.tryRead(choice.number);
  if (point === undefined)
    throw invalidValue("--at", String(choice.number), "the backup has no such point; `weir backup list` shows its points");
  const found = await backup.find(point.timeMs);
  if (found.number === point.number) return point.timeMs;
  throw invalidValue("--at", String(choice.number), `the time of this point selects point ${found.number}; choose another point`);
}
