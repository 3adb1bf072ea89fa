/** `weir cluster clients`: the applications of the whole cluster, with their errors and hints. */
import { unsupported } from "../../../client/admin/brokers.ts";
import { isTool, listProblems } from "../../../client/admin/clients/add-applications.ts";
import { readApplications } from "../../../client/admin/clients/read-applications.ts";
import { counted, renderJson } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { escapeInvisible, renderDetail, renderList } from "./render-applications.ts";

const ANSWER_WITHIN_MS = 5_000;

export interface ClientsOptions {
  /** "alice" or "User:alice". */
  readonly user?: string;
  readonly clientId?: string;
  readonly topic?: string;
  readonly problems: boolean;
  readonly detail: boolean;
  readonly all: boolean;
}

/** The exit code is 1 if a broker has given no report. */
export async function listClients({ client, output, print, warn }: BrokerSession, options: ClientsOptions): Promise<number> {
  const { user, clientId, topic } = options;
  const principal = user === undefined || user.startsWith("User:") ? user : `User:${user}`;
  const { isSupported, incompleteBrokers: _, ...found } = await readApplications(client, { principal, clientId, topic }, ANSWER_WITHIN_MS);
  if (!isSupported) throw unsupported("report its clients");
  const applications = found.applications
    .filter((application) => options.all || clientId !== undefined || !isTool(application))
    .filter((application) => !options.problems || listProblems(application).length > 0);
  const nowMs = client.options.clock.wallMs();
  if (output === "json") await print(escapeInvisible(renderJson({ ...found, applications })));
  else if (options.detail && applications.length > 0) await print(applications.map((each) => renderDetail(each, nowMs)).join("\n"));
  else await print(renderList(applications, nowMs));
  for (const { id, reason } of found.missing) warn(`the clients of broker ${id} are missing: ${reason}`);
  if (found.omittedCount > 0) warn("there are too many applications to show all; use --user, --client-id or --topic");
  if (found.forgottenCount > 0)
    warn(`the brokers had too many client ids, and forgot ${counted(found.forgottenCount, "application")} in the last hour`);
  return found.missing.length > 0 ? 1 : 0;
}
