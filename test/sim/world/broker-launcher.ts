/** Starts brokers of the simulated world and hears what becomes of them: what a supervisor of one node and of several have in common. */
import { Trouble } from "../../../src/base/trouble.ts";
import { beginLife, type Life, type LifeEnd } from "../../../src/broker/life/life.ts";
import type { Broker } from "../../../src/broker/wire-up.ts";
import type { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import type { LogFields } from "../../../src/telemetry/telemetry.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { History } from "../checkers/history.ts";
import type { FastBucket } from "./fast-bucket.ts";
import type { Faults } from "./faults.ts";
import { SimProcess } from "./process.ts";
import type { Scheduler } from "./scheduler.ts";
import type { SimCloud } from "./sim-cloud.ts";
import type { SimDisk } from "./sim-disk.ts";
import type { SimNetwork } from "./sim-network.ts";
import { makeSimConfig, makeSimWorld, type SimMachine, type SimWorld, type Sizes } from "./sim-world.ts";

export const KAFKA_PORT = 9092;
/** Of 100 processes, so many have a wall clock of their own. With the largest jump of a broker's it stays within the hour that a timestamp may lie ahead. */
const SKEWED_PERCENT = 50;
const LARGEST_SKEW_MS = 120_000;

/** Ends of a start that faults explain; after them the supervisor tries again. */
const EXCUSED: ReadonlySet<string> = new Set([
  "store-unavailable",
  "store-timeout",
  "store-outcome-unknown",
  "store-conflict",
  "store-checksum-mismatch",
  "wal-device-busy",
  "wal-device-io",
  "wal-failed",
  "wal-closed",
  "broker-alive",
  "broker-fenced",
  "closing",
  "node-id-taken",
  "segment-damaged",
]);

/** Ends of a start that a flipped bit on the volume explains. */
const DAMAGE: ReadonlySet<string> = new Set(["wal-behind", "wal-header-damaged", "wal-damaged"]);

/** A broker that is cut off closes a client's connection. */
const CLOSED_ON_PURPOSE = /^broker-cut-off:/;

export interface Incarnation {
  readonly process: SimProcess;
  readonly world: SimWorld;
  broker: Broker | undefined;
  life: Life | undefined;
  isDraining: boolean;
  /** It has left after a notice. A real process runs its program again then. */
  hasLeft: boolean;
  /** It has left, or has ended with exit code 0. */
  isClean: boolean;
}

export interface LauncherOptions {
  readonly scheduler: Scheduler;
  readonly seed: number;
  readonly faults: Faults;
  readonly network: SimNetwork;
  readonly history: History;
  readonly sizes: Sizes;
  readonly crashesAreFindings: boolean;
  /** By how much clocks differ at most. Default: LARGEST_SKEW_MS. */
  readonly largestSkewMs?: number | undefined;
}

export interface LaunchStep {
  readonly process: SimProcess;
  /** Undefined: the broker has no `node.id`. */
  readonly nodeId: number | undefined;
  readonly bucket: MemoryStore;
  /** As in `WorldParts`. */
  readonly disk: SimDisk | undefined;
  /** As in `makeSimConfig`. */
  readonly settings?: readonly string[];
  readonly machine?: SimMachine;
  /** Default: it reads no notices. */
  readonly cloud?: SimCloud | undefined;
  readonly isAfterNotice?: boolean;
  readonly onTrouble: (trouble: Trouble) => void;
}

/** The addresses of the clients that this broker serves through relays. */
export function listRelayedClients(broker: Broker): readonly string[] {
  // biome-ignore lint/complexity/useLiteralKeys: no metric has them, and the parts are private.
  const connections = broker["parts"].server["connections"];
  return [...connections].flatMap(({ relayed }) => relayed?.remoteAddress ?? []);
}

export class BrokerLauncher {
  readonly random: SeededRandom;
  /** A bit was flipped on purpose where it can be told from a torn write: now damage must be reported, and is no finding. */
  expectsDamage = false;
  /** How often a broker has reported it. */
  damageReports = 0;
  /** Damage that is reported of these WALs is no finding. */
  readonly damagedWals = new Set<string>();
  /** While this is false, the processes that start write no pages. */
  hasPages = true;
  /** As in `WorldParts`. */
  secondBucket: MemoryStore | undefined;
  fastBuckets: readonly FastBucket[] = [];
  /** Called with each line that a process logs. */
  readonly eventListeners = new Set<(process: SimProcess, event: string, message: string, fields: LogFields, level: string) => void>();
  /** Of all processes, by way. See `WorldParts.onRelayed`. */
  readonly relayedBytes = new Map<string, number>();
  private readonly options: LauncherOptions;
  private processCount = 100;

  constructor(options: LauncherOptions) {
    this.options = options;
    this.random = new SeededRandom(options.seed);
  }

  makeProcess(name: string, host: string): SimProcess {
    const { scheduler, faults } = this.options;
    const number = this.processCount++;
    const process = new SimProcess({
      number,
      name,
      host,
      scheduler,
      seed: this.random.nextInt(2 ** 31),
      onBug: (error, process) => this.bugFound(error, process),
    });
    if (this.random.chance(SKEWED_PERCENT)) {
      process.wallOffsetMs = (this.random.nextFloat() * 2 - 1) * (this.options.largestSkewMs ?? LARGEST_SKEW_MS);
      faults.strikes.hit("clock.skew");
    }
    return process;
  }

  makeWorld({ process, bucket, disk, machine }: Pick<LaunchStep, "process" | "bucket" | "disk" | "machine">): SimWorld {
    const onEvent = (level: string, event: string, message: string, fields: LogFields): void =>
      this.logged(process, level, event, message, fields);
    const { secondBucket, fastBuckets, relayedBytes } = this;
    const onRelayed = (way: string, bytes: number): void => void relayedBytes.set(way, (relayedBytes.get(way) ?? 0) + bytes);
    const { sizes } = this.options;
    return makeSimWorld({
      ...this.options,
      sizes: this.hasPages ? sizes : { ...sizes, pageWidth: Number.POSITIVE_INFINITY },
      process,
      bucket,
      secondBucket,
      fastBuckets,
      disk,
      onEvent,
      onRelayed,
      ...(machine === undefined ? {} : { machine }),
    });
  }

  /** The process begins with the next event. When its start fails it ends, after `onTrouble`. */
  launch(step: LaunchStep): Incarnation {
    const { scheduler, history, sizes } = this.options;
    const { process, nodeId, cloud, isAfterNotice = false, onTrouble } = step;
    const world = this.makeWorld(step);
    const incarnation: Incarnation = {
      process,
      world,
      broker: undefined,
      life: undefined,
      isDraining: false,
      hasLeft: false,
      isClean: false,
    };
    scheduler.remember(`${process.name} starts on ${process.host}`);
    process.post(0, "process.start", () => {
      const config = makeSimConfig(process.host, KAFKA_PORT, nodeId, sizes, step.settings);
      beginLife(config, { ...world, findCloud: () => cloud?.connect(process) }, { isAfterNotice }).then(
        (life) => {
          incarnation.life = life;
          incarnation.broker = life.broker;
          history.disturbedMs = scheduler.nowMs;
          this.#exposeRelayedClients(process, life.broker);
          const device = world.getDevice();
          if (device !== undefined) device.flipsReads = true;
          scheduler.remember(`${process.name} serves`);
          life.whenEnded.then((end) => this.ended(incarnation, end));
        },
        (error: unknown) => this.startFailed(process, error, onTrouble),
      );
    });
    return incarnation;
  }

  /** SIGTERM: the process ends when it has drained. */
  drain(incarnation: Incarnation): void {
    const { life, process, isDraining } = incarnation;
    if (life === undefined || isDraining || process.state !== "running") return;
    incarnation.isDraining = true;
    this.options.scheduler.remember(`${process.name} drains`);
    process.post(0, "process.sigterm", () => life.stop("SIGTERM"));
  }

  #exposeRelayedClients(process: SimProcess, broker: Broker | undefined): void {
    if (broker === undefined) return;
    const { relayedClientFinders } = this.options.network;
    // biome-ignore lint/complexity/useLiteralKeys: the parts are private.
    const own = { host: process.host, nodeId: broker["parts"].config.nodeId };
    const find = (clientAddress: string) => (listRelayedClients(broker).includes(clientAddress) ? own : undefined);
    relayedClientFinders.add(find);
    process.deathListeners.add(() => relayedClientFinders.delete(find));
  }

  private ended(incarnation: Incarnation, end: LifeEnd): void {
    const { process } = incarnation;
    incarnation.hasLeft = end.kind === "left";
    incarnation.isClean = incarnation.hasLeft || (end.kind === "stopped" && end.isClean);
    if (end.kind === "fenced") {
      this.options.scheduler.remember(`${process.name} is fenced: ${end.trouble.message}`);
      process.post(0, "process.exit-70", () => process.kill(`fenced: ${end.trouble.code}`));
    } else process.kill(end.kind === "left" ? "left" : "drained");
  }

  private startFailed(process: SimProcess, error: unknown, onTrouble: (trouble: Trouble) => void): void {
    const { scheduler, history, crashesAreFindings } = this.options;
    if (!(error instanceof Trouble)) {
      process.bug(error);
      return;
    }
    scheduler.remember(`${process.name} could not start: ${error.code}: ${error.message}`);
    if (this.expectsDamage && DAMAGE.has(error.code)) this.damageReports++;
    else if (!EXCUSED.has(error.code) && crashesAreFindings) history.find("start-refused", `${error.code}: ${error.message}`);
    onTrouble(error);
    process.post(0, "process.exit", () => process.kill(`start failed: ${error.code}`));
  }

  private bugFound(error: unknown, process: SimProcess): void {
    const { scheduler, history, crashesAreFindings } = this.options;
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    if (crashesAreFindings) history.find("crash", `${process.name}: ${text}`);
    else scheduler.remember(`${process.name}: bug: ${text}`);
    process.kill("bug");
  }

  private logged(process: SimProcess, level: string, event: string, message: string, fields: LogFields): void {
    const { scheduler, history, faults, crashesAreFindings } = this.options;
    scheduler.note(event, process.number, 0);
    if (level !== "info" || event.startsWith("broker.")) scheduler.remember(`${process.name} ${level} ${event}: ${message}`);
    for (const listener of this.eventListeners) listener(process, event, message, fields, level);
    if (event === "coordinator.rewritten" || event === "group.zone-rebalance") faults.strikes.hit(event);
    if (event === "balance.move") faults.strikes.hit(`${event} ${fields.reason}`);
    if (event === "wal.side-changed" && String(fields.reason).includes("a month")) faults.strikes.hit("wal.side-changed for its cost");
    if (event === "broker.marked") faults.strikes.hit(`${event} ${fields.mark}`);
    if (event === "table.result-dropped") faults.strikes.hit(`${event} ${fields.mode} ${fields.cause}`);
    if (event === "table.waiting") faults.strikes.hit(`${event} ${fields.code}`);
    if (event === "table.stopped" || event === "table.gap") history.find(event.replace(".", "-"), message);
    if (event === "wal.damaged") this.damageReports++;
    if (event === "wal.damaged" && crashesAreFindings && !this.expectsDamage && !this.damagedWals.has(String(fields.walId)))
      history.find("wal-damaged", `${message} ${JSON.stringify(fields)}`);
    if (event === "request.failed" && !CLOSED_ON_PURPOSE.test(String(fields.error)))
      history.find("unexpected-error", `${message} ${JSON.stringify(fields)}`);
  }
}
