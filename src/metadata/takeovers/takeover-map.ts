/**
 * The mutable failover state (`TakeoverState`) that is used while a metadata log entry is applied. The class asserts three rules:
 * - A WAL's successive remote replicas (sides) get increasing numbers. After replica 3, the log cannot name replica 2.
 * - A WAL's replica cannot change once a failover has begun. So every attempt recovers from the same replica.
 * - A WAL that was retired, after all its records were uploaded, is never used again.
 */
import { assert } from "../../base/assert.ts";
import { CLUSTER_STORE } from "../../storage/wal/sides/wal-side.ts";
import { ENTITY } from "../entities.ts";
import type { ImageHash } from "../image-hash.ts";
import type { RecordBodies, TakeoverRecord } from "../records.ts";
import type { RemoteWal, Suspicion, TakeoverState } from "./takeover-state.ts";

export class TakeoverMap {
  /**
   * The part of the cluster's metadata that tracks failovers. A change creates a new object instead of modifying this one. So successive
   * versions of the metadata can share the object until a log entry changes it.
   */
  state: TakeoverState;
  readonly #hash: ImageHash;
  readonly #slot: number;

  constructor(state: TakeoverState, hash: ImageHash, slot: number) {
    this.state = state;
    this.#hash = hash;
    this.#slot = slot;
  }

  apply(record: TakeoverRecord): void {
    switch (record.type) {
      case "side-listed":
        this.#listSide(record);
        return;
      case "broker-suspected": {
        const { type: _, ...accusation } = record;
        assert(!this.state.suspicions.has(record.nodeId), `broker ${record.nodeId} is suspected twice`);
        this.#setSuspicion(record.nodeId, { ...accusation, slot: this.#slot });
        return;
      }
      case "suspicion-closed":
        this.closeSuspicion(record.nodeId);
        return;
      case "takeover-begun": {
        const remoteWal = this.#requireInUse(record.walId);
        const attempt = { count: (remoteWal.attempt?.count ?? 0) + 1, brokerEpoch: this.#slot, recoveringBroker: record.recoveringBroker };
        this.#setRemoteWal(record.walId, { ...remoteWal, attempt });
        return;
      }
      case "wal-retired":
        this.#setRemoteWal(record.walId, { ...this.#requireInUse(record.walId), retiredSlot: this.#slot });
        return;
      case "wal-removed": {
        const remoteWal = this.state.remoteWals.get(record.walId);
        assert(remoteWal === undefined || remoteWal.retiredSlot !== undefined, `WAL ${record.walId} is removed before it is retired`);
        this.#setRemoteWal(record.walId, undefined);
        return;
      }
    }
  }

  /**
   * Withdraws another broker's report that the broker `nodeId` is unresponsive, if there is such a report. A report is also withdrawn when
   * the reported broker registers again or leaves the cluster.
   */
  closeSuspicion(nodeId: number): void {
    if (this.state.suspicions.has(nodeId)) this.#setSuspicion(nodeId, undefined);
  }

  noteRemoved(nodeId: number): void {
    const before = this.state.removedNodeId;
    if (nodeId <= before) return;
    this.#hash.replace(ENTITY.removedNodeId, before || undefined, nodeId || undefined);
    this.state = { ...this.state, removedNodeId: nodeId };
  }

  #listSide({ walId, side }: RecordBodies["side-listed"]): void {
    const before = this.state.remoteWals.has(walId) ? this.#requireInUse(walId) : undefined;
    assert(side.number > (before?.side.number ?? 0), `side ${side.number} of WAL ${walId} after ${before?.side.number}`);
    assert(before?.attempt === undefined, `WAL ${walId} changes sides during its takeover`);
    const stores = new Set(before?.stores);
    if (side.place.kind === "bucket" && side.place.store !== CLUSTER_STORE) stores.add(side.place.store);
    this.#setRemoteWal(walId, { walId, side, listedSlot: this.#slot, stores: [...stores], attempt: undefined, retiredSlot: undefined });
  }

  #requireInUse(walId: string): RemoteWal {
    const remoteWal = this.state.remoteWals.get(walId);
    assert(remoteWal !== undefined && remoteWal.retiredSlot === undefined, `WAL ${walId} is retired, or has no remote side`);
    return remoteWal;
  }

  #setRemoteWal(walId: string, remoteWal: RemoteWal | undefined): void {
    this.#hash.replace(ENTITY.remoteWal, this.state.remoteWals.get(walId), remoteWal);
    this.state = { ...this.state, remoteWals: withEntry(this.state.remoteWals, walId, remoteWal) };
  }

  #setSuspicion(nodeId: number, suspicion: Suspicion | undefined): void {
    this.#hash.replace(ENTITY.suspicion, this.state.suspicions.get(nodeId), suspicion);
    this.state = { ...this.state, suspicions: withEntry(this.state.suspicions, nodeId, suspicion) };
  }
}

function withEntry<Key, Value>(map: ReadonlyMap<Key, Value>, key: Key, value: Value | undefined): ReadonlyMap<Key, Value> {
  const copy = new Map(map);
  if (value === undefined) copy.delete(key);
  else copy.set(key, value);
  return copy;
}
