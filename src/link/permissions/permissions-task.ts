/**
 * Copies the ACLs and quotas of a link's source cluster. It does so once before the link copies its first topic, and continuously with
 * `--acls follow`. It copies all of them, even if the link copies only a few topics. One reason is that the ACLs of groups and
 * transactional ids belong to no topic. The other is that a topic which is added to the link later must not be unprotected.
 * `tenants/narrow-permissions.ts` keeps them from affecting other tenants.
 *
 * The link never changes an ACL or quota that a user has set in this cluster. To recognize its own copies, it stores a note with each one.
 */

import { Trouble } from "../../base/trouble.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { ClusterMetadata, ConfigChange } from "../../metadata/cluster-metadata.ts";
import type { LinkEditor } from "../../metadata/links/link-edits.ts";
import { LINKS, type Link } from "../../metadata/links/link-maps.ts";
import { listOtherTenants } from "../../metadata/links/link-scope.ts";
import { LINKED_PERMISSIONS, listLinkedPermissions, type Right, type RightKey } from "../../metadata/links/linked-permissions.ts";
import { MetadataMap, TEXT } from "../../metadata/maps/metadata-map.ts";
import { OwnResourceType } from "../../metadata/own-resources.ts";
import { Permission } from "../../security/acl.ts";
import { ACLS, parseEntry } from "../../security/acl-store.ts";
import { AclResource, type Authorizer } from "../../security/authorizer.ts";
import { QUOTAS } from "../../security/quota-entity.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { LinkTask, TaskReport } from "../link-ports.ts";
import { type NarrowedPermissions, narrowPermissions, type Permissions } from "../tenants/narrow-permissions.ts";
import { updateOwnTenants } from "../tenants/own-tenants.ts";
import { describeMissingTenants, readMissingTenants, tryReadMembership } from "./missing-tenants.ts";
import { findAclObstacle, idOf, itemsOf, readSourceAcls, readSourceQuotas, toRight, warnOfLeftPermissions } from "./source-permissions.ts";

export interface PermissionsTaskOptions {
  readonly metadata: Pick<ClusterMetadata, "image" | "alterConfigs">;
  readonly editor: LinkEditor;
  readonly authorizer: Pick<Authorizer, "isEnabled">;
  readonly logger: Logger;
}

/**
 * A change of one ACL or quota that a cluster link copies. An undefined value removes it. `isNoteOnly` is set if somebody else has changed
 * the ACL or quota in this cluster. The edit then leaves it as it is, and only removes the note that marks it as copied by the link.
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
  return key.type === OwnResourceType.ACL && (parseEntry(key.name).permission === Permission.ALLOW) === (value !== undefined);
}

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
    const added = link.acls === "follow" ? [...listLinkedPermissions(metadata.image, link.name)].filter(isListed) : [];
    const edits = this.#planAllowedEdits(narrowed, added).sort((left, right) => Number(isWidening(left)) - Number(isWidening(right)));
    for (let at = 0; at < edits.length; at += EDITS_PER_WRITE) {
      if (signal.aborted || !this.#isDue(link)) return {};
      await this.#write(link, edits.slice(at, at + EDITS_PER_WRITE));
    }
    if (edits.length > 0) {
      const removed = edits.filter(({ value }) => value === undefined).length;
      const fields = { link: link.name, set: edits.length - removed, removed };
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
    return !link.hasCopiedRights || (acls === "follow" && !link.hasSwitched);
  }

  #planAllowedEdits({ withheld, ...wanted }: NarrowedPermissions, added: readonly Right[]): Edit[] {
    const { image } = this.#options.metadata;
    const untouched = new Set(toRights(withheld).map(idOf));
    const edits = this.#planEdits(toRights(wanted), added).filter(({ key }) => !untouched.has(idOf(key)));
    // If one of the source's DENY ACLs is not copied, skip all edits that grant more access. Without that DENY, they could allow more here
    // than at the source.
    const lacksDenial = withheld.acls.some(
      (acl) => acl.permission === Permission.DENY && acl.resourceType !== AclResource.CLUSTER && ACLS.get(image, acl) === undefined,
    );
    return lacksDenial ? edits.filter((edit) => !isWidening(edit)) : edits;
  }

  #planEdits(wanted: readonly Right[], added: readonly Right[]): Edit[] {
    const { image } = this.#options.metadata;
    const getPresent = ({ type, resource, name }: RightKey): string | undefined => image.getConfigs(type, resource)?.get(name);
    const missing = new Map(wanted.map((each) => [idOf(each), each]));
    const edits: Edit[] = [];
    for (const key of added) {
      const [value, present] = [missing.get(idOf(key))?.value, getPresent(key)];
      if (present === undefined && value !== undefined) continue;
      if (present !== key.value) edits.push({ key, value: undefined, isNoteOnly: true });
      else if (value !== present) edits.push({ key, value });
    }
    for (const key of missing.values()) if (getPresent(key) === undefined) edits.push({ key, value: key.value });
    return edits;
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
