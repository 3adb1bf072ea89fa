/** Kills and pauses brokers of both regions, moves partitions, and cuts the ways between the regions. */
import { Trouble } from "../../../src/base/trouble.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../../src/protocol/messages/alter-partition-reassignments.ts";
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { SimEvent } from "../world/scheduler.ts";
import type { Place } from "./link-reads.ts";
import type { Region, TwoRegions } from "./two-regions.ts";

export const LINK_STRIKES = ["links.kill", "links.crash", "links.pause", "links.move", "links.cut", "links.resets"] as const;
const MAX_CALM_MS = 8_000;
const MAX_FAULT_MS = 6_000;

export class LinkNemesis {
  readonly #regions: TwoRegions;
  readonly #random: SeededRandom;
  readonly #places: readonly Place[];
  #next: SimEvent | undefined;
  #isRegionLost = false;

  constructor(regions: TwoRegions, random: SeededRandom, places: readonly Place[]) {
    this.#regions = regions;
    this.#random = random;
    this.#places = places;
  }

  start(): void {
    this.rest();
    this.#next = this.#regions.east.scheduler.post(undefined, this.#random.nextInt(MAX_CALM_MS), "nemesis.strike", () => {
      this.#strike();
      this.start();
    });
  }

  /** Nothing more breaks. */
  rest(): void {
    if (this.#next !== undefined) this.#next.run = undefined;
  }

  /** Until `heal`. */
  loseRegion(): void {
    this.#isRegionLost = true;
    this.#regions.cut();
  }

  heal(): void {
    const { east, west } = this.#regions;
    this.rest();
    if (this.#isRegionLost) this.#regions.join();
    this.#isRegionLost = false;
    for (const { brokers } of [east, west]) {
      for (const { current } of brokers.nodes) current?.process.armCrash(Number.POSITIVE_INFINITY, false, "none");
      brokers.wake();
    }
    east.runUntil("all brokers serve", () => east.brokers.isWhole && west.brokers.isWhole);
  }

  #strike(): void {
    const random = this.#random;
    const { east, west } = this.#regions;
    const { scheduler, network, faults } = east;
    const region = random.pick([east, west]);
    const node = random.pick(region.brokers.nodes);
    const process = node.current?.process;
    const forMs = random.nextInt(MAX_FAULT_MS);
    const strike = random.pick(LINK_STRIKES);
    faults.strikes.hit(strike);
    scheduler.remember(`${strike} at ${node.host}`);
    if (strike === "links.kill" && process !== undefined) {
      node.awayUntilMs = scheduler.nowMs + forMs;
      process.kill("at rest");
    } else if (strike === "links.crash") process?.armCrash(1 + random.nextInt(200), random.chance(50));
    else if (strike === "links.pause") {
      process?.pause();
      scheduler.post(undefined, forMs, "nemesis.wake", () => process?.wake());
    } else if (strike === "links.move") this.#move(region, node.nodeId);
    else if (strike === "links.resets") network.resetSome(5, (bound) => random.nextInt(bound));
    else if (strike === "links.cut" && !this.#isRegionLost)
      for (const host of (region === east ? west : east).hosts) network.cutBetween(node.host, host, scheduler.nowMs + forMs);
  }

  #move(region: Region, toNodeId: number): void {
    const { topic: name, partition: partitionIndex } = this.#random.pick(this.#places);
    const topics = [newReassignableTopic({ name, partitions: [newReassignablePartition({ partitionIndex, replicas: [toNodeId] })] })];
    const process = region.brokers.makeProcess("mover", "client");
    process.post(0, "nemesis.move", async () => {
      try {
        const connection = await region.openClient(process).any();
        await connection.request(alterPartitionReassignmentsApi, newAlterPartitionReassignmentsRequest({ topics, timeoutMs: 4_000 }));
      } catch (error) {
        if (!(error instanceof Trouble)) process.bug(error);
      }
      process.kill("done");
    });
  }
}
