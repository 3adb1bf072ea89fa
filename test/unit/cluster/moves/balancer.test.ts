import { expect, test } from "bun:test";
import type { MoveOutcome, MoveRequest } from "../../../../src/cluster/cluster-admin.ts";
import { Balancer } from "../../../../src/cluster/moves/balancer.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { makeBalanceImage } from "./balance-image.ts";

/** Broker 2 has just joined broker 1, which has four partitions. */
class Stage {
  readonly clock = new ManualClock();
  readonly logger = new RecordingLogger();
  readonly owners = [1, 1, 1, 1];
  brokers = [1, 2];
  epoch = 1;
  mayMove = true;
  hasGiven = false;
  outcome: MoveOutcome = "accepted";
  asked = 0;
  silent: readonly number[] = [];
  readonly balancer: Balancer;

  constructor() {
    const stage = this;
    this.balancer = new Balancer({
      metadata: {
        get image() {
          return makeBalanceImage({ t: stage.owners }, stage.brokers, stage.epoch);
        },
      },
      admin: {
        claimMoves: async () => this.mayMove,
        releaseMoves: () => undefined,
        move: async (requests) => requests.map((request) => this.#move(request)),
      },
      peers: { getState: (id) => ({ isConnected: true, silentMs: this.silent.includes(id) ? 5_000 : 0, loopDelayMs: 0 }) },
      moves: {
        get hasGiven() {
          return stage.hasGiven;
        },
      },
      ...{ nodeId: 2, clock: this.clock, logger: this.logger, metrics: NO_METRICS },
      onBug: (error) => {
        throw error;
      },
    });
    this.balancer.start();
  }

  #move({ partition, toNodeId }: MoveRequest): MoveOutcome {
    this.asked += 1;
    if (this.silent.includes(this.owners[partition]!)) return "unreachable";
    if (this.outcome === "accepted") this.owners[partition] = toNodeId!;
    return this.outcome;
  }

  async pass(seconds: number): Promise<void> {
    for (let tick = 0; tick < seconds * 4; tick++) {
      await this.clock.advance(250);
      await this.clock.endTurn();
    }
  }
}

test("a newcomer takes its share when the cluster has been steady for a while, and never again", async () => {
  const stage = new Stage();
  await stage.pass(4);
  expect(stage.owners).toEqual([1, 1, 1, 1]);
  await stage.pass(3);
  expect(stage.owners).toEqual([1, 1, 2, 2]);
  expect(stage.logger.names()).toEqual(["balance.wanted", "balance.taken"]);
  expect(stage.clock.timerCount).toBe(0);
});

test("it waits while brokers come and go, and while others move partitions", async () => {
  const stage = new Stage();
  for (const brokers of [
    [1, 2, 3],
    [1, 2],
    [1, 2, 3],
  ]) {
    stage.brokers = brokers;
    await stage.pass(4);
  }
  stage.epoch += 1;
  await stage.pass(4);
  stage.mayMove = false;
  await stage.pass(20);
  expect(stage.asked).toBe(0);
  stage.mayMove = true;
  await stage.pass(1);
  expect(stage.owners.filter((owner) => owner === 2)).toHaveLength(1);
});

test("what an operator has moved away from it stays away", async () => {
  const stage = new Stage();
  stage.hasGiven = true;
  await stage.pass(20);
  expect(stage.asked).toBe(0);
  expect(stage.clock.timerCount).toBe(0);
});

test("an owner that does not answer is asked again only after a while", async () => {
  const stage = new Stage();
  stage.outcome = "unreachable";
  await stage.pass(9);
  expect(stage.asked).toBe(2);
  stage.outcome = "accepted";
  await stage.pass(5);
  expect(stage.owners).toEqual([1, 1, 2, 2]);
});

test("a broker that stops takes nothing more", async () => {
  const stage = new Stage();
  stage.balancer.close();
  await stage.pass(20);
  expect(stage.asked).toBe(0);
});

test("a silent broker with the most partitions does not keep the newcomer from taking some of the others", async () => {
  const stage = new Stage();
  stage.brokers = [1, 2, 3];
  stage.owners.push(3, 3, 3, 3, 3);
  stage.silent = [3];
  await stage.pass(20);
  expect(stage.owners).toEqual([1, 1, 2, 2, 3, 3, 3, 3, 3]);
  stage.silent = [];
  await stage.pass(10);
  expect(stage.owners.filter((owner) => owner === 2)).toHaveLength(3);
  expect(stage.logger.names()).toContain("balance.taken");
});
