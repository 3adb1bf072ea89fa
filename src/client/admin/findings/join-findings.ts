/** Puts findings next to the applications that cause them, for `weir cluster clients` and the console. It does no IO. */
import { type Application, listProblems } from "../clients/add-applications.ts";
import type { Finding } from "./finding.ts";

export interface ExplainedApplication extends Application {
  readonly findings: readonly Finding[];
}

export const hasProblems = (application: ExplainedApplication): boolean =>
  application.findings.length > 0 || listProblems(application).length > 0;

/** Applications with errors or findings come first. Otherwise the order stays. */
export function joinFindings(applications: readonly Application[], findings: readonly Finding[]): ExplainedApplication[] {
  const pairs = findings.flatMap((finding) => finding.applications.map(({ id }) => ({ id, finding })));
  const byId = Map.groupBy(pairs, ({ id }) => id);
  return applications
    .map((application) => ({ ...application, findings: byId.get(application.id)?.map(({ finding }) => finding) ?? [] }))
    .sort((left, right) => Number(hasProblems(right)) - Number(hasProblems(left)));
}

export interface ListFilter {
  /** The list is limited to some applications, for example by a user or a search. */
  readonly namesApplications: boolean;
  readonly topic: string | undefined;
}

/**
 * Returns the findings to show with a list of applications: those of the listed applications, and all others that the filter does not
 * exclude.
 */
export function pickFindings(findings: readonly Finding[], listed: readonly ExplainedApplication[], filter: ListFilter): Finding[] {
  const ofListed = new Set(listed.flatMap((application) => application.findings));
  const isIncluded = ({ topic }: Finding): boolean => !filter.namesApplications && (filter.topic === undefined || filter.topic === topic);
  return findings.filter((finding) => ofListed.has(finding) || isIncluded(finding));
}
