/** The default of a broker setting in this cluster, by its name. Only releases 0.4.0 to 0.7.0 wrote an entry, for `rest.proxy.mode`. */
import { OwnResourceType } from "../own-resources.ts";
import { MetadataMap, TEXT } from "./metadata-map.ts";

export const CLUSTER_DEFAULTS = new MetadataMap<string, string>({
  type: OwnResourceType.CLUSTER_DEFAULT,
  resource: () => "",
  name: (name) => name,
  codec: TEXT,
});
