/**
 * A quarantine keeps a broker that cannot write to the object store cordoned across a restart.
 *
 * 1. Broker 3 at 10.0.0.7:9092 cannot write to the bucket. It is cordoned with the mark `unwritable`, and is failed over.
 * 2. The process is started again, usually with another node id, such as 8. Only its address is the same.
 * 3. The quarantine of 10.0.0.7:9092 gives broker 8 the same mark, in the log entry that registers it.
 *
 * An entry's name is `HOST:PORT` of the first advertised listener, and its value is `BROKER_EPOCH;COUNT;BYTES`. The broker removes the
 * entry together with its mark.
 */
import { formatHostAndPort } from "../../base/ip-address.ts";
import type { ConfigChange } from "../cluster-metadata.ts";
import { type ConfigSource, MetadataMap } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";

export interface Quarantine {
  /** The broker epoch that the cordoned broker had when its writes to the object store failed. */
  readonly brokerEpoch: number;
  /** How many times in a row a broker at this host and port was found unable to write to the object store. */
  readonly count: number;
  /** The size of the write to the object store whose failure caused the broker to be cordoned. */
  readonly bytes: number;
}

interface Addressed {
  readonly listeners: readonly { readonly host: string; readonly port: number }[];
}

const RESOURCE = "addresses";
/**
 * The metadata remembers the addresses of brokers that could not write to the object store, so that they stay cordoned after a restart. At
 * most this many addresses are kept, and the oldest are dropped first, because most are never used again.
 */
const MAX_ADDRESSES = 64;

export const QUARANTINES = new MetadataMap<string, Quarantine>({
  type: OwnResourceType.QUARANTINE,
  resource: () => RESOURCE,
  name: (address) => address,
  codec: { format: ({ brokerEpoch, count, bytes }) => `${brokerEpoch};${count};${bytes}`, parse },
});

export function readQuarantine(source: ConfigSource, broker: Addressed): Quarantine | undefined {
  return QUARANTINES.get(source, addressOf(broker));
}

/**
 * Returns the metadata change that keeps a broker's host and port cordoned across restarts, because the broker could not write to the
 * object store. If `quarantine` is undefined, the change lifts that cordon.
 */
export function changeQuarantine(source: ConfigSource, broker: Addressed, quarantine: Quarantine | undefined): ConfigChange {
  const own = addressOf(broker);
  const forgotten = [...QUARANTINES.getTexts(source, RESOURCE)]
    .filter(([address]) => address !== own)
    .sort(([, left], [, right]) => parse(right).brokerEpoch - parse(left).brokerEpoch)
    .slice(quarantine === undefined ? MAX_ADDRESSES : MAX_ADDRESSES - 1)
    .map(([address]) => [address, undefined] as const);
  return QUARANTINES.change(source, RESOURCE, [[own, quarantine], ...forgotten]);
}

function addressOf({ listeners: [first] }: Addressed): string {
  return first === undefined ? "" : formatHostAndPort(first.host, first.port);
}

function parse(value: string): Quarantine {
  const [brokerEpoch = 0, count = 1, bytes = 0] = value.split(";").map(Number);
  return { brokerEpoch, count, bytes };
}
