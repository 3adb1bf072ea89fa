/**
 * A cluster can have stored `rest.proxy.mode=weir-0.2`, as a dynamic setting or as its default. Its producers then mean 12.00 by the Avro
 * decimal "12", which these routes read as the bytes of 125.94. Some of their keys would also go to other partitions. No request shows
 * what it means, so nothing is produced until an operator confirms that the producers are ready.
 */
import { CLUSTER_DEFAULTS, PROXY_MODE } from "../../metadata/maps/cluster-defaults.ts";
import type { ConfigSource } from "../../metadata/maps/metadata-map.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { ProxyCodes, ProxyError } from "./proxy-errors.ts";

export function refuseStoredMode(image: ConfigSource): void {
  const mode = image.getConfigs(ConfigResourceType.BROKER, "")?.get(PROXY_MODE) ?? CLUSTER_DEFAULTS.get(image, PROXY_MODE);
  if (mode?.trim() !== "weir-0.2") return;
  const remedy = `adapt the producers as docs/upgrade.md describes, and then run "weir config set broker all ${PROXY_MODE}=confluent"`;
  throw new ProxyError(
    ProxyCodes.RETRIABLE,
    `this cluster has ${PROXY_MODE}=weir-0.2, whose decimals and keys are not supported: ${remedy}`,
  );
}
