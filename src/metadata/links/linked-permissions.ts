/**
 * Stores which ACLs and quotas in this cluster a cluster link has copied from its source cluster. When the source's ACLs or quotas change
 * later, the link updates or removes only those that it has copied.
 */

import { MetadataMap, type ResourceSource, TEXT } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";

/** Identifies one ACL or one quota. The metadata stores both like configs, under a resource type, a resource name and a config name. */
export interface RightKey {
  readonly type: number;
  readonly resource: string;
  readonly name: string;
}

export interface Right extends RightKey {
  readonly value: string;
}

/** The value in `LINKED_PERMISSIONS` of an ACL or quota that the source has, and that a user has set, changed or removed in this cluster. */
export const SET_HERE = "own";

/**
 * A cluster link copies ACLs and quotas from another cluster. This map stores the value that a link has written to this cluster, by link
 * name and by ACL or quota.
 */
export const LINKED_PERMISSIONS = new MetadataMap<readonly [link: string, right: RightKey], string>({
  type: OwnResourceType.LINKED_RIGHT,
  resource: ([link, { type, resource }]) => JSON.stringify([link, type, resource]),
  name: ([, { name }]) => name,
  codec: TEXT,
});

export function isResourceOfLink(stored: string, link: string): boolean {
  return stored.startsWith(`[${JSON.stringify(link)},`);
}

export function* listLinkedPermissions(source: ResourceSource, link: string): Generator<Right> {
  for (const stored of LINKED_PERMISSIONS.resources(source).filter((each) => isResourceOfLink(each, link))) {
    const [, type, resource] = JSON.parse(stored) as [string, number, string];
    for (const [name, value] of LINKED_PERMISSIONS.getTexts(source, stored)) yield { type, resource, name, value };
  }
}

export function listCopiedPermissions(source: ResourceSource, link: string): Right[] {
  return [...listLinkedPermissions(source, link)].filter(({ value }) => value !== SET_HERE);
}
