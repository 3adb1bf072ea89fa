/**
 * Brokers of earlier releases. Their code is today's, with the two differences that matter to a cluster: the registration names an earlier format, and the process ends when
 * the metadata log has a later one. The first release also knows no other brokers.
 */
import { FIRST_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { NoPeers } from "../../../src/peer/no-peers.ts";
import type { SimProcess } from "./process.ts";
import type { SimWorld } from "./sim-world.ts";

/** `format`: the newest that the release reads. */
export function asRelease(world: SimWorld, format: number): SimWorld {
  return {
    ...world,
    describeProcess: (config) => ({ ...world.describeProcess(config), formatLevel: format }),
    openPeers: format === FIRST_FORMAT ? async () => new NoPeers() : world.openPeers,
  };
}

export class EarlierReleases {
  private readonly formats = new Map<SimProcess, number>();
  private clusterFormat = FIRST_FORMAT;

  add(process: SimProcess, format: number): void {
    this.formats.set(process, format);
    process.deathListeners.add(() => this.formats.delete(process));
    this.endOutdated();
  }

  /** After each slot of the metadata log. */
  follow(clusterFormat: number): void {
    this.clusterFormat = clusterFormat;
    this.endOutdated();
  }

  private endOutdated(): void {
    for (const [process, format] of this.formats) if (format < this.clusterFormat) process.kill("the cluster has a newer format");
  }
}
