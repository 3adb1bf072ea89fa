/** Finds the applications with connections that authenticated before their user's password was changed. Their next login fails. */
import { listSome } from "../../../base/text/list-some.ts";
import { ignoreTrouble } from "../../../base/trouble.ts";
import { withDeadline } from "../../../base/waits/deadline.ts";
import { CLIENT_FINDINGS_CALL, type OldPasswordFields } from "../../../protocol/clients/client-findings-report.ts";
import { toApplicationId } from "../../../protocol/clients/clients-report.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";
import type { Finding } from "./finding.ts";
import { countOf, quote } from "./finding-words.ts";

const ANSWER_WITHIN_MS = 5_000;
const NAMED_HOSTS = 5;

export interface OldPasswords {
  readonly applications: readonly OldPasswordFields[];
  /** The brokers that do not respond, or whose release does not report old passwords. They may have further such connections. */
  readonly uncheckedBrokers: readonly number[];
}

/** Asks the brokers `nodeIds` about one user. Silences do not apply. It rejects only for a bug. */
export async function readOldPasswords(kafka: KafkaClient, principal: string, nodeIds: readonly number[]): Promise<OldPasswords> {
  const ask = async (id: number) => (await askBroker(await kafka.broker(id), CLIENT_FINDINGS_CALL, { principal }))?.oldPasswords;
  const answers = await Promise.all(nodeIds.map((id) => withDeadline(kafka.options.clock, ANSWER_WITHIN_MS, ask(id)).catch(ignoreTrouble)));
  return {
    applications: addOldPasswords(answers.flatMap((answer) => answer ?? [])),
    uncheckedBrokers: nodeIds.filter((_, at) => answers[at] === undefined),
  };
}

/** Merges the brokers' reports into one entry for each application. */
export function addOldPasswords(reported: readonly OldPasswordFields[]): OldPasswordFields[] {
  return Array.from(Map.groupBy(reported, toApplicationId).values(), (parts) => ({
    ...parts[0]!,
    addresses: [...new Set(parts.flatMap(({ addresses }) => addresses))],
    connections: parts.reduce((sum, { connections }) => sum + connections, 0),
  })).sort((left, right) => `${left.principal} ${left.clientId}`.localeCompare(`${right.principal} ${right.clientId}`));
}

export function describeOldPassword(application: OldPasswordFields): Finding {
  const { principal, clientId, addresses, connections } = application;
  const who = clientId === null ? "A client without an id" : `Client ${quote(clientId)}`;
  const user = quote(principal.replace(/^User:/, ""));
  return {
    severity: "warning",
    code: "client-old-password",
    message: `${who} at ${listSome(addresses, NAMED_HOSTS)} has ${countOf(connections, "connection")} that logged in before the password of ${user} was changed.`,
    remedy:
      "Open connections keep working, but the next one fails, for example when a broker restarts. Give the application the new password, and restart it. If the same password was set again, nothing will fail.",
    broker: null,
    applications: [{ id: toApplicationId(application), principal, clientId }],
  };
}

export function describeUnchecked(nodeIds: readonly number[]): string {
  return `The connections of ${nodeIds.length === 1 ? "broker" : "brokers"} ${nodeIds.join(", ")} were not checked for old passwords.`;
}
