/**
 * Finds the WALs of brokers that ran on this machine before its reboot and were not started again, so that their partitions can fail over.
 * It applies to WALs without a remote replica.
 *
 * A file with the right WAL header may be only an old copy, for example on a machine that was cloned from an image. So the search runs only
 * if another WAL from before the same reboot is in use on this machine (`metadata/maps/reboots.ts`). The failover also asks the broker for
 * a sign of life through the metadata log, and goes on only if none comes.
 */
import type { Config } from "../../config/config.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { isEmptyWalNoted } from "../../metadata/maps/broker-notes.ts";
import { isRebootOf } from "../../metadata/maps/reboots.ts";
import type { MemberInfo } from "../../metadata/record-parts.ts";
import type { World } from "../world.ts";
import { type SearchWorld, WalSearch } from "./wal-search.ts";

/**
 * The interval between searches for a broker's WAL on this machine. The search is repeated, because a volume may be attached or mounted
 * long after the boot.
 */
const SEARCH_EVERY_MS = 5_000;

interface Search {
  nextMs: number;
  place: string | undefined;
}

export class RebootedWals {
  readonly #config: Config;
  readonly #world: SearchWorld & Pick<World, "onBug">;
  readonly #metadata: Pick<BrokerMetadata, "image">;
  readonly #searches = new WeakMap<MemberInfo, Search>();

  constructor(config: Config, world: SearchWorld & Pick<World, "onBug">, metadata: Pick<BrokerMetadata, "image">) {
    this.#config = config;
    this.#world = world;
    this.#metadata = metadata;
  }

  /** Returns where the broker's WAL is, or undefined if it has not been found. */
  getPlace(member: MemberInfo): string | undefined {
    return this.#searches.get(member)?.place;
  }

  /**
   * Starts a background search for the broker's WAL on this machine, if one is due. It is called repeatedly while that broker does not
   * respond.
   */
  search(nodeId: number, member: MemberInfo): void {
    const { clock, onBug } = this.#world;
    const { image } = this.#metadata;
    const [broker, own] = [image.getBroker(nodeId), image.getMember(this.#config.nodeId)];
    if (broker === undefined || own === undefined || !isRebootOf(image, member.machineId, own.machineId)) return;
    if (image.getRemoteWal(broker.walId) !== undefined || isEmptyWalNoted(image, broker)) return;
    const search = this.#searches.get(member) ?? { nextMs: 0, place: undefined };
    if (clock.monotonicMs() < search.nextMs) return;
    this.#searches.set(member, search);
    search.nextMs = Number.POSITIVE_INFINITY;
    new WalSearch(this.#config, this.#world, image).tryFindPlace(broker.walId).then((place) => {
      search.place = place;
      search.nextMs = clock.monotonicMs() + SEARCH_EVERY_MS;
    }, onBug);
  }
}
