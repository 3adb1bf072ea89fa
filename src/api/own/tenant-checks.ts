/** Validates a request of `weir tenant`, in which a client can send any bytes. An unknown field is rejected, not ignored. */
import { TENANT_NAME } from "../../metadata/maps/tenants.ts";
import type { TenantAnswer } from "../../protocol/tenants/tenant-call.ts";

export const MAX_ADMINS = 100;
/** The form of a tenant administrator's principal. "User:*" and "Group:*" are rejected, because wildcards match only in ACLs. */
const ADMIN = /^(?:User|Group):(?!\*$)\P{Cc}{1,255}$/u;
const LIMITS = ["partitions", "produceBytesPerSecond", "fetchBytesPerSecond", "requestPercentage", "connections"];
export const MAX_PATTERNS = 100;
/** The form of an entry in a tenant's user groups or OAuth clients. It is an exact name, or a prefix followed by a star. */
const PATTERN = /^[^\p{Cc}*]{1,200}\*?$/u;
const PATTERN_LISTS = ["addGroups", "removeGroups", "addClients", "removeClients"];

export function refuse(reason: string, message: string, remedy: string): TenantAnswer {
  return { kind: "refused", reason, message, remedy };
}

/** Validates a request that changes a tenant. Returns undefined if it is well-formed. */
export function findRequestError(request: unknown): TenantAnswer | undefined {
  const invalid = (what: string) => refuse("tenant-question-invalid", `The request has ${what}.`, "Use a client of the broker's release.");
  const isDeletion = (request as { verb?: unknown }).verb === "delete";
  const fields = isDeletion ? ["releases"] : ["settings", "adopts", "acceptsConflicts", "isDryRun"];
  if (!hasOnly(request, ["verb", "name", ...fields])) return invalid("an unknown field");
  const { verb, name, settings, adopts = false } = request;
  if (verb !== "create" && verb !== "set" && !isDeletion) return invalid("an unknown subcommand");
  if (typeof name !== "string" || !TENANT_NAME.test(name))
    return refuse("tenant-name-invalid", "The tenant's name is not valid.", "Use 1 to 32 lower-case letters and digits.");
  if (isDeletion) return typeof request.releases === "boolean" ? undefined : invalid("a wrong value of releases");
  if (!hasOnly(settings, ["addAdmins", "removeAdmins", "limits", "isClosed", ...PATTERN_LISTS])) return invalid("an unknown setting");
  const { addAdmins = [], removeAdmins = [], limits = {}, isClosed } = settings;
  if (typeof adopts !== "boolean" || (adopts && verb === "set")) return invalid("a wrong value of adopts");
  for (const flag of ["acceptsConflicts", "isDryRun"])
    if (flag in request && (request[flag] !== true || verb !== "create")) return invalid(`a wrong value of ${flag}`);
  if (isClosed !== undefined && typeof isClosed !== "boolean") return invalid("a wrong value of isClosed");
  if (!Array.isArray(addAdmins) || !Array.isArray(removeAdmins)) return invalid("administrators that are not a list");
  if (!hasOnly(limits, LIMITS)) return invalid("an unknown limit");
  const admins: unknown[] = [...addAdmins, ...removeAdmins];
  if (admins.length > 2 * MAX_ADMINS || !admins.every((admin) => typeof admin === "string" && ADMIN.test(admin))) {
    const remedy = `Name up to ${MAX_ADMINS} users or groups, such as User:${name}.alice or Group:${name}-admins, without wildcards.`;
    return refuse("tenant-admin-invalid", "The administrators are not valid.", remedy);
  }
  if (addAdmins.some((admin) => removeAdmins.includes(admin)))
    return refuse("tenant-admin-invalid", "An administrator is both added and removed.", "Choose one.");
  const lists = PATTERN_LISTS.map((list) => settings[list] ?? []);
  if (!lists.every(Array.isArray)) return invalid("groups or clients that are not a list");
  const patterns: unknown[] = lists.flat();
  if (patterns.length > 4 * MAX_PATTERNS || !patterns.every((pattern) => typeof pattern === "string" && PATTERN.test(pattern))) {
    const remedy = `Give names of up to 200 characters, or prefixes with a star at the end, such as ${name}-*.`;
    return refuse("tenant-pattern-invalid", "The groups or clients are not valid.", remedy);
  }
  for (const [limit, value] of Object.entries(limits)) {
    if (value !== null && (typeof value !== "number" || !Number.isSafeInteger(value) || value < 1))
      return refuse("tenant-limit-invalid", `The limit ${limit} is not valid.`, "Use a whole number of at least 1, or none.");
  }
  if (verb === "set" && admins.length + patterns.length + Object.keys(limits).length === 0 && isClosed === undefined)
    return refuse(
      "tenant-unchanged",
      "No change was given.",
      "Name a limit, an administrator, a group or a client. See `weir tenant set --help`.",
    );
  return undefined;
}

function hasOnly(value: unknown, keys: readonly string[]): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && Object.keys(value).every((key) => keys.includes(key));
}
