/** What machines sustain, and the work that this carries. "Size the network" in docs/scaling.md has the rule and the sources. */
import { QUIET_BROKER } from "../../../scripts/lib/monthly-cost.ts";
import { FIXED_BYTES, Traffic } from "../../../src/partition/traffic.ts";

export interface Machine {
  readonly cores: number;
  /** Without a burst. */
  readonly mbitsPerSecond: number;
}

const alike = (types: string, cores: number, mbitsPerSecond: number): [string, Machine][] =>
  types.split(" ").map((type) => [type, { cores, mbitsPerSecond }]);

const MACHINES = new Map([
  ...alike("m6i.large m6a.large m7i.large m7a.large c6i.large c6a.large c7i.large c7a.large", 2, 781),
  ...alike("c6in.large m6in.large m6idn.large r6in.large r6idn.large", 2, 3125),
  ...alike("c8in.large m8in.large m8idn.large r8in.large r8idn.large", 2, 3125),
  ...alike("m6i.xlarge", 4, 1562),
  ...alike("c6in.xlarge m6in.xlarge m6idn.xlarge r6in.xlarge r6idn.xlarge", 4, 6250),
  ...alike("m6in.2xlarge", 8, 12_500),
  ...alike("c6in.4xlarge", 16, 25_000),
  ...alike("n2-standard-4", 4, 10_000),
  ...alike("Standard_D4s_v5", 4, 12_500),
  ...alike("ecs.g7.xlarge", 4, 3000),
]);

export function getMachine(type: string): Machine {
  const machine = MACHINES.get(type);
  if (machine === undefined) throw new Error(`the sustained bandwidth of ${type} is unknown. Add it to bandwidth.ts.`);
  return machine;
}

export const getSustainedBytesPerSecond = (type: string): number => (getMachine(type).mbitsPerSecond * 1e6) / 8;

/** The least work that fills the network, with a WAL that has a remote side. The fixed work of batches sends nothing, and is left out. */
export function getCarriedWork(type: string): number {
  const works = [0, 1, 2, 10].map((readers) => {
    const produced = getSustainedBytesPerSecond(type) / (1 + QUIET_BROKER.sentPerUploadedByte + readers);
    const traffic = new Traffic();
    traffic.countAppend(produced);
    traffic.countFetch(produced * readers);
    return traffic.take() - 2 * FIXED_BYTES;
  });
  return Math.round(Math.min(...works));
}
