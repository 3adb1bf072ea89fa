/**
 * Tells the user why a request gets no response, if a broker reports trouble with the object store. A request that changes the cluster
 * waits for the store instead of failing.
 */

import type { Clock } from "../../base/clock.ts";
import type { Condition } from "../../protocol/causes/conditions.ts";
import type { StatsReport } from "../../protocol/stats-report.ts";

type Reports = readonly (readonly [broker: number, report: Pick<StatsReport, "vitals">])[];

/** Asks all brokers for their status reports, and returns those that arrive, each with its node id. It never rejects. */
export type ReadReports = () => Promise<Reports>;

const ASK_EVERY_MS = 1_500;

/**
 * Warns the user, at most once, if a request is slow while a broker reports trouble with the object store. Call the returned function when
 * a request is sent, and dispose its result when the response arrives. In between, the brokers' status is polled every `ASK_EVERY_MS`.
 */
export function watchStoreWaits(clock: Pick<Clock, "schedule">, readReports: ReadReports, warn: (text: string) => void): () => Disposable {
  let [isAsking, hasWarned] = [false, false];
  return () => {
    let isPending = true;
    const ask = async (): Promise<void> => {
      if (hasWarned) return;
      timer = clock.schedule(ASK_EVERY_MS, () => void ask());
      if (isAsking) return;
      isAsking = true;
      const found = findStoreCondition(await readReports());
      isAsking = false;
      if (found === undefined || !isPending) return;
      hasWarned = true;
      const page = found.cause === "store-full" ? ' Even a deletion needs free space. See "A full bucket" in docs/failures.md.' : "";
      warn(
        `still waiting, and broker ${found.broker} reports: ${found.text}. A change can take effect after this command has ended.${page}`,
      );
    };
    let timer = clock.schedule(ASK_EVERY_MS, () => void ask());
    return {
      [Symbol.dispose]() {
        isPending = false;
        timer.cancel();
      },
    };
  };
}

/** Finds a broker's report of trouble with the object store. A problem on any broker takes precedence over a warning. */
function findStoreCondition(reports: Reports): (Condition & { readonly broker: number }) | undefined {
  return (["problems", "warnings"] as const)
    .flatMap((kind) => reports.flatMap(([broker, { vitals }]) => (vitals?.conditions[kind] ?? []).map((found) => ({ ...found, broker }))))
    .find(({ cause }) => cause === "store" || cause === "store-full");
}
