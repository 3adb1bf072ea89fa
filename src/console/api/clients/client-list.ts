/**
 * Filters and paginates the list of client applications for the HTTP API. An application is all connections of one user with one client id.
 * The response also has a summary of findings (detected problems) and errors. It covers all applications that match the filter, not only
 * those of the current page.
 */
import { type Application, isTool, listProblems } from "../../../client/admin/clients/add-applications.ts";
import { dropSteps, withTrend } from "../../../client/admin/clients/application-trend.ts";
import { toNamed } from "../../../client/admin/findings/find-applications.ts";
import { hasProblems, joinFindings, pickFindings } from "../../../client/admin/findings/join-findings.ts";
import type { KnownFindings } from "../../../client/admin/findings/known-findings.ts";
import { matches, takePage } from "../paging.ts";
import type { ClientList, ClientQuery } from "./client-schemas.ts";

const LEADING_FINDINGS = 20;
const LEADING_ERRORS = 10;

export function listClients(
  applications: readonly Application[],
  known: KnownFindings,
  query: ClientQuery,
  nowMs: number,
): Pick<ClientList, "items" | "total" | "findings" | "errors"> {
  const isFound = matches(query.search);
  const found = joinFindings(applications, known.findings)
    .filter((each) => query.tools === "true" || query.application !== undefined || each.findings.length > 0 || !isTool(each))
    .filter((each) => query.problems === "false" || hasProblems(each))
    .filter(({ clientId, principal, software, addresses }) => isFound([clientId, principal, ...software, ...addresses].join("\0")));
  const namesApplications = Boolean(query.search) || query.application !== undefined;
  const findings = pickFindings(known.findings, found, { namesApplications, topic: query.topic });
  const errors = found
    .flatMap((each) =>
      listProblems(each)
        .slice(0, 1)
        .map((error) => ({ application: { ...toNamed(each), addresses: each.addresses }, error: dropSteps(error) })),
    )
    .sort((left, right) => right.error.lastMs - left.error.lastMs);
  return {
    items: takePage(found, query).map((application) => withTrend(application, nowMs)),
    total: found.length,
    findings: { items: findings.slice(0, LEADING_FINDINGS), total: findings.length, unchecked: known.unchecked },
    errors: { items: errors.slice(0, LEADING_ERRORS), total: errors.length },
  };
}
