/**
 * Some broker settings have a default that depends on the release from which the cluster was upgraded. This maps the name of such a setting
 * to its default in this cluster. An entry is written once (`controller/upgrade-defaults.ts`). The defaults are not stored as dynamic
 * broker configs, because AlterConfigs removes every dynamic config that its request omits.
 */
import { OwnResourceType } from "../own-resources.ts";
import { type ConfigSource, MetadataMap, TEXT } from "./metadata-map.ts";

export const CLUSTER_DEFAULTS = new MetadataMap<string, string>({
  type: OwnResourceType.CLUSTER_DEFAULT,
  resource: () => "",
  name: (name) => name,
  codec: TEXT,
});

/**
 * Returns the defaults of broker settings that were stored when the cluster was upgraded, by setting name. The result stays the same Map
 * object until one of them changes.
 */
export function getClusterDefaults(source: ConfigSource): ReadonlyMap<string, string> {
  return CLUSTER_DEFAULTS.getTexts(source, "");
}
