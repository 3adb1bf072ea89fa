/**
 * Adds the responsible client applications to diagnosed problems (findings) of consumer groups and transactions. That needs another
 * request, because only the brokers' reports about their clients say which application uses a group or a transactional id.
 */
import { ignoreTrouble } from "../../../base/trouble.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import type { Attention } from "../attention.ts";
import { type Application, isTool } from "../clients/add-applications.ts";
import { readApplications } from "../clients/read-applications.ts";
import type { Finding } from "./finding.ts";

/**
 * The maximum number of applications that one finding names. A consumer group with hundreds of members can have as many client ids, and
 * each counts as an application.
 */
const NAMED_MAX = 5;

export interface UnnamedFinding extends Attention {
  /**
   * The client ids of the group members that the finding concerns. If there are none, it concerns all applications of its group or
   * transactional id.
   */
  readonly clientIds?: readonly string[] | undefined;
}

/**
 * Adds to each finding the client applications that use its consumer group or transactional id. If the brokers' clients cannot be read,
 * those lists are empty.
 */
export async function nameApplications(kafka: KafkaClient, findings: readonly UnnamedFinding[]): Promise<Finding[]> {
  const groups = [...new Set(findings.flatMap(({ group }) => group ?? []))];
  const transactionalIds = [...new Set(findings.flatMap(({ transactionalId }) => transactionalId ?? []))];
  const isNeeded = groups.length + transactionalIds.length > 0;
  const found = isNeeded ? await readApplications(kafka, { groups, transactionalIds }).catch(ignoreTrouble) : undefined;
  return matchApplications(findings, found?.applications ?? []);
}

/** Adds to each finding the applications that it concerns. The most recently active come first. */
export function matchApplications(findings: readonly UnnamedFinding[], applications: readonly Application[]): Finding[] {
  const candidates = applications.filter((application) => !isTool(application)).sort((left, right) => right.lastMs - left.lastMs);
  return findings.map(({ clientIds = [], ...finding }) => {
    const { group, transactionalId } = finding;
    const isMeant = ({ clientId, groups, transactionalIds }: Application): boolean =>
      (transactionalId !== undefined && transactionalIds.includes(transactionalId)) ||
      (group !== undefined && groups.includes(group) && (clientIds.length === 0 || clientIds.includes(clientId ?? "")));
    const named = candidates.filter(isMeant).slice(0, NAMED_MAX);
    return { ...finding, applications: named.map(({ id, principal, clientId }) => ({ id, principal, clientId })) };
  });
}
