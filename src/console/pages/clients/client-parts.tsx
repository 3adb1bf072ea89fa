/** The UI components that all views of client applications share: names, errors, hints and notices. */

import type { ClientError } from "../../../protocol/report-schemas.ts";
import type { ClientApplication, ClientList, Finding } from "../../api/clients/client-schemas.ts";
import {
  Badge,
  formatAgo,
  formatCount,
  formatPercent,
  formatTime,
  groupUrl,
  NameLink,
  Notice,
  QuotingText,
  topicUrl,
  toSentence,
  UNKNOWN,
  UserText,
} from "../kit/kit.ts";
import { type ApplicationName, applicationUrl, nameApplication } from "./application-links.tsx";
import "./clients.css";

export const REFRESH_MS = 5000;

export const listProblems = ({ errors }: ClientApplication): ClientError[] => errors.filter(({ isProblem }) => isProblem);

export function ApplicationLink({ application }: { application: ApplicationName }) {
  return (
    <a class="strong clients-name" href={applicationUrl(application)}>
      <UserText text={nameApplication(application)} truncate />
    </a>
  );
}

export function UserName({ principal }: Pick<ClientApplication, "principal">) {
  return principal === null ? <span class="muted">Not authenticated</span> : <UserText text={principal.replace(/^User:/, "")} truncate />;
}

/** Shows the first of the texts, followed by the number of the others, such as "+2". */
export function FirstOf({ texts: [first, ...others] }: { texts: readonly string[] }) {
  if (first === undefined) return <span class="muted">{UNKNOWN}</span>;
  return (
    <span class="clients-first">
      <UserText text={first} truncate />
      {others.length > 0 && <span class="muted">+{others.length}</span>}
    </span>
  );
}

/**
 * Shows the client library's name and version. The version has its own line, so that a long name does not push it out of the table cell.
 */
export function Library({ software }: Pick<ClientApplication, "software">) {
  const [name, ...version] = software[0]?.split(" ") ?? [];
  if (name === undefined) return <span class="muted">{UNKNOWN}</span>;
  return (
    <>
      <UserText text={name} truncate />
      <div class="muted small">
        <FirstOf texts={[version.join(" "), ...software.slice(1)]} />
      </div>
    </>
  );
}

/** A badge with the number of findings. It renders nothing if there are none. */
export function FindingsBadge({ findings }: { findings: readonly Finding[] }) {
  if (findings.length === 0) return null;
  return (
    <Badge tone={findings.every(({ severity }) => severity === "info") ? "info" : "warning"}>
      {formatCount(findings.length, "finding")}
    </Badge>
  );
}

/**
 * Shows badges for an application's errors, findings, throttling and hints. `isComplete` is false if some broker has not reported. The
 * badge then says "No errors known" instead of "No errors".
 */
export function Status({ application, isComplete }: { application: ClientApplication; isComplete: boolean }) {
  const { throttledShare, hints, findings } = application;
  const errors = listProblems(application).filter(({ error }) => error !== "THROTTLED" || throttledShare === 0);
  const count = errors.reduce((total, error) => total + error.count, 0);
  if (count + throttledShare + hints.length + findings.length === 0)
    return isComplete ? <Badge tone="ok">No errors</Badge> : <Badge>No errors known</Badge>;
  return (
    <span class="row">
      {count > 0 && <Badge tone="danger">{formatCount(count, "error")}</Badge>}
      <FindingsBadge findings={findings} />
      {throttledShare > 0 && <Badge tone="warning">Throttled {formatPercent(throttledShare)}</Badge>}
      {hints.length > 0 && <Badge tone="info">{formatCount(hints.length, "hint")}</Badge>}
    </span>
  );
}

export const keyOfError = ({ api, error, topic, group, transactionalId, isRoutine }: ClientError): string =>
  JSON.stringify([api, error, topic, group, transactionalId, isRoutine]);

/**
 * Shows one client error as an item of a list with the CSS class `clients-findings`. If `application` is given, the item also names the
 * application that got the error.
 */
export function ErrorItem({ error, application }: { error: ClientError; application?: ApplicationName }) {
  const { api, topic, group, transactionalId, reason, remedy, count, firstMs, lastMs } = error;
  return (
    <li>
      <div class="clients-head">
        {application && <ApplicationLink application={application} />}
        <Badge tone={!error.isProblem ? "neutral" : error.error === "THROTTLED" ? "warning" : "danger"}>{error.error}</Badge>
        <time class="muted small" title={`From ${formatTime(firstMs)} to ${formatTime(lastMs)}`}>
          {count === 1 ? "Once," : `${formatCount(count, "time")}, last`} {formatAgo(lastMs)}
        </time>
      </div>
      <p>
        <QuotingText text={toSentence(reason)} />
      </p>
      {remedy !== null && (
        <p>
          <span class="strong">Remedy:</span> <QuotingText text={toSentence(remedy)} />
        </p>
      )}
      <p class="clients-about muted small">
        {application?.principal && (
          <span>
            User <UserName principal={application.principal} />
          </span>
        )}
        {api !== null && <span>Request {api}</span>}
        {topic !== null && (
          <span>
            Topic <NameLink href={topicUrl(topic)} text={topic} />
          </span>
        )}
        {group !== null && (
          <span>
            Group <NameLink href={groupUrl(group)} text={group} />
          </span>
        )}
        {transactionalId !== null && (
          <span>
            Transactional id <UserText text={transactionalId} />
          </span>
        )}
      </p>
    </li>
  );
}

/** Warns that some applications are missing from the list, and says why. */
export function GapNotices({ list }: { list: ClientList | undefined }) {
  if (list === undefined) return null;
  const { missing, omittedCount, forgottenCount } = list;
  if (missing.length + omittedCount + forgottenCount === 0) return null;
  return (
    <Notice tone="warning" title="Some clients are not shown">
      {missing.map(({ id, reason }) => `The clients of broker ${id} are missing: ${reason}. `)}
      {omittedCount > 0 && "There are too many applications to show all. Those with problems are left out last. "}
      {forgottenCount > 0 &&
        `The brokers had too many client ids, and forgot ${formatCount(forgottenCount, "application")} in the last hour.`}
    </Notice>
  );
}
