/** Which authorizer checks what clients do, and its settings. Weir implements the rules of Kafka's StandardAuthorizer and no other. */
import { hideSecrets } from "../../base/hide-secrets.ts";
import { mistake, type Trouble } from "../../base/trouble.ts";
import type { Config } from "../config.ts";

export const STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/**
 * Kafka with ZooKeeper has the other two classes. They have the same rules and settings, and differ in where they store the ACLs (KIP-504,
 * KIP-801).
 */
const ACL_AUTHORIZERS: ReadonlySet<string> = new Set([
  STANDARD_AUTHORIZER,
  "kafka.security.authorizer.AclAuthorizer",
  "kafka.security.auth.SimpleAclAuthorizer",
]);
const CLASS_NAME = "authorizer.class.name";
const SUPER_USERS = "super.users";
const ALLOW_EVERYONE = "allow.everyone.if.no.acl.found";
const LOG_ONLY = "authorizer.log.only";
export const GROUP_CLAIMS = "authorizer.groups.claims";

export interface AuthorizerSettings {
  /** Principals that may do everything: "User:admin", "Group:kafka-admins". */
  readonly superUsers: ReadonlySet<string>;
  /** Whether access to a resource without any ACL is allowed. */
  readonly isAllowedWithoutAcl: boolean;
  /** If true, denials are only logged, and nothing is denied. */
  readonly isLogOnly: boolean;
}

/** Returns undefined if there is no authorizer. Throws Trouble "config-bad-value" for unsupported values. */
export function readAuthorizerSettings(config: Pick<Config, "get" | "getBoolean">): AuthorizerSettings | undefined {
  const className = config.get(CLASS_NAME);
  if (className === "") return undefined;
  if (!ACL_AUTHORIZERS.has(className)) {
    const remedy = `set ${CLASS_NAME}=${STANDARD_AUTHORIZER}, which checks ACLs with Kafka's rules, or leave it empty to give every client full access`;
    throw refuse(`Weir cannot run the authorizer ${CLASS_NAME}=${hideSecrets(className)}`, remedy);
  }
  return {
    superUsers: new Set(listSuperUsers(config.get(SUPER_USERS))),
    isAllowedWithoutAcl: config.getBoolean(ALLOW_EVERYONE),
    isLogOnly: config.getBoolean(LOG_ONLY),
  };
}

/** Returns the names of the OAuth token claims that list the user's groups, from `authorizer.groups.claims`. */
export const listGroupClaims = (config: Pick<Config, "getList">): readonly string[] => config.getList(GROUP_CLAIMS);

/** Returns the default of `authorizer.class.name`. Without an authorizer, settings that ask for restrictions would restrict nobody. */
export function getDefaultAuthorizer(config: Pick<Config, "get" | "getStatic">): string {
  return config.get(SUPER_USERS) !== "" || config.getStatic(ALLOW_EVERYONE) === "false" ? STANDARD_AUTHORIZER : "";
}

/** Throws Trouble "config-bad-value" if a config provider has turned the authorizer off. Only the operator's own empty value means that. */
export function refuseEmptiedAuthorizer(config: Pick<Config, "get" | "isSet" | "isIndirect">): void {
  const deciding = config.isSet(CLASS_NAME) ? CLASS_NAME : SUPER_USERS;
  if (config.get(CLASS_NAME) !== "" || !config.isIndirect(deciding)) return;
  const remedy = `set ${CLASS_NAME}=${STANDARD_AUTHORIZER}; if every client is meant to have full access, write ${CLASS_NAME}= without a value`;
  throw refuse(`a config provider returned an empty ${deciding}`, remedy);
}

/** Parses `super.users`. Its entries are separated by semicolons, because distinguished names contain commas. */
function listSuperUsers(text: string): readonly string[] {
  const names = text
    .split(";")
    .map((name) => name.trim())
    .filter((name) => name !== "");
  const wrong = names.find((name) => !/^[^:]+:./.test(name));
  if (wrong !== undefined)
    throw refuse(
      `${SUPER_USERS} names ${JSON.stringify(hideSecrets(wrong))}`,
      "write each as TYPE:NAME, for example User:admin;User:operator",
    );
  return names;
}

function refuse(message: string, remedy: string): Trouble {
  return mistake("config-bad-value", message, remedy);
}
