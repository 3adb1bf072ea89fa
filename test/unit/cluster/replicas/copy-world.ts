/** A holder and its owners on the simulated network. The test decides what the metadata log says, and when the device finishes a write. */

import { Undo } from "../../../../src/broker/undo.ts";
import type { World } from "../../../../src/broker/world.ts";
import { RegionHolder, type RegionHolderOptions } from "../../../../src/cluster/replicas/region-holder.ts";
import type { ReplicaImage } from "../../../../src/cluster/replicas/replica-status.ts";
import type { StreamSide } from "../../../../src/cluster/replicas/stream-side.ts";
import { StreamSides } from "../../../../src/cluster/replicas/stream-sides.ts";
import { REGION_COUNT } from "../../../../src/config/limits.ts";
import { Bandwidth } from "../../../../src/flow/network/bandwidth.ts";
import type { SealedReplica } from "../../../../src/machine/evacuation-order.ts";
import type { BrokerState } from "../../../../src/metadata/entities.ts";
import type { ClusterImage } from "../../../../src/metadata/image.ts";
import type { RemoteWal } from "../../../../src/metadata/takeovers/takeover-state.ts";
import { reachReplica } from "../../../../src/recovery/wal-sources.ts";
import type { WalPosition } from "../../../../src/storage/types.ts";
import { listRegions } from "../../../../src/storage/wal/regions/regions.ts";
import { type ScanResult, WalScanner } from "../../../../src/storage/wal/scan.ts";
import { CLUSTER_STORE, type SideCommit } from "../../../../src/storage/wal/sides/wal-side.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../../../../src/storage/wal/wal-device.ts";
import { introduce, type SimBroker, SimPeers } from "../../peer/sim-peers.ts";
import { CLUSTER_ID, crc32c } from "../../storage/wal/wal-harness.ts";
import { JournalingWalDevice } from "../../support/journaling-wal-device.ts";
import { CommitChain, REGION_BLOCKS } from "./commit-chain.ts";

export const HOLDER_ID = 9;
export const DEVICE_BYTES = REGION_COUNT * REGION_BLOCKS * WAL_BLOCK_BYTES;
export const MEMORY_BYTES = 8 * WAL_BLOCK_BYTES;

export interface Owner {
  readonly broker: SimBroker;
  readonly chain: CommitChain;
  readonly sides: StreamSides;
}

/** What a promise has come to so far: "open", "done", or the code of its Trouble. */
export function watch(promise: Promise<unknown>): { state: string } {
  const watched = { state: "open" };
  promise.then(
    () => Object.assign(watched, { state: "done" }),
    (error: { readonly code: string }) => Object.assign(watched, { state: error.code }),
  );
  return watched;
}

export class CopyWorld {
  readonly sim = new SimPeers();
  readonly owners: Owner[] = [];
  device = new JournalingWalDevice(DEVICE_BYTES);
  broker!: SimBroker;
  holder!: RegionHolder;
  readonly #remoteWals = new Map<string, RemoteWal>();
  readonly #brokers = new Map<number, BrokerState>();
  #listeners: (() => void)[] = [];
  readonly #image: ReplicaImage = {
    clusterId: CLUSTER_ID,
    getRemoteWal: (walId) => this.#remoteWals.get(walId),
    getBroker: (nodeId) => this.#brokers.get(nodeId),
    remoteWals: () => this.#remoteWals.values(),
  };

  constructor(options: Partial<RegionHolderOptions> = {}) {
    this.startHolder(options);
  }

  /** The former process is killed. `image`: what the device holds for the new one. */
  startHolder(options: Partial<RegionHolderOptions> = {}, image = this.device.durableImage()): void {
    (this.broker as SimBroker | undefined)?.process.kill("kill");
    this.device = new JournalingWalDevice(DEVICE_BYTES, image);
    this.broker = this.sim.start(HOLDER_ID);
    this.#listeners = [];
    const holder = new RegionHolder({
      nodeId: HOLDER_ID,
      metadata: { image: this.#image, onChange: (listener) => this.#listeners.push(listener) },
      regions: listRegions(this.device, REGION_BLOCKS),
      devicePlace: "file:/wal",
      takesReplicas: true,
      prewrites: false,
      rescue: async () => true,
      onClosed: () => {},
      onBug: (error) => this.broker.process.bug(error),
      allocateRing: () => new Uint8Array(MEMORY_BYTES).fill(0xdb),
      clock: this.broker.process.clock,
      crc32c,
      logger: this.broker.logger,
      ...options,
    });
    this.holder = holder;
    this.settle(holder.start());
    this.broker.peers.onStream((ownerId, connection) => holder.accept(ownerId, connection));
    introduce([this.broker, ...this.owners.map(({ broker }) => broker)]);
  }

  /** It is registered, with side 1 in the bucket. */
  addOwner(): Owner {
    const chain = new CommitChain(this.owners.length + 1);
    const { nodeId, walId } = chain;
    const broker = this.sim.start(nodeId);
    const { peers, logger, process } = broker;
    const sides = new StreamSides({
      walId,
      metadata: { image: this.#image },
      peers,
      bandwidth: new Bandwidth(process.clock),
      clock: process.clock,
      crc32c,
      logger,
    });
    const listeners = [{ name: "PLAINTEXT", host: process.host, port: 1 }];
    this.#brokers.set(nodeId, { nodeId, walId, listeners, isFenced: false, lastSequence: 1 } as unknown as BrokerState);
    const side = { number: 1, place: { kind: "bucket", store: CLUSTER_STORE } } as const;
    this.#remoteWals.set(walId, { walId, side, listedSlot: 1, stores: [], attempt: undefined, retiredSlot: undefined });
    this.owners.push({ broker, chain, sides });
    introduce([this.broker, ...this.owners.map((owner) => owner.broker)]);
    return { broker, chain, sides };
  }

  open({ sides }: Owner, number: number): StreamSide {
    return sides.open({ number, place: { kind: "peer", nodeId: HOLDER_ID } });
  }

  /** Undefined, or the code of the refusal. */
  tryBegin(owner: Owner, number: number): unknown {
    return this.settle(this.open(owner, number).begin(owner.chain.getHeader(number)));
  }

  begin(owner: Owner, number: number): StreamSide {
    const side = this.open(owner, number);
    const refusal = this.settle(side.begin(owner.chain.getHeader(number)));
    if (refusal !== undefined) throw new Error(`side ${number} was refused: ${String(refusal)}`);
    return side;
  }

  /** An owner whose side 2 on the holder is listed, and has three commits from `first` on. */
  addListedOwner(): Owner & { readonly side: StreamSide; readonly first: WalPosition } {
    const owner = this.addOwner();
    const first = owner.chain.head;
    const side = this.begin(owner, 2);
    this.list(owner, 2);
    for (const usedBytes of [300, 9_000, 300]) this.settle(send(side, owner.chain.next(usedBytes)));
    return { ...owner, side, first };
  }

  list({ chain }: Owner, number: number, nodeId = HOLDER_ID): void {
    this.changeRemoteWal(chain.walId, { side: { number, place: { kind: "peer", nodeId } } });
  }

  /** As the registration of an evacuator does. The holder's connections do not follow, so only its own rules are seen. */
  fence({ chain: { nodeId, walId } }: Owner): void {
    this.#brokers.set(nodeId, { ...this.#brokers.get(nodeId)!, listeners: [] });
    this.changeRemoteWal(walId, { attempt: { count: 1, brokerEpoch: 9, recoveringBroker: undefined } });
  }

  /** Undefined removes the WAL. */
  changeRemoteWal(walId: string, change: Partial<RemoteWal> | undefined): void {
    if (change === undefined) this.#remoteWals.delete(walId);
    else this.#remoteWals.set(walId, { ...this.#remoteWals.get(walId)!, ...change });
    for (const listener of this.#listeners) listener();
  }

  /** A Trouble comes as its code. */
  settle(promise: Promise<unknown>): unknown {
    this.#runReactions();
    return this.sim.settle(promise);
  }

  run(forMs: number): void {
    this.#runReactions();
    this.sim.run(forMs);
  }

  /** The scheduler runs promise reactions only after an event. */
  #runReactions(): void {
    this.sim.scheduler.post(undefined, 0, "test.step", () => {});
  }

  seal({ chain }: Owner): SealedReplica | undefined {
    return this.settle(this.holder.sealReplica(chain.walId)) as SealedReplica | undefined;
  }

  /** What an evacuator reads, or the code of its Trouble. */
  scan({ chain }: Owner, copy: SealedReplica | undefined, from: WalPosition, device: WalDevice = this.device): ScanResult {
    const world = { crc32c, openWalDevice: async () => device } as unknown as World;
    const step = { world, image: this.#image as ClusterImage, broker: this.#brokers.get(chain.nodeId)!, undo: new Undo() };
    const { process, logger } = this.broker;
    const scanned = reachReplica(step, copy!).then(async ({ header, seal }) =>
      new WalScanner({ device: await seal(from), header, crc32c, clock: process.clock, logger }).scan(from),
    );
    return this.settle(scanned) as ScanResult;
  }

  /** As "node:side". */
  get held(): string[] {
    return this.holder.replicas.map(({ header }) => `${header.claimedBy?.nodeId}:${header.side.number}`);
  }
}

export async function send(side: StreamSide, commits: readonly SideCommit[]): Promise<void> {
  await Promise.all(commits.map((commit) => side.write(commit)));
}
