/**
 * Stores, for each relay, the leaders that it cannot reach. A relay is a broker that forwards the requests of its zone's clients
 * to leaders in other zones. Each proxy writes its own list, which is valid only for its current broker epoch. The stored value is
 * `BROKER_EPOCH;NODE_ID,NODE_ID`.
 */
import type { BrokerView, ConfigChange } from "../cluster-metadata.ts";
import { type ConfigSource, MetadataMap } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";

type Registration = Pick<BrokerView, "nodeId" | "brokerEpoch">;

export const UNREACHED = new MetadataMap<number, { brokerEpoch: number; owners: readonly number[] }>({
  type: OwnResourceType.BROKER_MARK,
  resource: String,
  name: () => "unreached",
  codec: {
    format: ({ brokerEpoch, owners }) => `${brokerEpoch};${owners.join(",")}`,
    parse(text) {
      const [epoch, owners] = text.split(";");
      return owners === undefined ? undefined : { brokerEpoch: Number(epoch), owners: owners.split(",").map(Number) };
    },
  },
});

export function readUnreached(source: ConfigSource, { nodeId, brokerEpoch }: Registration): readonly number[] {
  const stored = UNREACHED.get(source, nodeId);
  return stored?.brokerEpoch === brokerEpoch ? stored.owners : [];
}

export function changeUnreached(source: ConfigSource, { nodeId, brokerEpoch }: Registration, owners: readonly number[]): ConfigChange {
  return UNREACHED.change(source, String(nodeId), [[nodeId, owners.length === 0 ? undefined : { brokerEpoch, owners }]]);
}
