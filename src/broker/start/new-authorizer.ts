/**
 * Refuses a start that would lock all clients out of an upgraded cluster. Up to 0.7.0, `super.users` did not turn the authorizer on. A
 * cluster from then that has no ACLs has been open, and its clients would now get an error that they do not retry.
 */
import { mistake, type Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { readAuthorizerSettings, STANDARD_AUTHORIZER } from "../../config/security/authorizer-settings.ts";
import { allows } from "../../metadata/cluster-format.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { readAcls } from "../../security/acl-store.ts";

const KEY = "authorizer.class.name";
const isEmpty = (items: Iterable<unknown>): boolean => Iterator.from(items).next().done === true;

/** Returns the error "upgrade-authorizer" if the start must be refused. */
export function findLockOut(config: Pick<Config, "get" | "getBoolean" | "isSet">, image: ClusterImage): Trouble | undefined {
  const isDerived = !config.isSet(KEY) && readAuthorizerSettings(config)?.isLogOnly === false;
  // A new cluster has no format yet either, but it has no topics.
  if (!isDerived || allows(image, "relays") || isEmpty(image.topics()) || !isEmpty(readAcls(image))) return undefined;
  return mistake(
    "upgrade-authorizer",
    "super.users or allow.everyone.if.no.acl.found=false now turns ACLs on, but this cluster has none, so its clients would be denied",
    `write ${KEY}= without a value to keep the cluster open, or set it to ${STANDARD_AUTHORIZER} (docs/security.md)`,
  );
}
