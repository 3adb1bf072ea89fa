/**
 * The default of `authorizer.class.name` follows `super.users`. This refuses a start at which that default would change who may use a
 * cluster, although nobody has asked for that.
 */
import { mistake, type Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { readAuthorizerSettings, STANDARD_AUTHORIZER } from "../../config/security/authorizer-settings.ts";
import { allows } from "../../metadata/cluster-format.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { readAcls } from "../../security/acl-store.ts";

const KEY = "authorizer.class.name";
const isEmpty = (items: Iterable<unknown>): boolean => Iterator.from(items).next().done === true;

/** Returns the error "authorizer-missing" or "upgrade-authorizer" if the start must be refused. */
export function findAuthorizerChange(config: Pick<Config, "get" | "getBoolean" | "isSet">, image: ClusterImage): Trouble | undefined {
  if (config.isSet(KEY)) return undefined;
  const [settings, hasAcls] = [readAuthorizerSettings(config), !isEmpty(readAcls(image))];
  const remedy = `set ${KEY}=${STANDARD_AUTHORIZER} to enforce ACLs, or write it without a value to give every client full access`;
  if (allows(image, "relays")) {
    const message = `this cluster has ACLs, but neither super.users nor ${KEY} is set, so every client could do everything`;
    return settings === undefined && hasAcls ? mistake("authorizer-missing", message, remedy) : undefined;
  }
  // Up to 0.7.0, `super.users` did not turn the authorizer on. A new cluster has no format yet either, but it has no topics.
  const deniesAll = settings !== undefined && !settings.isLogOnly && !settings.isAllowedWithoutAcl && !hasAcls;
  const message =
    "super.users or allow.everyone.if.no.acl.found=false now turns ACLs on, but this cluster has none, so its clients would be denied";
  return deniesAll && !isEmpty(image.topics()) ? mistake("upgrade-authorizer", message, remedy) : undefined;
}
