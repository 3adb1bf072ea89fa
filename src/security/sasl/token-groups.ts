/**
 * The groups of a token, as the principals `Group:NAME`. A name is taken as the issuer has written it.
 *
 * If some groups cannot be read, the login still succeeds, and its list ends with `UNKNOWN_GROUPS`. The DENY of every group then applies to
 * it, because it might be in that group.
 */

const GROUP = "Group:";
/** Not of the form TYPE:NAME, so no ACL, super user or administrator can name it. */
export const UNKNOWN_GROUPS = "(unknown)";

export const isGroup = (principal: string): boolean => principal.startsWith(GROUP);
