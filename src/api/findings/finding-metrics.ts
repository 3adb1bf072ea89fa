/**
 * Counts this broker's findings, which are diagnosed problems of groups, transactions and producers, for the metric `weir_findings`. Its
 * labels are only the code and the severity, so clients cannot add series. The findings `topic-uneven` and `client-only-metadata` are left
 * out, because one broker alone cannot judge them.
 */
import { type PeriodicOptions, PeriodicTasks } from "../../base/periodic.ts";
import { FINDING_CODES } from "../../config/findings/finding-codes.ts";
import type { GroupHistory } from "../../group/history/group-history.ts";
import { dropExplained, type Grade, gradeGroupFinding, gradeHistoryFinding, gradeTransaction } from "../../protocol/lag/finding-grades.ts";
import { groupTransactions, OLD_TRANSACTION_MS } from "../../protocol/lag/lag-report.ts";
import type { OpenTransactionFields } from "../../protocol/open-transaction.ts";
import type { Metrics, Series } from "../../telemetry/telemetry.ts";
import type { Applications } from "../applications/applications.ts";
import { listOldPasswords, listOldTimestamps } from "../applications/client-signs.ts";
import type { LagSources } from "../services.ts";
import { Silenced, type SilencedSources } from "./silenced.ts";

export interface FindingMetricsOptions extends PeriodicOptions, SilencedSources, LagSources {
  readonly metrics: Metrics;
  readonly applications: Applications;
  readonly history: Pick<GroupHistory, "listFindings">;
}

/**
 * The interval at which long-running transactions are listed. That happens in the background, because it needs requests to their
 * coordinators, which a scrape must not wait for.
 */
const TRANSACTIONS_EVERY_MS = 30_000;
const CODES = FINDING_CODES.filter((code) => code !== "topic-uneven" && code !== "client-only-metadata");
const SEVERITIES = ["warning", "info"] as const;

export class FindingMetrics {
  readonly #options: FindingMetricsOptions;
  readonly #tasks: PeriodicTasks;
  #transactions: readonly OpenTransactionFields[] = [];

  constructor(options: FindingMetricsOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options, "counting findings");
    options.metrics.observedSeries(
      "weir_findings",
      "Findings about the groups, transactions and producers of this broker, without silenced ones. `weir cluster` names them.",
      ["code", "severity"],
      () => this.#listSeries(),
    );
  }

  start(): void {
    this.#tasks.every(TRANSACTIONS_EVERY_MS, async () => {
      const open = await this.#options.transactions.list(() => true, OLD_TRANSACTION_MS);
      this.#transactions = groupTransactions(open).map(([first]) => first!);
    });
  }

  close(): void {
    this.#tasks.close();
  }

  #listSeries(): Series[] {
    const counts = Map.groupBy(this.#listGrades(), ({ code, severity }) => `${code} ${severity}`);
    return CODES.flatMap((code) =>
      SEVERITIES.map((severity) => ({ labels: { code, severity }, value: counts.get(`${code} ${severity}`)?.length ?? 0 })),
    );
  }

  #listGrades(): Grade[] {
    const { sampler, history, applications } = this.#options;
    const silenced = new Silenced(this.#options);
    const ofHistory = history.listFindings().filter((each) => !silenced.hasHistoryFinding(each));
    const ofOffsets = sampler.listFindings().filter((each) => !silenced.hasGroupFinding(each));
    const old = listOldTimestamps(applications).filter((each) => !silenced.hasClient("topic-old-timestamps", each.application.clientId));
    return [
      ...ofHistory.map(gradeHistoryFinding),
      ...dropExplained(ofOffsets, ofHistory).map(gradeGroupFinding),
      ...this.#transactions.filter((each) => !silenced.hasTransaction(each)).map(gradeTransaction),
      ...Array.from(new Set(old.map(({ topic }) => topic)), (): Grade => ({ code: "topic-old-timestamps", severity: "warning" })),
      ...listOldPasswords(applications)
        .filter(({ clientId }) => !silenced.hasClient("client-old-password", clientId))
        .map((): Grade => ({ code: "client-old-password", severity: "warning" })),
    ];
  }
}
