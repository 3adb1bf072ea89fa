/** Puts findings next to the applications that cause them, for `weir cluster clients` and the console. It does no IO. */
import { type Application, listProblems } from "../clients/add-applications.ts";
import type { Finding } from "./finding.ts";

export interface ExplainedApplication extends Application {
  readonly findings: readonly Finding[];
}

export const hasProblems = (application: ExplainedApplication): boolean =>
  application.findings.length > 0 || listProblems(application).length > 0;

/**
 * Adds to each application the diagnosed problems (findings) that concern it. Applications with errors or findings are moved to the front,
 * and otherwise the order is kept.
 */
export function joinFindings(applications: readonly Application[], findings: readonly Finding[]): ExplainedApplication[] {
  const pairs = findings.flatMap((finding) => finding.applications.map(({ id }) => ({ id, finding })));
  const byId = Map.groupBy(pairs, ({ id }) => id);
  return applications
    .map((application) => ({ ...application, findings: byId.get(application.id)?.map(({ finding }) => finding) ?? [] }))
    .sort((left, right) => Number(hasProblems(right)) - Number(hasProblems(left)));
}

export interface ListFilter {
  /**
   * Whether the list of applications is filtered, for example by user or by client id. Only the findings of the listed applications are
   * then shown.
   */
  readonly namesApplications: boolean;
  readonly topic: string | undefined;
}

/**
 * Selects the diagnosed problems (findings) to show next to a list of applications. The findings of the listed applications are always
 * shown. Other findings are shown only if the list is not filtered by application. If it is filtered by topic, they must match that topic.
 */
export function pickFindings(findings: readonly Finding[], listed: readonly ExplainedApplication[], filter: ListFilter): Finding[] {
  const ofListed = new Set(listed.flatMap((application) => application.findings));
  const isIncluded = ({ topic }: Finding): boolean => !filter.namesApplications && (filter.topic === undefined || filter.topic === topic);
  return findings.filter((finding) => ofListed.has(finding) || isIncluded(finding));
}
