/** The default of a broker setting in this cluster, by its name. The only entry is for `rest.proxy.mode`. */
import type { ImageDraft } from "../image-draft.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";
import { MEMBER_NOTES } from "./broker-notes.ts";
import { MetadataMap, TEXT } from "./metadata-map.ts";

export const CLUSTER_DEFAULTS = new MetadataMap<string, string>({
  type: OwnResourceType.CLUSTER_DEFAULT,
  resource: () => "",
  name: (name) => name,
  codec: TEXT,
});

export const PROXY_MODE = "rest.proxy.mode";
/** The newest format that the brokers of release 0.2.0 have registered. Only that release had the mode `weir-0.2` without storing it. */
const FORMAT_OF_0_2 = 16;

/**
 * Stores the mode `weir-0.2` if the last broker to register or stop ran release 0.2.0 (`console/rest-proxy/stored-mode.ts`). The next
 * registration overwrites that evidence, so a migration and a restore call this first.
 */
export function listProxyModeRecords(draft: ImageDraft): readonly MetadataRecord[] {
  const last = [...draft.brokers()].sort((left, right) => left.brokerEpoch - right.brokerEpoch).at(-1);
  const state = last && (draft.getMember(last.nodeId) ?? MEMBER_NOTES.get(draft, last.nodeId));
  const isUnstored = state?.member.formatLevel === FORMAT_OF_0_2 && CLUSTER_DEFAULTS.get(draft, PROXY_MODE) === undefined;
  return isUnstored ? [CLUSTER_DEFAULTS.record(PROXY_MODE, "weir-0.2")] : [];
}
