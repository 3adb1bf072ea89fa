/**
 * A move proves itself when the steady clients of its partitions go on at the new owner. Each hand-over to this broker is one trial. Time
 * is counted in samples of the work meter, so a pause of this process does not count. Pure.
 */
import type { StreamId } from "../../storage/types.ts";
import { DIRECTIONS, findLongestPause, isActiveWithin } from "../load/activity.ts";
import type { Activity, PartitionWork } from "../load/load-report.ts";

/** The producers, or the consumers, of some partitions. One record at any of the partitions shows that they have arrived. */
export interface Clients {
  readonly direction: keyof Activity;
  readonly partitions: readonly StreamId[];
  /** The longest that they have made, in samples. */
  readonly pause: number;
}

interface Trial {
  readonly partitions: readonly StreamId[];
  readonly weight: number;
  missing: readonly Clients[];
  samples: number;
}

export interface FailedTrials {
  /** All that this broker has got with those trials. */
  readonly partitions: readonly StreamId[];
  readonly missing: readonly Clients[];
}

/** Among many topics, some always fall silent by chance. */
const FAILING_SHARE = 1 / 3;
const WAIT = { leastSamples: 5, pauses: 4 };

/** For how many samples silence proves nothing. */
export function getPatience({ pause }: Clients): number {
  return Math.max(WAIT.leastSamples, WAIT.pauses * (pause + 1));
}

export function weigh(clients: readonly Clients[]): number {
  return clients.reduce((sum, { partitions }) => sum + partitions.length, 0);
}

/** By topic. If no topic is steady by itself, all of them together may be. */
export function findSteadyClients(measured: readonly (StreamId & Partial<Activity>)[]): readonly Clients[] {
  const inGroups = (groups: readonly (typeof measured)[]): Clients[] =>
    DIRECTIONS.flatMap((direction) =>
      groups.flatMap((group) => {
        const used = group.filter((work) => (work[direction] ?? 0) !== 0);
        const pause = findLongestPause(used.reduce((bits, work) => bits | (work[direction] ?? 0), 0));
        return pause === undefined ? [] : [{ direction, pause, partitions: used.map(toId) }];
      }),
    );
  const byTopic = inGroups([...Map.groupBy(measured, ({ topicId }) => topicId).values()]);
  return byTopic.length > 0 ? byTopic : inGroups([measured]);
}

export class Trials {
  #open: Trial[] = [];

  /** Some clients have made a longer pause than before their move. */
  get isLate(): boolean {
    return this.#open.some((trial) => isFailing(trial, ({ pause }) => pause + 2));
  }

  begin(arrived: readonly PartitionWork[]): void {
    const missing = findSteadyClients(arrived);
    if (missing.length > 0) this.#open.push({ partitions: arrived.map(toId), weight: weigh(missing), missing, samples: 0 });
  }

  /**
   * Call it after each sample. `getActivity`: undefined for a partition that has left this broker. `counts`: false if this broker could
   * not have served clients. Answers how many moves have proven themselves.
   */
  advance(getActivity: (id: StreamId) => Activity | undefined, counts: boolean): number {
    let provenCount = 0;
    this.#open = this.#open.filter((trial) => {
      trial.samples += Number(counts);
      const hasArrived = ({ direction, partitions }: Clients): boolean =>
        partitions.some((id) => isActiveWithin(getActivity(id)?.[direction] ?? 0, 1));
      // The clients of a partition that has left may have been the only steady ones.
      const awaited = trial.missing.filter(({ partitions }) => partitions.every((id) => getActivity(id) !== undefined));
      trial.missing = awaited.filter((clients) => !hasArrived(clients));
      if (isFailing(trial, () => 0)) return true;
      if (trial.missing.length < awaited.length) provenCount++;
      return false;
    });
    return provenCount;
  }

  findFailed(): FailedTrials | undefined {
    const failed = this.#open.filter((trial) => isFailing(trial, getPatience));
    const missing = failed.flatMap((trial) => listOverdue(trial, getPatience));
    return missing.length === 0 ? undefined : { missing, partitions: failed.flatMap(({ partitions }) => partitions) };
  }

  /** The other trials go on. The clients of the failed ones may only have stopped, and then the others are all the evidence. */
  close({ missing }: FailedTrials): void {
    const closed = new Set(missing);
    this.#open = this.#open.filter((trial) => !trial.missing.some((clients) => closed.has(clients)));
  }
}

function listOverdue({ missing, samples }: Trial, getLimit: (clients: Clients) => number): readonly Clients[] {
  return missing.filter((clients) => samples >= getLimit(clients));
}

function isFailing(trial: Trial, getLimit: (clients: Clients) => number): boolean {
  return weigh(listOverdue(trial, getLimit)) >= FAILING_SHARE * trial.weight;
}

function toId({ topicId, partition }: StreamId): StreamId {
  return { topicId, partition };
}
