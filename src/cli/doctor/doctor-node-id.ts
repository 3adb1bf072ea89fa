/** `weir doctor`: whether another broker of the cluster has the node id that this machine's configuration gives to a broker. */
import { Trouble } from "../../base/trouble.ts";
import { peekHeader } from "../../broker/search/wal-search.ts";
import { type CountedBroker, findForeignId } from "../../broker/start/counted-id.ts";
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { type Check, failed, warning } from "./doctor-rows.ts";

const CHECK = "node.id";

/**
 * Checks the node id of a broker that does not run. `isCounted` is true if `brokers=N` has counted the id up. There is no row if the broker
 * chooses its id, or if its device is unreadable, which another row reports.
 */
export async function checkNodeId(config: Config, image: ClusterImage, isCounted: boolean, world: World): Promise<readonly Check[]> {
  if (!config.isSet("node.id") && !config.isSet("broker.id")) return [];
  const { walPlace } = world.describeProcess(config);
  const header = getWalKind(config.wal).path === undefined ? undefined : await peekHeader(world, walPlace);
  return header instanceof Trouble ? [] : judgeNodeId(image, { config, header, walPlace }, isCounted);
}

export function judgeNodeId(image: ClusterImage, broker: CountedBroker, isCounted: boolean): readonly Check[] {
  const foreign = isCounted ? findForeignId(image, broker) : undefined;
  if (foreign !== undefined) return [(foreign.isInUse ? failed : warning)(CHECK, foreign.message, foreign.remedy)];
  const { config, header } = broker;
  const other = image.getBroker(config.nodeId);
  if (other === undefined || !isRunning(other) || other.walId === header?.walId) return [];
  const { host, port } = other.listeners[0]!;
  // A WAL without a device is new at each start. So only the address shows that the registration is this broker's own, from before a crash.
  if (header === undefined && config.advertisedListeners.some((own) => own.host === host && own.port === port)) return [];
  // This is only a warning, because this machine may be meant to replace the other one.
  const detail = `node.id=${config.nodeId} is registered for the broker at ${host}:${port}, which has another WAL and has not stopped`;
  return [warning(CHECK, detail, "unless this machine replaces that broker, give it other ids as docs/scaling.md#node-ids describes")];
}
