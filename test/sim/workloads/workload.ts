/**
 * A workload is one kind of client, with the checks of what those clients see. `simulation.ts` takes each workload through the steps below,
 * in the order in which they are declared. A new workload is a folder here, a line in `all.ts`, and a field of `Scenario`.
 */
import type { ClusterImage } from "../../../src/metadata/image.ts";
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { History } from "../checkers/history.ts";
import type { AnnouncedLoss } from "../faults/disasters.ts";
import type { Scenario } from "../scenarios.ts";
import type { Faults } from "../world/faults.ts";
import type { WatchedBucket } from "../world/watched-bucket.ts";
import type { ZoneNaming } from "./sim-client.ts";
import type { ClientPlace } from "./sim-clients.ts";

export interface Workload {
  /** Creates topics. The brokers run, and nothing is broken yet. */
  prepare(driver: ClientPlace): Promise<void>;
  /** Starts the clients. The faults begin next. */
  start(): void;
  /** A recovery command has announced a loss. This can happen at any time after the start. */
  announce?(loss: AnnouncedLoss): void;
  /** The faults have healed. Clients begin no new work. */
  stop(): void;
  /** For checks that need running clients after the faults. The clients must end soon afterwards. */
  settle?(driver: ClientPlace): Promise<void>;
  /** Every client has ended. */
  checkBeforeRestart?(driver: ClientPlace): Promise<void>;
  /** The brokers have been restarted, so they know only what the volumes and the bucket hold. */
  checkAfterRestart(driver: ClientPlace): Promise<void>;
}

/** What a run gives to its workloads. */
export interface WorkloadContext {
  readonly seed: number;
  readonly scenario: Scenario;
  readonly history: History;
  /** The run's own generator. Each client has another one in its process. */
  readonly random: SeededRandom;
  /** The process of a client that stays for the whole run. Its operations count as the run's load. See `Scenario.pairsClients`. */
  lasting(role: string, index?: number): ClientPlace;
  /** A new process for a client. `pauseMs` is the time between its operations, by default the scenario's. With relays, `naming` is by default left to chance. */
  place(name: string, pauseMs?: number, naming?: ZoneNaming): ClientPlace;
  /** Tracks a client's work. It is a finding if the work throws, or does not end after the faults have healed. */
  begin(name: string, work: Promise<void>): void;
  isHealed(): boolean;
  /** What the bucket says now. No real client knows it. */
  readImage(): ClusterImage;
  /** For a workload that checks the bucket itself, or aims faults at its own requests. */
  getBucket(): WatchedBucket;
  readonly faults: Faults;
  /** Kills the brokers and starts new ones. */
  restartBrokers(): void;
}
