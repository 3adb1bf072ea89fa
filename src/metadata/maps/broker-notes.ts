/**
 * Small facts about each broker that the metadata log stores by node id. One example is that the broker has stopped with all records of its
 * WAL uploaded.
 */
import { ByteReader, ByteWriter } from "../byte-codec.ts";
import type { BrokerState, MemberState } from "../entities.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MEMBER } from "../record-parts.ts";
import { type Codec, type ConfigSource, MetadataMap, NUMBER, TEXT } from "./metadata-map.ts";

function declareNote<Value>(name: string, codec: Codec<Value>): MetadataMap<number, Value> {
  return new MetadataMap({ type: OwnResourceType.BROKER_NOTE, resource: String, name: () => name, codec });
}

/**
 * Maps each broker to the details of its process, such as its address. Only a cluster of format 1 has these entries. Its migration converts
 * them to `broker-member` records.
 */
export const MEMBER_NOTES = declareNote<MemberState>("member", {
  format(state) {
    const writer = new ByteWriter();
    MEMBER.write(writer, state);
    return Buffer.from(writer.view()).toString("base64url");
  },
  parse: (text) => MEMBER.read(new ByteReader(Buffer.from(text, "base64url"))),
});

/**
 * Records which brokers have stopped with their whole WAL uploaded. Each stores its last broker epoch here. The entry is valid only while
 * that is still the broker's newest epoch. So any restart invalidates it.
 */
export const EMPTY_WAL_NOTES = declareNote("empty-wal", NUMBER);

/**
 * Stores a fingerprint of each broker's `delegation.token.secret.key`, so that brokers can compare their keys (`cluster/token-keys.ts`).
 */
export const TOKEN_KEY_NOTES = declareNote("token-key", TEXT);

/**
 * A broker stores the WAL replicas of other brokers in regions of its device. This maps each broker to the size of such a region, as
 * "BROKER_EPOCH BYTES". The entry is valid only while the broker has that epoch.
 */
export const REGION_NOTES = declareNote<{ readonly brokerEpoch: number; readonly regionBytes: number }>("region-bytes", {
  format: ({ brokerEpoch, regionBytes }) => `${brokerEpoch} ${regionBytes}`,
  parse(text) {
    const match = /^(\d+) ([1-9]\d*)$/.exec(text);
    return match === null ? undefined : { brokerEpoch: Number(match[1]), regionBytes: Number(match[2]) };
  },
});

/**
 * The address to which a broker's `http.listener` is bound. Port 0 means that the broker has no HTTP listener. `machine` is the host name
 * or address at which other brokers reach this broker.
 */
export interface HttpAddress {
  readonly machine: string;
  readonly host: string;
  readonly port: number;
}

/**
 * Maps each broker to its HTTP address, stored as "BROKER_EPOCH PORT MACHINE HOST". The entry is kept after a failed broker's registration
 * is removed, because monitoring still needs the address.
 */
export const HTTP_NOTES = declareNote<HttpAddress & { readonly brokerEpoch: number }>("http", {
  format: ({ brokerEpoch, port, machine, host }) => `${brokerEpoch} ${port} ${machine} ${host}`,
  parse(text) {
    const match = /^(\d+) (\d+) (\S+) (\S*)$/.exec(text);
    return match === null ? undefined : { brokerEpoch: Number(match[1]), port: Number(match[2]), machine: match[3]!, host: match[4]! };
  },
});

/** Returns whether the broker has stopped cleanly, so that its WAL holds no record that was not uploaded. */
export function isEmptyWalNoted(source: ConfigSource, { nodeId, brokerEpoch }: BrokerState): boolean {
  return EMPTY_WAL_NOTES.getText(source, nodeId) === String(brokerEpoch);
}
