/**
 * Chooses the default of the setting `rest.proxy.mode`, and stores it once (decision 0061). The default depends on the release from which
 * the cluster was upgraded.
 *
 * The cluster's metadata format does not show that release, because an upgrade to 0.3.0 leaves the format at 16. The brokers' registrations
 * do show it, because each has the newest format that its broker can read. A new registration or a restore from a backup overwrites that
 * evidence. So the default is stored first, in the same metadata log entry as either change.
 */
import { REST_PROXY_MODE, type RestProxyMode } from "../config/rest-proxy-setting.ts";
import { isRunning } from "../metadata/broker-status.ts";
import type { ImageDraft } from "../metadata/image-draft.ts";
import { MEMBER_NOTES } from "../metadata/maps/broker-notes.ts";
import { CLUSTER_DEFAULTS } from "../metadata/maps/cluster-defaults.ts";
import type { RecordEditor } from "./removal-rules.ts";

/** The cluster format that release 0.3.0 was the first to read. A broker that cannot read it runs an earlier release. */
const FORMAT_OF_0_3 = 17;

export function keepUpgradeDefaults(editor: RecordEditor): void {
  const { draft } = editor;
  // A cluster at format 17 or later cannot have a broker of a release before 0.3.0. It uses the normal default of `rest.proxy.mode`, so
  // nothing needs to be stored.
  if (draft.formatLevel >= FORMAT_OF_0_3 || CLUSTER_DEFAULTS.getText(draft, REST_PROXY_MODE) !== undefined) return;
  const mode: RestProxyMode = isBefore03(draft) ? "weir-0.2" : "confluent";
  editor.add(CLUSTER_DEFAULTS.record(REST_PROXY_MODE, mode));
}

/**
 * Returns whether the cluster is being upgraded from a release before 0.3.0. That is so if any running broker has such a release. If no
 * broker is running, only the broker that registered or stopped last is checked. So a broker that left before an upgrade or a rollback does
 * not count.
 */
function isBefore03(draft: ImageDraft): boolean {
  const brokers = [...draft.brokers()]
    .sort((left, right) => left.brokerEpoch - right.brokerEpoch)
    .map((broker) => ({ broker, state: draft.getMember(broker.nodeId) ?? MEMBER_NOTES.getUncached(draft, broker.nodeId) }));
  // Brokers without process details (`state`) do not count as running. Release 0.1.0 stores no such details, and node ids that it no longer
  // uses can still look as if they were running.
  const running = brokers.filter(({ broker, state }) => isRunning(broker) && state !== undefined);
  const deciding = running.length > 0 ? running : brokers.slice(-1);
  return deciding.some(({ state }) => state === undefined || state.member.formatLevel < FORMAT_OF_0_3);
}
