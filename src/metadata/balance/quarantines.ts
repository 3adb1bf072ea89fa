/**
 * A quarantine carries the cordon (mark) of a broker that cannot write to the object store over to its next process. A broker that is
 * failed over for that reason is started again, mostly with another node id. Only its address stays, so a registration with that address
 * gets the mark in the same slot.
 *
 * Its name is `HOST:PORT` of the first advertised listener. Its value is `BROKER_EPOCH;COUNT;BYTES`. The broker removes it with its mark.
 */
import { formatHostAndPort } from "../../base/ip-address.ts";
import type { ConfigChange } from "../cluster-metadata.ts";
import { type ConfigSource, MetadataMap } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";

export interface Quarantine {
  /** The epoch of the registration that had the fault. */
  readonly brokerEpoch: number;
  /** How often the fault was found in a row. */
  readonly count: number;
  /** The size of the write that failed. */
  readonly bytes: number;
}

interface Addressed {
  readonly listeners: readonly { readonly host: string; readonly port: number }[];
}

const RESOURCE = "addresses";
/** Most addresses never return. The oldest ones are forgotten. */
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

/** Undefined removes it. */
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
