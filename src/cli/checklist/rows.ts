/**
 * Combines the results of checking each broker into one row of the checklist. A row is `ok` only if every broker was read and has no fault.
 */
import { type Check, ok, unknown } from "../doctor/doctor-rows.ts";
import { type BrokerFacts, type ClusterFacts, type Read, Unread } from "./facts.ts";

/** The result of checking one broker: a string that says what is wrong, undefined if nothing is wrong, or `Unread` if that is unknown. */
export type Fault = Read<string | undefined>;

export interface BrokerRule {
  readonly check: string;
  /** The text that the checklist shows if the check passes. */
  readonly passed: string;
  readonly remedy: string;
  /** The verdict of the checklist's row if a broker has a fault. The default is "failed". */
  readonly verdict?: "warning";
  findFault(broker: BrokerFacts): Fault;
}

export const unread = (check: string, { reason }: Unread): Check => unknown(check, reason, null);

export function judgeEachBroker({ brokers }: Pick<ClusterFacts, "brokers">, rule: BrokerRule): Check {
  const { check, passed, remedy, verdict = "failed" } = rule;
  if (brokers instanceof Unread) return unread(check, brokers);
  const found = brokers.map((broker) => ({ id: broker.report.id, fault: rule.findFault(broker) }));
  const faults = found.flatMap(({ id, fault }) => (typeof fault === "string" ? [{ id, text: fault }] : []));
  const gaps = found.flatMap(({ id, fault }) => (fault instanceof Unread ? [{ id, text: fault.reason }] : []));
  const detail = describeByBroker([...faults, ...gaps]);
  // A row with the verdict "warning" lets the command exit with 0. So if some broker could not be checked (`gaps`), the row becomes
  // "unknown" instead.
  if (faults.length > 0 && (verdict === "failed" || gaps.length === 0)) return { check, verdict, detail, remedy };
  return gaps.length > 0 ? unknown(check, detail, null) : ok(check, passed);
}

/** Formats the entries as "brokers 1, 2: TEXT; broker 3: OTHER TEXT". */
export function describeByBroker(entries: readonly { readonly id: number; readonly text: string }[]): string {
  const groups = [...Map.groupBy(entries, ({ text }) => text)];
  return groups.map(([text, same]) => `broker${same.length === 1 ? "" : "s"} ${same.map(({ id }) => id).join(", ")}: ${text}`).join("; ");
}

/** Checks a piece of information with `judge`. If the information could not be read, it returns the `Unread` with the reason instead. */
export function ifRead<Value>(fact: Read<Value>, judge: (value: Value) => Fault): Fault {
  return fact instanceof Unread ? fact : judge(fact);
}

/** Combines several check results into one. Confirmed faults take precedence over information that could not be read. */
export function findWorst(faults: readonly Fault[]): Fault {
  const texts = faults.filter((fault) => typeof fault === "string");
  return texts.length > 0 ? texts.join(", and ") : faults.find((fault) => fault !== undefined);
}
