/**
 * Lists one page of schema registry subjects. The registry lists only names, so this code searches the names, and then reads the details of
 * those on the page.
 */

import { forEachAtOnce } from "../../../base/collections/lists.ts";
import { TimeSlices } from "../../../base/time-slices.ts";
import { RegistryRefusal, unlessRefused } from "../../../client/registry/answers.ts";
import { RegistryClient } from "../../../client/registry/registry-client.ts";
import { hasPartSuffix } from "../../../config/topics/record-parts.ts";
import { findTenantOfName } from "../../../metadata/maps/tenants.ts";
import { RegistryErrorCodes } from "../../../protocol/registry-request.ts";
import type { UserScope } from "../scope.ts";
import type { SubjectQuery, SubjectRow } from "./subject-schemas.ts";
import { askAsUser, makePermissions } from "./user-registry.ts";

const ROWS_AT_ONCE = 8;

/**
 * Returns the names of the schema registry's subjects. One response of the registry can hold about 300,000 names. If there are more, they
 * are read page by page, which is slower.
 */
async function listNames(scope: UserScope, { topic, deleted }: SubjectQuery): Promise<readonly string[]> {
  const ask = askAsUser(scope);
  const target = `/subjects?deletedOnly=${deleted}${topic === undefined ? "" : `&subjectPrefix=${topic}-`}`;
  const answer = await ask({ method: "GET", target, body: new Uint8Array() });
  if (answer.status === 200) return JSON.parse(new TextDecoder().decode(answer.body));
  const registry = new RegistryClient(ask);
  if (answer.status !== RegistryErrorCodes.TOO_LARGE) throw new RegistryRefusal(registry.name, answer);
  const live = await registry.listSubjects();
  return deleted === "true" ? [...new Set(await registry.listSubjects({ deleted: true })).difference(new Set(live))] : live;
}

/**
 * Lists the schema registry subjects of a tenant's topic. The subjects may be stored in the tenant's schema context or in the default
 * context. Either way, they are returned as TOPIC-key and TOPIC-value, where TOPIC includes the tenant's prefix. The registry finds a
 * subject by that name in both contexts.
 */
async function listOfTenantTopic(scope: UserScope, query: SubjectQuery, topic: string): Promise<string[]> {
  const permissions = makePermissions(scope);
  const own = (await listNames(scope, { ...query, topic: undefined })).filter(
    (subject) => hasPartSuffix(subject) && permissions.findTopic(subject) === topic,
  );
  return [...new Set(own.map((subject) => topic + subject.slice(subject.lastIndexOf("-"))))].sort();
}

export async function listSubjects(scope: UserScope, query: SubjectQuery): Promise<{ items: SubjectRow[]; total: number }> {
  const { topic, skip, limit } = query;
  const wanted = query.search?.toLowerCase() ?? "";
  const slices = new TimeSlices(scope.services.clock, "the schema registry");
  const items: SubjectRow[] = [];
  let total = 0;
  const isOfTenant = topic !== undefined && findTenantOfName(scope.services.metadata.image, topic) !== undefined;
  for (const subject of await (isOfTenant ? listOfTenantTopic(scope, query, topic) : listNames(scope, query))) {
    if (slices.isOver) await slices.next();
    if (topic !== undefined && subject !== `${topic}-key` && subject !== `${topic}-value`) continue;
    if (wanted !== "" && !subject.toLowerCase().includes(wanted)) continue;
    if (total++ >= skip && items.length < limit) items.push({ subject, latest: null, level: null });
  }

  const registry = new RegistryClient(askAsUser(scope));
  // Subjects named "", "." or ".." get no details, because no URL can address them. Another registry may have stored such a name.
  const rows = items.filter(({ subject }) => !/^\.{0,2}$/.test(subject));
  const permissions = makePermissions(scope);
  await forEachAtOnce(rows, ROWS_AT_ONCE, async (row) => {
    // Check the permission before asking the registry. If the registry denied the read, that would add a line to the audit log.
    const latest = permissions.may("read", row.subject)
      ? await unlessRefused(registry.readVersion(row.subject, "latest", query.deleted === "true"), 403, 404)
      : undefined;
    if (latest !== undefined) row.latest = { version: latest.version, id: latest.id, type: latest.schemaType };
    row.level = await readLevel(registry, row.subject, true);
  });
  return { items, total };
}

/**
 * Returns the compatibility level of a subject, or of the registry if `scope` is empty. It is null if none is set there. With `inherited`,
 * it is the effective level.
 */
export async function readLevel(registry: RegistryClient, scope: string, inherited: boolean): Promise<string | null> {
  const level = (await registry.readConfig(scope, inherited))?.compatibilityLevel;
  return typeof level === "string" ? level : null;
}
