/** Small facts about each broker in the metadata log, by node id, such as that it has stopped with an empty WAL. */
import { ByteReader, ByteWriter } from "../byte-codec.ts";
import type { BrokerState, MemberState } from "../entities.ts";
import { OwnResourceType } from "../own-resources.ts";
import { MEMBER } from "../record-parts.ts";
import { type Codec, type ConfigSource, MetadataMap, NUMBER, TEXT } from "./metadata-map.ts";

function declareNote<Value>(name: string, codec: Codec<Value>): MetadataMap<number, Value> {
  return new MetadataMap({ type: OwnResourceType.BROKER_NOTE, resource: String, name: () => name, codec });
}

/**
 * Under the first cluster format, a registration describes its process here. A note of the broker's present epoch proves that its process
 * reads format 2. When the format rises, the notes become `broker-member` records.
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
 * A clean stop leaves the broker epoch of its sign-off here, under every format. The note is true while that sign-off is the broker's
 * newest registration, whichever release comes next.
 */
export const EMPTY_WAL_NOTES = declareNote("empty-wal", NUMBER);

/** The mark of the broker's `delegation.token.secret.key` (`cluster/token-keys.ts`). */
export const TOKEN_KEY_NOTES = declareNote("token-key", TEXT);

/** Whether nothing of the broker's partitions lies in its WAL alone. */
export function isEmptyWalNoted(source: ConfigSource, { nodeId, brokerEpoch }: BrokerState): boolean {
  return EMPTY_WAL_NOTES.getText(source, nodeId) === String(brokerEpoch);
}
