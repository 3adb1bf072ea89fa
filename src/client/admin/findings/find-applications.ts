/**
 * Finds the client applications that use a consumer group, a member of it, or a transactional id. Applications that only an unresponsive
 * broker knows are left out without an error.
 */
import { ignoreTrouble } from "../../../base/trouble.ts";
import { toNameFilter } from "../../../protocol/clients/clients-report.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { type Application, isTool } from "../clients/add-applications.ts";
import { readApplications } from "../clients/read-applications.ts";
import type { MemberView } from "../groups/group-view.ts";
import type { NamedApplication } from "./finding.ts";

export const toNamed = ({ id, principal, clientId }: NamedApplication): NamedApplication => ({ id, principal, clientId });

/**
 * Returns the applications that use a group, or undefined if the server does not report applications. Weir's command line and console are
 * left out, even if they have reset the group's offsets.
 */
export async function readGroupApplications(kafka: KafkaClient, group: string): Promise<Application[] | undefined> {
  const found = await readApplications(kafka, { groups: [group] }).catch(ignoreTrouble);
  return found?.isSupported === false ? undefined : (found?.applications.filter((application) => !isTool(application)) ?? []);
}

/**
 * Finds the application of a group member by its client id, because a group's description does not name the member's user. If several users
 * have that client id, the member's host decides. Returns null unless exactly one matches.
 */
export function findMemberApplication(
  applications: readonly Application[],
  { client, host }: Pick<MemberView, "client" | "host">,
): NamedApplication | null {
  const named = applications.filter(({ clientId }) => clientId === client);
  const fitting = named.length === 1 ? named : named.filter(({ addresses }) => addresses.includes(host.replace(/^\//, "")));
  return fitting.length === 1 ? toNamed(fitting[0]!) : null;
}

interface Transaction {
  readonly transactionalId: string | null;
}

export type GetApplications = (transaction: Transaction) => NamedApplication[];

/** Returns a function that gives, for each of `transactions`, the applications that have used its transactional id. */
export async function readTransactionApplications(kafka: KafkaClient, transactions: readonly Transaction[]): Promise<GetApplications> {
  const transactionalIds = [...new Set(transactions.flatMap(({ transactionalId }) => transactionalId ?? []))];
  const found = transactionalIds.length === 0 ? undefined : await readApplications(kafka, { transactionalIds }).catch(ignoreTrouble);
  const applications = found?.applications.filter((application) => !isTool(application)) ?? [];
  return ({ transactionalId }) =>
    transactionalId === null ? [] : applications.filter(toNameFilter({ transactionalIds: [transactionalId] })!).map(toNamed);
}
