import { expect, test } from "bun:test";
import { Takeover } from "../../../../src/cluster/takeover/takeover.ts";
import type { Evacuators } from "../../../../src/machine/evacuator-process.ts";
import type { Neighbours, ProcessCondition } from "../../../../src/machine/neighbours.ts";
import { ProcessFencer } from "../../../../src/machine/process-fencer.ts";
import type { BrokerState } from "../../../../src/metadata/entities.ts";
import type { PeerHandler } from "../../../../src/peer/peer-call.ts";
import type { PeerNetwork, PeerState } from "../../../../src/peer/peer-network.ts";
import { LISTENERS, MEMBER } from "../../controller/cluster-harness.ts";
import { makeImage } from "../../support/make-image.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";

const WELL: PeerState = { isConnected: true, silentMs: 0, loopDelayMs: 0 };

/** A broker that watches brokers 1 to 3 of its machine. */
class Watching {
  readonly clock = new ManualClock();
  readonly logger = new RecordingLogger();
  readonly brokers = new Map<number, BrokerState>();
  readonly states = new Map<number, PeerState>();
  condition: ProcessCondition = "running";
  isUnwritable = false;
  switchCount = 0;
  exitCode = 0;
  fileSystem: string | undefined;
  standbySlot: number | undefined;
  readonly killed: number[] = [];
  readonly evacuated: { readonly nodeId: number; readonly atMs: number }[] = [];
  readonly #takeover: Takeover;
  readonly told: { readonly nodeId: number; readonly kind: string; readonly body: unknown }[] = [];
  /** Resolves with the exit code of an evacuation; by default at once. */
  evacuating: Promise<void> = Promise.resolve();
  private tellLost: (nodeId: number) => void = () => {};
  private takeTold: PeerHandler = async () => {};

  constructor(nodeId: number, nodeIds: readonly number[], hasStandby = true) {
    for (const id of nodeIds) {
      const facts = { incarnation: `${id}`, walId: `wal-${id}`, rack: undefined, listeners: LISTENERS, lastOutcomes: new Uint8Array() };
      this.brokers.set(id, { ...facts, nodeId: id, brokerEpoch: id, isFenced: false, lastSequence: 1 });
      if (id !== nodeId) this.states.set(id, WELL);
    }
    const getImage = () =>
      makeImage({
        slot: 9,
        brokers: Array.from(this.brokers.values(), (broker) => ({
          ...broker,
          member: { ...MEMBER, processId: broker.nodeId, peerPort: 9 },
        })),
        topics: { orders: nodeIds },
      });
    const neighbours: Neighbours = {
      isNear: () => true,
      readCondition: () => this.condition,
      countSwitches: () => this.switchCount,
      kill: ({ processId }) => void this.killed.push(processId),
    };
    const evacuators: Evacuators = {
      standBy: (slot) => {
        this.standbySlot = slot;
      },
      evacuate: async ({ nodeId: id }) => {
        this.standbySlot = undefined;
        this.evacuated.push({ nodeId: id, atMs: this.clock.monotonicMs() });
        await this.evacuating;
        if (this.exitCode === 0) this.brokers.set(id, { ...this.brokers.get(id)!, isFenced: true });
        return this.exitCode;
      },
    };
    const metadata = {
      get image() {
        return getImage();
      },
      newestSlot: undefined,
      onChange: () => {},
      reach: async () => {},
      accept: async () => {},
      brokerEpoch: nodeId,
      onPolled: () => {},
      suspect: async () => undefined,
      answerSuspicion: async () => {},
      relay: async () => undefined,
      adopt: async () => undefined,
    };
    const peers: Pick<PeerNetwork, "getState" | "onLost" | "tell" | "handle" | "reportCutOff"> = {
      reportCutOff: () => {},
      getState: (id) => this.states.get(id),
      onLost: (listener) => {
        this.tellLost = listener;
      },
      tell: (id, kind, body) => void this.told.push({ nodeId: id, kind, body }),
      handle: (_kind, handler) => {
        this.takeTold = handler as PeerHandler;
      },
    };
    const { clock, logger } = this;
    this.#takeover = new Takeover({
      isYielding: () => false,
      cannotEvacuate: () => this.isUnwritable,
      isStoreUnavailable: () => false,
      metadata,
      peers,
      sealReplica: async () => undefined,
      startedMs: 0,
      uploads: { isUploaded: () => false },
      waitMs: 1_250,
      offline: { update: () => {} },
      fencer: new ProcessFencer({
        rebooted: { search: () => {}, getPlace: () => undefined },
        neighbours,
        findNetworkFileSystem: async () => this.fileSystem,
        clock,
        logger,
      }),
      evacuators,
      hasStandby,
      nodeId,
      clock,
      logger,
      metrics: NO_METRICS,
      onBug: (error) => {
        throw error;
      },
    });
  }

  listWaits() {
    return this.#takeover.listWaits();
  }

  lose(nodeId: number): void {
    this.states.set(nodeId, { ...WELL, isConnected: false });
    this.tellLost(nodeId);
  }

  /** Another broker says that it takes over. */
  async hearTakeover(nodeId: number): Promise<void> {
    await this.takeTold(1, { nodeId });
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 50) await this.clock.advance(50);
  }

  [Symbol.dispose](): void {
    this.#takeover.close();
    expect(this.clock.timerCount).toBe(0);
    expect(this.standbySlot).toBeUndefined();
  }
}

test.each(["gone", "stopped"] as const)("a broker that is %s with its WAL on NFS is neither killed nor evacuated", async (condition) => {
  using first = new Watching(1, [1, 2]);
  first.fileSystem = "NFS";
  first.condition = condition;
  first.lose(2);
  await first.pass(40_000);
  expect([first.killed, first.evacuated]).toEqual([[], []]);
  expect(first.logger.events.filter(({ event }) => event === "takeover.refused").map(({ message }) => message)).toEqual([
    expect.stringContaining("is on NFS"),
  ]);
});

test("a broker whose process is gone is evacuated at once by the lowest living node id", async () => {
  using first = new Watching(1, [1, 2, 3]);
  first.condition = "gone";
  first.lose(2);
  await first.clock.endTurn();
  await first.pass(2_000);
  expect(first.evacuated).toEqual([{ nodeId: 2, atMs: 0 }]);
});

test("the next one waits a second, and does it when the first does not", async () => {
  using third = new Watching(3, [1, 2, 3]);
  third.condition = "gone";
  third.lose(2);
  await third.pass(950);
  expect(third.evacuated).toEqual([]);
  await third.pass(500);
  expect(third.evacuated.map(({ nodeId }) => nodeId)).toEqual([2]);
});

test("the broker that takes over tells the others for as long as it takes, also when its process has registered", async () => {
  using first = new Watching(1, [1, 2, 3]);
  first.condition = "gone";
  const end = Promise.withResolvers<void>();
  first.evacuating = end.promise;
  first.lose(2);
  first.brokers.set(2, { ...first.brokers.get(2)!, brokerEpoch: 20, listeners: [] });
  await first.pass(5_000);
  expect(first.told.length).toBeGreaterThan(10);
  expect(new Set(first.told.map((told) => JSON.stringify(told)))).toEqual(
    new Set([JSON.stringify({ nodeId: 3, kind: "takeover", body: { nodeId: 2 } })]),
  );
  expect(first.evacuated.length).toBe(1);
  end.resolve();
  await first.pass(250);
  first.told.length = 0;
  await first.pass(1_000);
  expect(first.told).toEqual([]);
});

test("a takeover is left to the broker that is at work, until nothing is heard of it any more", async () => {
  using third = new Watching(3, [1, 2, 3]);
  third.condition = "gone";
  third.lose(2);
  for (let news = 0; news < 8; news++) {
    await third.hearTakeover(2);
    await third.pass(1_000);
  }
  expect(third.evacuated).toEqual([]);
  await third.pass(2_000);
  expect(third.evacuated.map(({ nodeId }) => nodeId)).toEqual([2]);
});

test("a broker that is started again after a loss has time to connect", async () => {
  using first = new Watching(1, [1, 2]);
  first.lose(2);
  first.condition = "gone";
  first.brokers.set(2, { ...first.brokers.get(2)!, brokerEpoch: 20 });
  await first.pass(1_000);
  expect(first.evacuated).toEqual([]);
  await first.pass(1_000);
  expect(first.evacuated.length).toBe(1);
});

test("a process that runs is left alone, whether its connection is lost or it is silent", async () => {
  using watching = new Watching(1, [1, 2, 3]);
  watching.lose(2);
  watching.states.set(3, { ...WELL, silentMs: 4_000 });
  await watching.pass(5_000);
  expect({ killed: watching.killed, evacuated: watching.evacuated }).toEqual({ killed: [], evacuated: [] });
  expect(watching.logger.names()).toEqual(["peer.silent", "peer.silent"]);
});

test("a process that is stopped is ended once it has not answered for a while", async () => {
  using watching = new Watching(1, [1, 2]);
  watching.condition = "stopped";
  watching.states.set(2, { ...WELL, silentMs: 1_000 });
  await watching.pass(2_000);
  expect(watching.killed).toEqual([]);
  watching.states.set(2, { ...WELL, silentMs: 1_500 });
  await watching.pass(500);
  expect([watching.killed, watching.evacuated.length]).toEqual([[2], 1]);
});

test("a process that runs between its stops is left alone, also when its connection is lost", async () => {
  using watching = new Watching(1, [1, 2]);
  watching.condition = "stopped";
  watching.lose(2);
  for (let stop = 0; stop < 5; stop++) {
    watching.switchCount++;
    await watching.pass(1_400);
  }
  expect({ killed: watching.killed, evacuated: watching.evacuated }).toEqual({ killed: [], evacuated: [] });
  await watching.pass(750);
  expect(watching.killed).toEqual([2]);
});

test("an evacuation that finds the WAL in use, or fails, is tried again ever more slowly", async () => {
  using watching = new Watching(1, [1, 2]);
  watching.condition = "gone";
  watching.exitCode = 75;
  watching.lose(2);
  await watching.pass(2_000);
  const tries = watching.evacuated.length;
  expect(tries).toBeWithin(2, 6);
  watching.exitCode = 0;
  await watching.pass(4_000);
  expect(watching.evacuated.length).toBe(tries + 1);
});

test("a broker that is alone, or whose peers have left, runs no timer", async () => {
  using alone = new Watching(1, [1]);
  expect(alone.clock.timerCount).toBe(0);
  using left = new Watching(1, [1, 2]);
  left.brokers.set(2, { ...left.brokers.get(2)!, isFenced: true });
  await left.pass(500);
  expect(left.clock.timerCount).toBe(0);
});

test.each([
  [1, [1, 2, 3], true, 9],
  [2, [1, 2, 3], true, 9],
  [3, [1, 2, 3], true, undefined],
  [1, [1], true, undefined],
  [1, [1, 2, 3], false, undefined],
])("the first two brokers of a machine keep a standby: broker %d of %j, enabled %p", async (nodeId, nodeIds, isEnabled, slot) => {
  using watching = new Watching(nodeId, nodeIds, isEnabled);
  await watching.pass(3_000);
  expect(watching.standbySlot).toBe(slot);
});

test("the next standby starts after a takeover, not during it, and ends with the last other broker", async () => {
  using watching = new Watching(1, [1, 2, 3]);
  const evacuation = Promise.withResolvers<void>();
  watching.evacuating = evacuation.promise;
  watching.condition = "gone";
  watching.lose(2);
  await watching.pass(5_000);
  expect(watching.standbySlot).toBeUndefined();
  evacuation.resolve();
  await watching.pass(3_000);
  expect(watching.standbySlot).toBe(9);
  watching.brokers.set(3, { ...watching.brokers.get(3)!, isFenced: true });
  await watching.pass(500);
  expect(watching.standbySlot).toBeUndefined();
});

test.each([
  ["process-alive", { condition: "running" }],
  ["refused", { condition: "gone", fileSystem: "NFS" }],
  ["unwritable", { condition: "gone", isUnwritable: true }],
  ["failed", { condition: "gone", exitCode: 1 }],
] as const)("the status names the cause %s, until the broker responds again", async (cause, scene) => {
  using first = Object.assign(new Watching(1, [1, 2]), scene);
  first.lose(2);
  await first.pass(2_500);
  expect(first.listWaits()).toMatchObject([{ walId: "wal-2", wait: { cause } }]);
  first.states.set(2, WELL);
  await first.pass(500);
  expect(first.listWaits()).toEqual([]);
});
