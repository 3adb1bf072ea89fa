/**
 * Previews the creation of a tenant. It shows the existing topics, consumer groups and other names that would become the tenant's because
 * they begin with its prefix, and the conflicts that this would cause. The data comes from a dry run.
 */
import type { AdoptionPlan } from "../../api/tenants/tenant-schemas.ts";
import { api, Checkbox, ErrorNotice, formatCount, Notice, UserText, useLoad } from "../kit/kit.ts";

const TYPING_PAUSE_MS = 400;
const MAX_NAMES = 20;

interface AdoptionPreviewProps {
  /** The request that would create the tenant. */
  body: object;
  isAccepted: boolean;
  onAccept: (isAccepted: boolean) => void;
}

export function AdoptionPreview({ body, isAccepted, onAccept }: AdoptionPreviewProps) {
  const { data, error } = useLoad(
    async (signal) => {
      await new Promise((resolve) => setTimeout(resolve, TYPING_PAUSE_MS));
      return api<AdoptionPlan>("/tenants", { body: { ...body, dryRun: true }, signal });
    },
    [JSON.stringify(body)],
  );
  if (error !== undefined || data === undefined) return <ErrorNotice error={error} />;
  const { adopted, conflicts, warnings } = data;
  const show = (findings: AdoptionPlan["conflicts"], title: string, tone: "warning" | "info") =>
    findings.map(({ message, remedy }) => (
      <Notice key={message} tone={tone} title={title}>
        <UserText text={`${message} ${remedy}`} />
      </Notice>
    ));
  return (
    <div class="stack" aria-live="polite">
      <div class="access-preview">
        <p class="strong">Adopts {formatCount(adopted.length, "name")}</p>
        {adopted.slice(0, MAX_NAMES).map(({ kind, name }) => (
          <p key={`${kind} ${name}`}>
            {kind} <UserText mono text={name} />
          </p>
        ))}
        {adopted.length > MAX_NAMES && <p class="small muted">and {adopted.length - MAX_NAMES} more</p>}
      </div>
      {show(conflicts, "Conflict", "warning")}
      {show(warnings, "Note", "info")}
      {conflicts.length > 0 && <Checkbox label="Accept these conflicts" value={isAccepted} onChange={onAccept} />}
    </div>
  );
}
