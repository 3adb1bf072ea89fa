/** Brokers in the simulated world where nothing breaks and nobody is started again unless the test says so, and a client for them. */
import { Trouble } from "../../src/base/trouble.ts";
import type { World } from "../../src/broker/world.ts";
import type { Config } from "../../src/config/config.ts";
import type { Neighbours } from "../../src/machine/neighbours.ts";
import type { ClusterImage } from "../../src/metadata/image.ts";
import { type Command, NEVER_MS, SCRIPTED_SEED, SCRIPTED_SIZES, ScriptedWorld, type Surroundings } from "./scripted-world.ts";
import { KAFKA_PORT } from "./world/broker-launcher.ts";
import type { SimProcess } from "./world/process.ts";
import { SimDisk } from "./world/sim-disk.ts";
import { type SimNode, SimNodes } from "./world/sim-nodes.ts";
import { makeSimConfig, type Sizes } from "./world/sim-world.ts";

export { type Command, NEVER_MS };

export const COMMAND_HOST = "operator";

export interface ScriptedOptions {
  /** The machine of each broker, by node id from 1. */
  readonly machines: readonly string[];
  /** Default false: partitions stay where they are put. */
  readonly isBalancing?: boolean;
  readonly sizes?: Sizes;
  /** For one of several clusters. Its hosts are `NAME-1` and so on, and its seed decides its cluster id. */
  readonly region?: { readonly name: string; readonly seed: number; readonly surroundings: Surroundings };
  /** Called before any broker starts. */
  readonly prepare?: ((brokers: SimNodes) => void) | undefined;
}

export class ScriptedCluster extends ScriptedWorld {
  readonly brokers: SimNodes;
  /** Those that brokers have started for takeovers. */
  readonly evacuators: SimProcess[] = [];

  constructor({ machines, isBalancing = false, sizes: given = SCRIPTED_SIZES, region, prepare }: ScriptedOptions) {
    super(region?.surroundings);
    const { scheduler, faults, network, history } = this;
    const sizes = { ...given, settings: [`auto.leader.rebalance.enable=${isBalancing}`, ...(given.settings ?? [])] };
    const options = { scheduler, seed: region?.seed ?? SCRIPTED_SEED, faults, network, history, sizes, crashesAreFindings: true };
    const brokers = new SimNodes(options, { count: machines.length, hostPrefix: region?.name });
    this.brokers = brokers;
    for (const [index, machineId] of machines.entries()) Object.assign(this.getNode(index + 1), { machineId });
    brokers.machines.evacuationListeners.add((process) => this.evacuators.push(process));
    prepare?.(brokers);
    // Unlike `start`, this also ends the random crashes of evacuations.
    brokers.wake();
    this.runUntil("all brokers serve", () => brokers.isWhole);
    this.run(1_500);
  }

  get image(): ClusterImage {
    return this.brokers.image!;
  }

  getNode(nodeId: number): SimNode {
    return this.brokers.nodes[nodeId - 1]!;
  }

  /** kill -9. */
  kill(nodeId: number): void {
    const node = this.getNode(nodeId);
    node.awayUntilMs = NEVER_MS;
    node.current?.process.kill("by the test");
  }

  /** Its packets are dropped first, so nobody gets a reset. */
  loseMachine(nodeId: number): void {
    this.network.cutOff(this.getNode(nodeId).host, NEVER_MS);
    this.kill(nodeId);
  }

  /** SIGTERM. */
  drain(nodeId: number): void {
    this.getNode(nodeId).awayUntilMs = NEVER_MS;
    this.brokers.drain(this.getNode(nodeId));
  }

  /** Starts these brokers and no others. */
  start(...nodeIds: readonly number[]): void {
    for (const node of this.brokers.nodes) node.isGivenUp = !nodeIds.includes(node.nodeId);
    const away = this.brokers.nodes.filter((node) => node.isGivenUp && node.current === undefined);
    this.brokers.wake();
    for (const node of away) node.awayUntilMs = NEVER_MS;
  }

  /** On `machineId`, from where no process of a broker can be seen. */
  runCommand(machineId: string, command: (config: Config, world: World) => Promise<unknown>): Command {
    const { brokers } = this;
    const process = brokers.makeProcess("command", COMMAND_HOST);
    const neighbours: Neighbours = {
      isNear: (member) => member.machineId === machineId,
      readCondition: () => "unknown",
      countSwitches: () => 0,
      kill: () => {},
    };
    const findDisk = (walPath: string): SimDisk => {
      const node = brokers.nodes.find((each) => each.walPath === walPath && each.machineId === machineId);
      if (node !== undefined) return node.disk;
      throw new Trouble({ code: "wal-device-missing", message: `${walPath} does not exist`, retryable: false });
    };
    const machine = { machineId, walPlace: "memory:", findDisk, neighbours };
    const world = brokers.launcher.makeWorld({ process, bucket: brokers.bucket, disk: new SimDisk(0), machine });
    return this.startCommand(process, () => command(makeSimConfig(process.host, KAFKA_PORT, 1, SCRIPTED_SIZES), world));
  }

  protected getAddress(nodeId: number): string {
    return this.getNode(nodeId).host;
  }
}
