/**
 * Reads a user's groups from the claims of its OAuth token, as principals of the form `Group:NAME`. Names are used exactly as the issuer
 * has written them.
 *
 * If some groups cannot be read, the authentication still succeeds, and the user's list of groups ends with `UNKNOWN_GROUPS`. The DENY ACLs
 * of every group then apply to the user, because it might be in any of them.
 */
import { GROUP_CLAIMS } from "../../config/security/authorizer-settings.ts";
import type { Logger } from "../../telemetry/telemetry.ts";

export const GROUP_PREFIX = "Group:";
/**
 * A pseudo group which means that some of the user's groups could not be read. It is not of the form TYPE:NAME, so no ACL, super user or
 * administrator can name it.
 */
export const UNKNOWN_GROUPS = "(unknown)";
/**
 * The maximum number of groups of an authenticated user. They must fit into one message between brokers. Microsoft Entra ID sends at most
 * 200.
 */
export const MAX_GROUPS = 500;
const MAX_NAME_BYTES = 200;

/** The reasons why some of a user's groups can be unknown, each with its cause and remedy for the log. */
const GAPS = {
  omitted: [
    "the issuer has left them out, as Microsoft Entra ID does above 200",
    "let it send only the groups that are assigned to the application, or use roles",
  ],
  unreadable: [
    `a claim has something other than names of at most ${MAX_NAME_BYTES} bytes without control characters`,
    `correct the claim at the issuer, or remove it from ${GROUP_CLAIMS}`,
  ],
  "too-many": [`it has more than ${MAX_GROUPS}`, "let the issuer send only the groups that this cluster uses"],
  "cookie-full": ["they do not fit into the console's cookie", "let the provider send only the groups that this cluster uses"],
} as const;
export type GroupsGap = keyof typeof GAPS;

export interface TokenGroups {
  readonly known: readonly string[];
  /** Why some of the user's groups could not be read. It is undefined if `known` has all of them. */
  readonly gap: GroupsGap | undefined;
}

type Claims = Readonly<Record<string, unknown>>;

export const isGroup = (principal: string): boolean => principal.startsWith(GROUP_PREFIX);

/**
 * Reads a user's groups. `sources` are the sets of claims that the issuer has sent about the user. `claims` names the claims that list
 * groups, from the setting `GROUP_CLAIMS`.
 */
export function readGroups(sources: readonly Claims[], claims: readonly string[]): TokenGroups {
  const known = new Set<string>();
  let gap: GroupsGap | undefined;
  for (const claim of claims) {
    const values = sources.map((source) => findClaim(source, claim) ?? undefined).filter((value) => value !== undefined);
    if (sources.some((source) => isOmitted(source, claim))) gap = "omitted";
    for (const name of values.flat()) {
      if (typeof name !== "string" || /[\p{Cc}\p{Cs}]/u.test(name) || Buffer.byteLength(name) > MAX_NAME_BYTES) gap ??= "unreadable";
      else if (name === "" || known.has(GROUP_PREFIX + name)) continue;
      else if (known.size < MAX_GROUPS) known.add(GROUP_PREFIX + name);
      else gap ??= "too-many";
    }
  }
  return { known: [...known], gap };
}

/** Returns the list of groups for a user who has just logged in (`Who.groups`). Logs a warning if some of the user's groups are unknown. */
export function admitGroups(principal: string, { known, gap }: TokenGroups, logger: Logger): readonly string[] | undefined {
  if (gap === undefined) return known.length === 0 ? undefined : known;
  const [cause, remedy] = GAPS[gap];
  const message = `some groups of ${JSON.stringify(principal)} are unknown, so the DENY of every group applies to this session: ${cause}`;
  logger.warn("login.groups-unknown", message, { principal, reason: gap, remedy });
  return [...known, UNKNOWN_GROUPS];
}

/**
 * Finds a claim by its path. A dot either selects a nested field, as in `realm_access.roles`, or is part of a name, as in
 * `https://example.com/groups`. The longest matching name wins.
 */
function findClaim(object: unknown, path: string): unknown {
  if (typeof object !== "object" || object === null || Array.isArray(object)) return undefined;
  if (Object.hasOwn(object, path)) return (object as Claims)[path];
  for (let dot = path.lastIndexOf("."); dot > 0; dot = path.lastIndexOf(".", dot - 1)) {
    const name = path.slice(0, dot);
    const found = Object.hasOwn(object, name) ? findClaim((object as Claims)[name], path.slice(dot + 1)) : undefined;
    if (found !== undefined) return found;
  }
  return undefined;
}

/**
 * Returns whether the issuer has left this claim out of the token, although it has a value. `_claim_names` lists the claims that must be
 * fetched elsewhere (OpenID Connect Core, 5.6.2). Microsoft's `hasgroups` says the same about the claim `groups`.
 */
function isOmitted(source: Claims, claim: string): boolean {
  return (
    findClaim(source._claim_names, claim) !== undefined ||
    (claim === "groups" && (source.hasgroups === true || source.hasgroups === "true"))
  );
}
