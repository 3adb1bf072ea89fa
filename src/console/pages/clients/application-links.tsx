/** Links to the pages of applications. */
import { Fragment } from "preact";
import type { NamedApplication } from "../../../client/admin/result-schemas.ts";
import { formatInteger, NameLink, UserText } from "../kit/kit.ts";

const NAMED = 5;

export type ApplicationName = NamedApplication & { readonly addresses?: readonly string[] };

export const applicationUrl = ({ id }: NamedApplication): string => `/clients/${id}`;

export function nameApplication({ clientId, addresses }: ApplicationName): string {
  return clientId || (clientId === null ? `A client at ${addresses?.[0] ?? "an unknown address"}` : "(empty client id)");
}

/**
 * Links to the first few applications inline, and counts the others. Each is shown with its user, because several users may use the same
 * client id.
 */
export function ApplicationLinks({ applications }: { applications: readonly NamedApplication[] }) {
  return (
    <span class="text-links">
      {applications.slice(0, NAMED).map((application, index) => (
        <Fragment key={application.id}>
          {index > 0 && ", "}
          <NameLink href={applicationUrl(application)} text={nameApplication(application)} />
          {application.principal !== null && application.principal !== "User:ANONYMOUS" && (
            <span class="muted">
              {" "}
              (user <UserText text={application.principal.replace(/^User:/, "")} />)
            </span>
          )}
        </Fragment>
      ))}
      {applications.length > NAMED && `, and ${formatInteger(applications.length - NAMED)} more`}
    </span>
  );
}

/** A line with links to the applications. It renders nothing if there are none. */
export function ApplicationLine({ applications, small }: { applications: readonly NamedApplication[]; small?: boolean }) {
  if (applications.length === 0) return null;
  return (
    <p class={small ? "small" : undefined}>
      <span class="muted">{applications.length === 1 ? "Application:" : "Applications:"}</span>{" "}
      <ApplicationLinks applications={applications} />
    </p>
  );
}
