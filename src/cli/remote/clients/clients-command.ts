/** `weir cluster clients`: the applications of the whole cluster, with their errors, findings and hints. */
import { toPrincipal } from "../../../base/text/typed-name.ts";
import { unsupported } from "../../../client/admin/brokers.ts";
import { isTool } from "../../../client/admin/clients/add-applications.ts";
import { withTrend } from "../../../client/admin/clients/application-trend.ts";
import { readApplications } from "../../../client/admin/clients/read-applications.ts";
import { hasProblems, joinFindings, pickFindings } from "../../../client/admin/findings/join-findings.ts";
import { readKnownFindings } from "../../../client/admin/findings/known-findings.ts";
import { counted, joinParts, renderJson } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { escapeInvisible } from "../client-text.ts";
import { renderAttention } from "../render-attention.ts";
import { renderDetail, renderList } from "./render-applications.ts";

const ANSWER_WITHIN_MS = 5_000;
const LEADING_PROBLEMS = 10;

export interface ClientsOptions {
  /** The user whose applications are shown, as "alice" or "User:alice". */
  readonly user?: string;
  readonly clientId?: string;
  readonly topic?: string;
  readonly problems: boolean;
  readonly detail: boolean;
  readonly all: boolean;
}

/** Runs `weir cluster clients`, and returns its exit code. The code is 1 if a broker has not reported its clients. */
export async function listClients({ client, output, print, warn }: BrokerSession, options: ClientsOptions): Promise<number> {
  const { user, clientId, topic } = options;
  const principal = user && toPrincipal(user);
  // Time series are requested only for a single client id, because those of all applications would not fit into a response.
  const trends = options.detail && clientId !== undefined ? "all" : undefined;
  const [{ isSupported, incompleteBrokers: _, isRestricted: __, ...found }, known] = await Promise.all([
    readApplications(client, { principal, clientId, topic, trends }, ANSWER_WITHIN_MS),
    readKnownFindings(client),
  ]);
  if (!isSupported) throw unsupported("report its clients");
  const applications = joinFindings(found.applications, known.findings)
    .filter((application) => options.all || clientId !== undefined || application.findings.length > 0 || !isTool(application))
    .filter((application) => !options.problems || hasProblems(application));
  const findings = pickFindings(known.findings, applications, { namesApplications: (user ?? clientId) !== undefined, topic });
  const nowMs = client.options.clock.wallMs();
  if (output === "json")
    await print(escapeInvisible(renderJson({ ...found, applications: applications.map((each) => withTrend(each, nowMs)), findings })));
  else if (options.detail && applications.length > 0) {
    const attached = new Set(applications.flatMap((application) => application.findings));
    const others = renderAttention(findings.filter((finding) => !attached.has(finding)));
    await print(joinParts([...applications.map((each) => renderDetail(each, nowMs)), others]));
  } else {
    const leadsWithProblems = process.stdout.isTTY === true;
    const mostProblems = leadsWithProblems && !options.problems ? LEADING_PROBLEMS : Number.POSITIVE_INFINITY;
    await print(renderList(applications, findings, nowMs, { leadsWithProblems, mostProblems }));
  }
  for (const sentence of known.unchecked) warn(sentence);
  for (const { id, reason } of found.missing) warn(`the clients of broker ${id} are missing: ${reason}`);
  if (found.omittedCount > 0) warn("there are too many applications to show all; use --user, --client-id or --topic");
  if (found.forgottenCount > 0)
    warn(`the brokers had too many client ids, and forgot ${counted(found.forgottenCount, "application")} in the last hour`);
  return found.missing.length > 0 ? 1 : 0;
}
