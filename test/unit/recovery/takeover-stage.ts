/** A failed broker, its device and its side, for `planTakeover`. The metadata and the machine are stand-ins, and a wait takes no real time. */
import { mistake, Trouble } from "../../../src/base/trouble.ts";
import { Undo } from "../../../src/broker/undo.ts";
import type { EvacuationOrder } from "../../../src/machine/evacuation-order.ts";
import { FORMAT_LEVELS } from "../../../src/metadata/cluster-format.ts";
import type { TakeoverAttempt } from "../../../src/metadata/takeovers/takeover-state.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { ScopedStore } from "../../../src/objectstore/scoped-store.ts";
import { apiVersionsApi, newApiVersionsResponse } from "../../../src/protocol/messages/api-versions.ts";
import { Writer } from "../../../src/protocol/writer.ts";
import { type PlanStep, planTakeover, type TakeoverPlan } from "../../../src/recovery/takeover-plan.ts";
import { writeBothHeaders } from "../../../src/storage/wal/header-store.ts";
import { MemoryWalDevice } from "../../../src/storage/wal/memory-wal-device.ts";
import { BLANK_POSITION, formatWal } from "../../../src/storage/wal/open-wal.ts";
import { sideHeaderKey } from "../../../src/storage/wal/sides/bucket-keys.ts";
import { CLUSTER_STORE } from "../../../src/storage/wal/sides/wal-side.ts";
import { encodeHeader } from "../../../src/storage/wal/wal-format.ts";
import { crc32c } from "../storage/wal/wal-harness.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";

const CLUSTER_ID = "cluster";
const WAL_ID = "AAAAAAAAAAAAAAAAAAAAAg";
const DEVICE_PLACE = "file:/wal";
const LISTENERS = [{ host: "broker", port: 9092, securityProtocol: "PLAINTEXT" }];
const NODE_ID = 2;
const BROKER_EPOCH = 40;
export const SIDE_NUMBER = 3;
export const SIDE_WAIT_MS = 2_000;
/** The slots of the suspicion that a verdict names, and of the one that the plan writes. */
export const SLOTS = { verdict: 50, own: 60 };
export const RECOVERING_BROKER = { nodeId: 1, brokerEpoch: 30 };

const VERDICT = { recoveringBroker: RECOVERING_BROKER, brokerEpoch: BROKER_EPOCH, suspicionSlot: SLOTS.verdict };
const ORDERS = {
  plain: {},
  doubting: { doubtsDevice: true },
  sure: { verdict: VERDICT },
  unsure: { verdict: { ...VERDICT, needsFreeLock: true } },
} satisfies Record<string, Partial<EvacuationOrder>>;

export const CHOICES = {
  caller: ["plain", "doubting", "sure", "unsure"],
  device: ["free", "held", "elsewhere", "foreign"],
  side: ["none", "readable", "deleted", "on a lost peer"],
  broker: ["silent", "responds in the log", "responds at its address", "signed off", "process gone"],
  wal: ["used", "never opened", "without partitions"],
  isRepeat: [false, true],
} as const;

export type Situation = { readonly [Key in keyof typeof CHOICES]: (typeof CHOICES)[Key][number] };

/** A sleep moves the time on at once. */
class HastyClock extends ManualClock {
  onSleep = (): void => {};

  override async sleep(delayMs: number): Promise<void> {
    this.standStill(delayMs);
    this.onSleep();
  }
}

async function makeDevice(walId: string) {
  const device = new MemoryWalDevice(16 * 1024 ** 2);
  const formatted = await formatWal(device, crc32c, new SeededRandom(1), { walId, regionBlocks: 0 });
  const header = await writeBothHeaders(device, crc32c, { ...formatted, claimedBy: { clusterId: CLUSTER_ID, nodeId: NODE_ID } });
  // All situations share it, so it stays open.
  return { header, device: Object.assign(device, { close: async () => {} }) };
}

const [own, foreign] = await Promise.all([makeDevice(WAL_ID), makeDevice("AAAAAAAAAAAAAAAAAAAAAw")]);
const config = fakeConfig();

function encodeOwnResponse(): Uint8Array {
  const writer = new Writer();
  writer.writeInt32(0);
  writer.writeInt32(1);
  apiVersionsApi.writeResponse(writer, newApiVersionsResponse(), 5);
  const frame = Buffer.from(writer.toBytes());
  frame.writeInt32BE(frame.length - 4);
  return frame;
}

export class TakeoverStage {
  readonly clock = new HastyClock();
  /** How the plan has asked the broker for a sign of life. */
  readonly questions: ("address" | "suspicion")[] = [];
  /** That of another process. */
  attempt: Partial<TakeoverAttempt> | undefined;
  /** The broker's entry in the metadata log, as it is now. */
  registration;
  readonly #situation: Situation;
  readonly #store = new MemoryStore(this.clock);

  constructor(situation: Situation) {
    this.#situation = situation;
    const listeners = situation.broker === "signed off" ? [] : LISTENERS;
    this.registration = { nodeId: NODE_ID, walId: WAL_ID, brokerEpoch: BROKER_EPOCH, listeners, isFenced: false, lastSequence: 1 };
  }

  /** Resolves to the code of a rejection. */
  async plan(): Promise<TakeoverPlan | string> {
    const { caller, side, isRepeat } = this.#situation;
    const header = encodeHeader({ ...own.header, side: { number: SIDE_NUMBER, first: BLANK_POSITION } }, crc32c);
    if (side === "readable") await new ScopedStore(this.#store, CLUSTER_ID).createOnce(sideHeaderKey(WAL_ID, SIDE_NUMBER), header);
    const [image, stage, undo] = [this.#makeImage(), this, new Undo()];
    const cluster = {
      image,
      clusterStore: this.#store,
      get previous() {
        return stage.registration;
      },
      reach: async () => {},
      suspect: async () => {
        this.questions.push("suspicion");
        return SLOTS.own;
      },
    };
    const step = {
      ...{ config, world: this.#makeWorld(), image, cluster, undo, broker: this.registration, machineId: "here" },
      order: { nodeId: NODE_ID, ...ORDERS[caller] },
      ownEpoch: isRepeat ? BROKER_EPOCH : undefined,
      ...{ sideWaitMs: SIDE_WAIT_MS, onWaiting: () => {}, onSideWait: () => {}, watch: (source: unknown) => source },
    };
    try {
      return await planTakeover(step as unknown as PlanStep);
    } catch (error) {
      if (error instanceof Trouble) return error.code;
      throw error;
    } finally {
      await undo.run();
    }
  }

  #makeImage() {
    const { device, side, broker, wal } = this.#situation;
    const place = side === "on a lost peer" ? { kind: "peer", nodeId: 3 } : { kind: "bucket", store: CLUSTER_STORE };
    const attempt = this.attempt && { brokerEpoch: BROKER_EPOCH, count: 1, ...this.attempt };
    return {
      ...{ clusterId: CLUSTER_ID, slot: SLOTS.own, formatLevel: FORMAT_LEVELS.sides },
      getRemoteWal: () => (side === "none" ? undefined : { walId: WAL_ID, side: { number: SIDE_NUMBER, place }, attempt }),
      getMember: () => ({ machineId: device === "elsewhere" ? "there" : "here", walPlace: DEVICE_PLACE }),
      getWal: () => ({ walEpoch: wal === "never opened" ? 0 : 1, committed: BLANK_POSITION }),
      hasPartitionsOf: () => wal !== "without partitions",
      getBroker: (nodeId: number) =>
        nodeId === RECOVERING_BROKER.nodeId ? { ...RECOVERING_BROKER, listeners: LISTENERS, lastSequence: 1 } : undefined,
      getSuspicion: () => (broker === "responds in the log" ? undefined : { slot: SLOTS.own }),
    };
  }

  #makeWorld() {
    const { device, broker } = this.#situation;
    const connect = async (_host: string, _port: number, events: { data(chunk: Uint8Array): void }) => {
      this.questions.push("address");
      if (broker !== "responds at its address") throw new Error("connection refused");
      return { write: () => events.data(encodeOwnResponse()), terminate: () => {} };
    };
    return {
      ...{ clock: this.clock, crc32c, random: new SeededRandom(1), logger: new RecordingLogger(), transport: { connect } },
      neighbours: { readCondition: () => (broker === "process gone" ? "gone" : "unknown") },
      findNetworkFileSystem: async () => undefined,
      openSideStore: async () => this.#store,
      openWalDevice: async () => {
        if (device === "held") throw mistake("wal-device-busy", "another process has locked the device");
        return (device === "foreign" ? foreign : own).device;
      },
    };
  }
}
