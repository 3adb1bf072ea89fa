/**
 * Copies the ACLs and quotas of a link's source cluster. It does so before the link copies its first topic, and then continuously, unless
 * the link has `--acls once`. It copies all of them, even if the link copies only a few topics. One reason is that the ACLs of groups and
 * transactional ids belong to no topic. The other is that a topic which is added to the link later must not be unprotected.
 * `tenants/narrow-permissions.ts` keeps them from affecting other tenants.
 *
 * The link never changes an ACL or quota that a user has set in this cluster, and does not bring back an ALLOW that a user has removed. To
 * recognize those, it stores a note for each ACL and quota of the source.
 *
 * After the first promotion or failover, operators may fence the clients of the switched topics with ACLs at the source. That must not
 * fence them here. So from then on, the link follows only those ACLs of topics that apply to no switched topic.
 */

import { Trouble } from "../../base/trouble.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { ClusterMetadata, ConfigChange } from "../../metadata/cluster-metadata.ts";
import type { LinkEditor } from "../../metadata/links/link-edits.ts";
import { LINKS, type Link, listLinkedTopics, listLinks } from "../../metadata/links/link-maps.ts";
import { listOtherTenants } from "../../metadata/links/link-scope.ts";
import { LINKED_PERMISSIONS, listLinkedPermissions, type Right, type RightKey, SET_HERE } from "../../metadata/links/linked-permissions.ts";
import { MetadataMap, TEXT } from "../../metadata/maps/metadata-map.ts";
import { OwnResourceType } from "../../metadata/own-resources.ts";
import { isCopy } from "../../metadata/topics/copied-topics.ts";
import { type Acl, PatternType, Permission } from "../../security/acl.ts";
import { ACLS, parseEntry, parsePattern } from "../../security/acl-store.ts";
import { AclResource, type Authorizer } from "../../security/authorizer.ts";
import { QUOTAS } from "../../security/quota-entity.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { LinkTask, TaskReport } from "../link-ports.ts";
import { type NarrowedPermissions, narrowPermissions, type Permissions } from "../tenants/narrow-permissions.ts";
import { updateOwnTenants } from "../tenants/own-tenants.ts";
import { describeMissingTenants, readMissingTenants, tryReadMembership } from "./missing-tenants.ts";
import { listCovered } from "./open-topics.ts";
import { findAclObstacle, idOf, itemsOf, readSourceAcls, readSourceQuotas, toRight, warnOfLeftPermissions } from "./source-permissions.ts";

export interface PermissionsTaskOptions {
  readonly metadata: Pick<ClusterMetadata, "image" | "alterConfigs">;
  readonly editor: LinkEditor;
  readonly authorizer: Pick<Authorizer, "isEnabled">;
  readonly logger: Logger;
}

/**
 * A change of one ACL or quota that a cluster link copies. An undefined value removes it. `isNoteOnly` is set if somebody else has changed
 * the ACL or quota in this cluster. The edit then leaves it as it is, and only changes the link's note.
 */
interface Edit {
  readonly key: RightKey;
  readonly value: string | undefined;
  readonly isNoteOnly?: boolean;
}

const WRITE_WITHIN_MS = 10_000;
const EDITS_PER_WRITE = 500;

const toRights = ({ acls, quotas }: Permissions): Right[] => [
  ...acls.map((acl) => toRight(ACLS.layout, acl, true)),
  ...quotas.map(({ entity, key, value }) => toRight(QUOTAS.layout, [entity, key], value)),
];

function tableOf(type: number): MetadataMap<RightKey, string> {
  return new MetadataMap({ type, resource: (key) => key.resource, name: (key) => key.name, codec: TEXT });
}

/** Returns whether the edit grants more access: it adds an ALLOW ACL, or removes a DENY ACL. */
function isWidening({ key, value }: Edit): boolean {
  return key.type === OwnResourceType.ACL && isAllow(key) === (value !== undefined);
}

const isAllow = ({ type, name }: RightKey): boolean => type === OwnResourceType.ACL && parseEntry(name).permission === Permission.ALLOW;

export class PermissionsTask implements LinkTask {
  readonly #options: PermissionsTaskOptions;

  constructor(options: PermissionsTaskOptions) {
    this.#options = options;
  }

  async poll(link: Link, source: KafkaClient, signal: AbortSignal): Promise<TaskReport> {
    const { metadata, editor, authorizer, logger } = this.#options;
    if (!this.#isDue(link)) return {};
    const acls = link.acls === "none" ? "absent" : await readSourceAcls(source);
    const obstacle = findAclObstacle(acls, authorizer.isEnabled);
    if (obstacle !== undefined) return { problems: [obstacle] };
    const missing = await readMissingTenants(source, metadata.image, link.tenant === undefined ? itemsOf(acls) : []);
    const scope = await updateOwnTenants(this.#options, link, source);
    const quotas = await readSourceQuotas(source);
    const usable = { acls: itemsOf(acls).filter((acl) => !missing.has(tryReadMembership(acl) ?? "")), quotas: itemsOf(quotas) };
    const narrowed = narrowPermissions(usable, link.tenant, listOtherTenants(metadata.image, scope));
    const problems = [...describeMissingTenants(missing), ...narrowed.obstacles];
    // If some ACLs cannot be copied, the link's initial copy of permissions waits, and no topic is copied either. Once that initial copy is
    // done, such problems are only reported, so that all other ACLs and quotas stay up to date.
    if (problems.length > 0 && !link.hasCopiedRights) return { problems };
    // If the source's ACLs or quotas could not be listed, those that were copied earlier are kept. Their absence from the listing does not
    // show that the source has removed them.
    const isListed = ({ type }: Right): boolean => typeof (type === OwnResourceType.ACL ? acls : quotas) !== "string";
    const noted = [...listLinkedPermissions(metadata.image, link.name)].filter(isListed);
    const planned = this.#planAllowedEdits({ ...narrowed, acls: [...narrowed.acls, ...this.#narrowDenials(link, narrowed.acls)] }, noted);
    const edits = this.#keepFollowed(link, planned).sort((left, right) => Number(isWidening(left)) - Number(isWidening(right)));
    for (let at = 0; at < edits.length; at += EDITS_PER_WRITE) {
      if (signal.aborted || !this.#isDue(link)) return {};
      await this.#write(link, this.#keepFollowed(link, edits.slice(at, at + EDITS_PER_WRITE)));
    }
    const copied = edits.filter(({ isNoteOnly }) => isNoteOnly !== true);
    if (copied.length > 0) {
      const removed = copied.filter(({ value }) => value === undefined).length;
      const fields = { link: link.name, set: copied.length - removed, removed };
      logger.info("link.rights-copied", "a cluster link has copied ACLs and quotas from its source", fields);
    }
    const warnings = [...warnOfLeftPermissions(acls, quotas), ...narrowed.warnings];
    if (link.hasCopiedRights || !this.#isDue(link)) return { warnings, ...(problems.length > 0 && { problems }) };
    const refusal = await editor.editLinks({ op: "update", name: link.name, set: { hasCopiedRights: true } }, WRITE_WITHIN_MS);
    return { warnings, problems: refusal === undefined ? [] : [refusal] };
  }

  /**
   * Whether the link must still copy ACLs and quotas. It reads the newest metadata, because the link may be updated, promoted or failed
   * over while the source is being read.
   */
  #isDue({ name, acls, createdAtMs }: Link): boolean {
    const link = LINKS.get(this.#options.metadata.image, name);
    if (link?.createdAtMs !== createdAtMs || link.acls !== acls) return false;
    return !link.hasCopiedRights || (acls === "follow" && (this.#splitTopics(name)?.copies.size ?? 1) > 0);
  }

  /** Returns the names of the link's copies and of its switched topics, or undefined while the link follows all ACLs and quotas. */
  #splitTopics(name: string): Record<"copies" | "switched", Set<string>> | undefined {
    const { image } = this.#options.metadata;
    const link = LINKS.get(image, name);
    if (link?.hasSwitched !== true || !link.hasCopiedRights) return undefined;
    const topics = { copies: new Set<string>(), switched: new Set<string>() };
    for (const [topicId, entry] of listLinkedTopics(image, name)) {
      const topic = image.getTopicById(topicId);
      if (topic !== undefined) topics[isCopy(entry) ? "copies" : "switched"].add(topic.name);
    }
    return topics;
  }

  #keepFollowed({ name }: Link, edits: Edit[]): Edit[] {
    const switched = this.#splitTopics(name)?.switched;
    if (switched === undefined) return edits;
    return edits.filter(({ key }) => {
      const pattern = key.type === OwnResourceType.ACL ? parsePattern(key.resource) : undefined;
      return pattern?.resourceType === AclResource.TOPIC && listCovered(pattern, switched).length === 0;
    });
  }

  /**
   * Returns a literal DENY for each copy to which a DENY applies that is not followed. If `hr-rooms` is promoted and the source then gets a
   * DENY on the prefix `hr-`, this cluster gets one on the copy `hr-salaries`.
   */
  #narrowDenials({ name }: Link, acls: readonly Acl[]): Acl[] {
    const topics = this.#splitTopics(name);
    if (topics === undefined) return [];
    const missing = acls.filter((acl) => acl.permission === Permission.DENY && ACLS.get(this.#options.metadata.image, acl) === undefined);
    return missing
      .filter((acl) => listCovered(acl, topics.switched).length > 0)
      .flatMap((acl) =>
        listCovered(acl, topics.copies).map((resourceName) => ({ ...acl, patternType: PatternType.LITERAL, resourceName })),
      );
  }

  #planAllowedEdits({ withheld, ...wanted }: NarrowedPermissions, noted: readonly Right[]): Edit[] {
    const { image } = this.#options.metadata;
    const untouched = new Set(toRights(withheld).map(idOf));
    const edits = this.#planEdits(toRights(wanted), noted).filter(({ key }) => !untouched.has(idOf(key)));
    // If one of the source's DENY ACLs is not copied, skip all edits that grant more access. Without that DENY, they could allow more here
    // than at the source.
    const lacksDenial = withheld.acls.some(
      (acl) => acl.permission === Permission.DENY && acl.resourceType !== AclResource.CLUSTER && ACLS.get(image, acl) === undefined,
    );
    return lacksDenial ? edits.filter((edit) => edit.isNoteOnly === true || !isWidening(edit)) : edits;
  }

  #planEdits(wanted: readonly Right[], noted: readonly Right[]): Edit[] {
    const { image } = this.#options.metadata;
    const values = new Map(wanted.map((each) => [idOf(each), each.value]));
    const notes = new Map(noted.map((each) => [idOf(each), each.value]));
    const keys = new Map([...noted, ...wanted].map((each) => [idOf(each), each]));
    const links = listLinks(image);
    return [...keys].flatMap(([id, key]): Edit[] => {
      const [value, note, present] = [values.get(id), notes.get(id), image.getConfigs(key.type, key.resource)?.get(key.name)];
      // A copied DENY or quota that is missing is written again, because the write that stored its note may have failed halfway.
      const isOfLink = present === note || (present === undefined && note !== SET_HERE && !isAllow(key));
      if (isOfLink) return value === present && value === note ? [] : [{ key, value }];
      // What another link has copied gets no note, so that this link writes it if the other one removes it.
      const isOfOtherLink = present !== undefined && links.some(({ name }) => LINKED_PERMISSIONS.get(image, [name, key]) === present);
      const newNote = value === undefined || isOfOtherLink ? undefined : SET_HERE;
      return newNote === note ? [] : [{ key, value: newNote, isNoteOnly: true }];
    });
  }

  async #write({ name }: Link, edits: readonly Edit[]): Promise<void> {
    const { metadata } = this.#options;
    const { image } = metadata;
    const ofPermissions = Map.groupBy(
      edits.filter(({ isNoteOnly }) => isNoteOnly !== true),
      ({ key }) => key.type,
    );
    const changes: ConfigChange[] = LINKED_PERMISSIONS.planChanges(
      image,
      edits.map(({ key, value }) => [[name, key], value]),
    );
    for (const [type, ofType] of ofPermissions) {
      const pairs = ofType.map(({ key, value }) => [key, value] as const);
      changes.push(...tableOf(type).planChanges(image, pairs));
    }
    const outcomes = changes.length === 0 ? [] : await metadata.alterConfigs(changes, WRITE_WITHIN_MS);
    const failure = outcomes.find((outcome) => outcome !== "done");
    if (failure === undefined) return;
    throw new Trouble({ code: "rights-not-copied", message: `some ACLs or quotas were not written yet (${failure})`, retryable: true });
  }
}
