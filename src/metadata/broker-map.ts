/**
 * The mutable table of brokers that is used while a metadata log entry is applied. It has each broker's registration, and the details of
 * its process, such as its address for other brokers (`MemberState`).
 */
import { assert } from "../base/assert.ts";
import { type BrokerState, ENTITY, type MemberState } from "./entities.ts";
import type { ImageHash } from "./image-hash.ts";
import type { RecordBodies } from "./records.ts";

export class BrokerMap {
  readonly byId: Map<number, BrokerState>;
  /**
   * Maps a node id to details of that broker's process, such as its address. An entry may be left over from before the broker last
   * registered.
   */
  readonly members: Map<number, MemberState>;
  readonly #hash: ImageHash;

  constructor(byId: ReadonlyMap<number, BrokerState>, members: ReadonlyMap<number, MemberState>, hash: ImageHash) {
    this.byId = new Map(byId);
    this.members = new Map(members);
    this.#hash = hash;
  }

  get(nodeId: number): BrokerState | undefined {
    return this.byId.get(nodeId);
  }

  all(): Iterable<BrokerState> {
    return this.byId.values();
  }

  set(broker: BrokerState): void {
    const before = this.byId.get(broker.nodeId);
    this.byId.set(broker.nodeId, broker);
    this.#hash.replace(ENTITY.broker, before, broker);
  }

  setMember({ nodeId, brokerEpoch, member }: RecordBodies["broker-member"]): void {
    assert(this.byId.get(nodeId)?.brokerEpoch === brokerEpoch, `member of broker ${nodeId} at epoch ${brokerEpoch}`);
    const before = this.members.get(nodeId);
    const after = { nodeId, brokerEpoch, member };
    this.members.set(nodeId, after);
    this.#hash.replace(ENTITY.member, before, after);
  }

  end({ nodeId, brokerEpoch }: RecordBodies["broker-ended"]): void {
    const broker = this.byId.get(nodeId);
    assert(broker !== undefined && broker.brokerEpoch === brokerEpoch, `the end of broker ${nodeId} at epoch ${brokerEpoch}`);
    this.set({ ...broker, isFenced: true });
  }

  /**
   * Removes a broker from the metadata after it has left the cluster. The entries for its WALs stay, because their volumes may be used
   * again.
   */
  remove(nodeId: number): void {
    const broker = this.byId.get(nodeId);
    assert(broker?.isFenced === true, `broker ${nodeId} is removed before its end`);
    this.byId.delete(nodeId);
    this.#hash.replace(ENTITY.broker, broker, undefined);
    const member = this.members.get(nodeId);
    if (member === undefined) return;
    this.members.delete(nodeId);
    this.#hash.replace(ENTITY.member, member, undefined);
  }
}
