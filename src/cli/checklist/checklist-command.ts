/**
 * `weir cluster checklist` checks those items of docs/production.md that can be read from a running cluster and its backup. No other
 * command applies these rules, because a cluster for tests or on a laptop need not follow them.
 */
import type { Check } from "../doctor/doctor-rows.ts";
import { withBackup } from "../offline/backup-session.ts";
import { renderJson, renderTable } from "../output.ts";
import type { BrokerSession } from "../remote/broker-session.ts";
import { checkBackup } from "./backup-checks.ts";
import { checkBrokers } from "./broker-checks.ts";
import type { BackupFacts, ClusterFacts } from "./facts.ts";
import { readBackupFacts, readClusterFacts } from "./read-facts.ts";
import { checkRelays } from "./relay-checks.ts";
import { checkSecurity } from "./security-checks.ts";

export interface ChecklistOptions {
  /** The URL of the backup. */
  readonly backup?: string;
  readonly profile?: string;
  /** The timeout in milliseconds. Reading the cluster and reading the backup may each take this long. */
  readonly timeout: number;
}

export function judgeChecklist(cluster: ClusterFacts, backup: BackupFacts | undefined): readonly Check[] {
  return [...checkBrokers(cluster), ...checkRelays(cluster), ...checkSecurity(cluster), ...checkBackup(cluster, backup)];
}

/**
 * Returns the summary line and the exit code. The verdict "unknown" gives exit code 1 too, so that a script cannot pass a cluster that was
 * not checked.
 */
export function summarize(rows: readonly Check[]): { readonly line: string; readonly exitCode: number } {
  const [failed, unknown] = (["failed", "unknown"] as const).map((wanted) => rows.filter(({ verdict }) => verdict === wanted).length);
  if (failed === 0 && unknown === 0) return { line: "No check has failed, and none is unknown.", exitCode: 0 };
  return { line: `Of ${rows.length} checks, ${failed} failed and ${unknown} could not be made.`, exitCode: 1 };
}

/** Resolves with the exit code. Rejects with a Trouble if no broker accepts the connection and the login. */
export async function runChecklist({ client, output, print }: BrokerSession, options: ChecklistOptions): Promise<number> {
  const { backup: url, profile, timeout } = options;
  // `withBackup` opens the backup before the cluster is read, so that an invalid backup URL is rejected before any broker is asked.
  const rows =
    url === undefined
      ? judgeChecklist(await readClusterFacts(client, timeout), undefined)
      : await withBackup({ url, profile, bufferBytes: undefined, output }, async (session) => {
          const cluster = await readClusterFacts(client, timeout);
          return judgeChecklist(cluster, await readBackupFacts({ url, profile }, session, cluster, timeout));
        });
  const { line, exitCode } = summarize(rows);
  const table = renderTable(
    ["check", "verdict", "detail", "remedy"],
    rows.map(({ check, verdict, detail, remedy }) => [check, verdict, detail, remedy]),
  );
  await print(
    output === "json" ? renderJson(rows) : `${table}\n${line}\ndocs/production.md also has items for \`weir doctor\` and for you.\n`,
  );
  return exitCode;
}
