/**
 * The mutable table of the brokers' WALs that is used while a metadata log entry is applied. The class asserts that a WAL always belongs to
 * the same node id. It also asserts that the WAL's epoch, and the position up to which it is uploaded, never decrease.
 */
import { assert } from "../../base/assert.ts";
import { ENTITY, type WalState } from "../entities.ts";
import type { ImageHash } from "../image-hash.ts";
import type { StoredWalPosition } from "../record-parts.ts";
import type { RecordBodies } from "../records.ts";

export class WalMap {
  readonly byId: Map<string, WalState>;
  readonly #hash: ImageHash;

  constructor(byId: ReadonlyMap<string, WalState>, hash: ImageHash) {
    this.byId = new Map(byId);
    this.#hash = hash;
  }

  get(walId: string): WalState | undefined {
    return this.byId.get(walId);
  }

  register(walId: string, nodeId: number): void {
    const wal = this.byId.get(walId);
    assert(wal === undefined || wal.nodeId === nodeId, `WAL ${walId} belongs to broker ${wal?.nodeId}, not ${nodeId}`);
    if (wal !== undefined) return;
    this.#set({ walId, nodeId, walEpoch: 0, sealedLsn: 0, committed: { lsn: 0, predecessorChecksum: 0, walEpoch: 0 } });
  }

  open({ walId, nodeId, walEpoch, sealedLsn }: RecordBodies["wal-opened"]): void {
    const wal = this.byId.get(walId);
    assert(wal !== undefined && wal.nodeId === nodeId, `WAL ${walId} of broker ${nodeId} is not registered`);
    assert(walEpoch > wal.walEpoch, `epoch ${walEpoch} of WAL ${walId} after ${wal.walEpoch}`);
    assert(sealedLsn >= wal.committed.lsn, `WAL ${walId} sealed at ${sealedLsn}, below its committed ${wal.committed.lsn}`);
    this.#set({ ...wal, walEpoch, sealedLsn });
  }

  commit(walId: string, committed: StoredWalPosition): void {
    const wal = this.#require(walId);
    assert(committed.lsn >= wal.committed.lsn, `committed LSN ${committed.lsn} of WAL ${walId} after ${wal.committed.lsn}`);
    this.#set({ ...wal, committed });
  }

  remove(walId: string): void {
    this.#hash.replace(ENTITY.wal, this.#require(walId), undefined);
    this.byId.delete(walId);
  }

  #require(walId: string): WalState {
    const wal = this.byId.get(walId);
    assert(wal !== undefined, `WAL ${walId} is not registered`);
    return wal;
  }

  #set(wal: WalState): void {
    const before = this.byId.get(wal.walId);
    this.byId.set(wal.walId, wal);
    this.#hash.replace(ENTITY.wal, before, wal);
  }
}
