/**
 * `weir schema import` copies the schemas of another schema registry, with their ids. The report goes to stdout, and the progress to
 * stderr.
 */
import { escapeControls, nonRetryable, usage } from "../../../base/trouble.ts";
import type { Progress } from "../../../client/registry/import/read-registry.ts";
import { type PreparedImport, prepareImport, runImport } from "../../../client/registry/import/registry-import.ts";
import { counted, renderFields, renderJson, renderTable } from "../../output.ts";
import { makeProgress } from "../../progress.ts";
import { watchForStop } from "../../stop-signals.ts";
import { type BrokerSession, readSettingsOf } from "../broker-session.ts";
import { openRegistry } from "./open-registry.ts";

export interface ImportRequest {
  readonly from: string;
  readonly fromConfig?: string;
  readonly tenant?: string;
  readonly dryRun: boolean;
  readonly skipConflicts: boolean;
  readonly keepImportMode: boolean;
}

const PROGRESS_EVERY_MS = 2_000;

function renderReport({ output }: BrokerSession, { source, plan }: PreparedImport, result: "dry run" | "refused" | "verified"): string {
  const { conflicts, configs, modes } = plan;
  const changes = [
    ...plan.additions.map(({ subject, version, id }) => ({ change: "import", subject, version, id })),
    ...plan.deletions.map(({ subject, version, id }) => ({ change: "soft-delete", subject, version, id })),
    ...[...configs].map(([subject, config]) => ({ change: "configure", subject, value: JSON.stringify(config) })),
    ...[...modes].map(([subject, mode]) => ({ change: "set mode", subject, value: mode ?? "inherited" })),
  ];
  const all = [...source.versions, ...source.conflicts];
  const subjects = new Set(all.map(({ subject }) => subject)).size;
  const counts = { imports: plan.additions.length, deletions: plan.deletions.length, settings: configs.size + modes.size };
  const summary = { subjects, versions: all.length, ...counts };
  if (output === "json") return renderJson({ ...summary, conflicts, changes: result === "dry run" ? changes : undefined, result });
  const renderRows = (columns: readonly string[], rows: readonly object[]): string =>
    rows.length === 0
      ? ""
      : `${renderTable(
          columns,
          rows.map((row) => columns.map((column) => Reflect.get(row, column))),
        )}\n`;
  return (
    renderRows(["change", "subject", "version", "id", "value"], result === "dry run" ? changes : []) +
    renderRows(["subject", "version", "id", "reason"], conflicts) +
    renderFields(Object.entries({ ...summary, conflicts: conflicts.length, result }))
  );
}

export async function importRegistry(session: BrokerSession, request: ImportRequest): Promise<number> {
  const { clock } = session.client.options;
  // The source registry gets its own settings, from --from-config. The credentials in --command-config belong to the target, and must never
  // be sent to the source.
  const from = readSettingsOf({ commandConfig: request.fromConfig, commandProperty: [] }, "--from-config", {
    option: "--from",
    url: request.from,
    acceptsFileUrl: true,
    ownsFile: true,
  });
  const [source, target] = [openRegistry(session, from.registry), openRegistry(session)];
  if (source.name === target.name) throw usage("--from and --schema-registry name the same registry", "leave --schema-registry out");
  const show = makeProgress(clock, PROGRESS_EVERY_MS);
  const progress: Progress = (step, done, total) => show(`weir: ${step}: ${done} of ${total}`);
  const warn = (text: string): void => session.warn(escapeControls(text));
  const options = { source, target, tenant: request.tenant, staysInImport: request.keepImportMode, progress, warn };
  const prepared = await prepareImport(options);
  const { conflicts, warnings } = prepared.plan;
  for (const warning of warnings) warn(warning);
  if (prepared.source.versions.length + conflicts.length === 0)
    session.warn(`${source.name} shows no subjects. Check the URL, and the permissions of its user`);
  const isRefused = conflicts.length > 0 && !request.skipConflicts;
  if (!request.dryRun && !isRefused) await runImport(options, prepared, watchForStop(clock));
  await session.print(renderReport(session, prepared, request.dryRun ? "dry run" : isRefused ? "refused" : "verified"));
  if (!isRefused) return 0;
  throw nonRetryable(
    "import-conflict",
    `nothing was changed, because of ${counted(conflicts.length, "conflict")}`,
    prepared.source.roots.has("") || request.tenant !== undefined
      ? "delete the target's conflicting versions permanently, or leave the source's out with --skip-conflicts"
      : "import into a tenant with --tenant, which has ids of its own, or leave these versions out with --skip-conflicts",
  );
}
