/**
 * Looks for WALs on this machine. A path does not identify a WAL, because devices get other names at a reboot, and containers use equal
 * paths for different volumes. The header says which WAL is at a path, and the lock says whether a process uses it. The machine's boot id
 * plays no part.
 */

import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { Config } from "../../config/config.ts";
import { type DeviceOwners, isNodeIdChosen, isSupervised } from "../../config/several-brokers.ts";
import { listDevices, parseWal } from "../../config/storage-urls.ts";
import { getWalKind, tryWalKindAt } from "../../config/wal-kinds.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { findWalPlace } from "../../metadata/maps/wal-places.ts";
import { NOT_BLANK } from "../../storage/wal/content/device-content.ts";
import { readHeader } from "../../storage/wal/header-store.ts";
import type { WalHeader } from "../../storage/wal/wal-format.ts";
import type { World } from "../world.ts";

export type SearchWorld = Pick<World, "clock" | "crc32c" | "openWalDevice">;

export type WalFinding =
  | { readonly kind: "absent" }
  | { readonly kind: "free" | "locked"; readonly place: string }
  /** The path where the WAL is expected cannot be read. */
  | { readonly kind: "uncertain"; readonly reason: string };

const ANSWER_WITHIN_MS = 10_000;
/** These errors show that a path has no usable WAL. A read error does not, because it may be transient. */
const NO_WAL_CODES = ["wal-device-missing", "wal-device-unsuitable", "wal-device-mounted", "wal-header-damaged", NOT_BLANK];

export class WalSearch {
  readonly #world: SearchWorld;
  readonly #image: ClusterImage;
  readonly #configured: readonly string[];
  /** The header that was read at each path. */
  readonly #headers = new Map<string, ReturnType<typeof peekHeader>>();

  constructor(config: Config, world: SearchWorld, image: ClusterImage) {
    this.#world = world;
    this.#image = image;
    this.#configured = listConfiguredPlaces(config, image.brokers().length);
  }

  async find(walId: string): Promise<WalFinding> {
    const found = await this.#search(walId);
    return typeof found === "string" ? { kind: (await this.#isLocked(found)) ? "locked" : "free", place: found } : found;
  }

  /**
   * Returns the location of the WAL `walId` on this machine, or undefined if it is not found. It does not lock the WAL, so it cannot delay
   * the start of the WAL's broker.
   */
  async tryFindPlace(walId: string): Promise<string | undefined> {
    const found = await this.#search(walId);
    return typeof found === "string" ? found : undefined;
  }

  async #search(walId: string): Promise<string | WalFinding> {
    const image = this.#image;
    const expected = [findWalPlace(image, walId), ...this.#configured];
    const others = Array.from(image.wals(), (wal) => findWalPlace(image, wal.walId));
    let finding: WalFinding = { kind: "absent" };
    for (const place of new Set([...expected, ...others])) {
      if (place === undefined || tryWalKindAt(place)?.path === undefined) continue;
      const header = this.#headers.getOrInsertComputed(place, () => peekHeader(this.#world, place));
      const found = await header;
      if (!(found instanceof Trouble) && found?.walId === walId) return place;
      if (found instanceof Trouble && expected.includes(place)) finding = { kind: "uncertain", reason: found.message };
    }
    return finding;
  }

  async #isLocked(place: string): Promise<boolean> {
    try {
      await (await this.#world.openWalDevice(parseWal(place, "a broker's registration"))).close();
      return false;
    } catch (error) {
      return keepTrouble(error).code === "wal-device-busy";
    }
  }
}

/**
 * Returns the WAL header, or the error that prevented reading it, or undefined if no WAL is there. It takes no lock, because the path may
 * belong to another broker.
 */
export async function peekHeader(world: SearchWorld, place: string): Promise<WalHeader | Trouble | undefined> {
  const { clock, crc32c } = world;
  const read = async (): Promise<WalHeader | undefined> => {
    const device = await world.openWalDevice(parseWal(place, "a broker's registration"), { isReadOnly: true });
    try {
      const result = await readHeader(device, crc32c);
      return result.kind === "valid" ? result.header : undefined;
    } finally {
      await device.close();
    }
  };
  const message = `${place} has not completed a read within ${ANSWER_WITHIN_MS} ms`;
  try {
    return await withDeadline(clock, ANSWER_WITHIN_MS, read(), () => new Trouble({ code: "wal-device-hung", message, retryable: true }));
  } catch (error) {
    const trouble = keepTrouble(error);
    return NO_WAL_CODES.includes(trouble.code) ? undefined : trouble;
  }
}

/**
 * For `brokers=N`, reads from each configured WAL device (or the first WAL file) which node id it belongs to. The result is empty if the
 * brokers choose their node ids, because each then takes the id of whichever device it gets.
 */
export async function readDeviceOwners(config: Config, getWorld: () => SearchWorld): Promise<DeviceOwners> {
  const devices = listDevices(config);
  if (!isSupervised(config) || getWalKind(config.wal).path === undefined || isNodeIdChosen(config)) return new Map();
  const world = getWorld();
  const read = async (device: string): Promise<(readonly [string, number])[]> => {
    const header = await peekHeader(world, device);
    return header instanceof Trouble || header?.claimedBy === undefined ? [] : [[device, header.claimedBy.nodeId]];
  };
  return new Map((await Promise.all(devices.map(read))).flat());
}

/** Lists the configured WAL paths, including those that `brokers=N` derives (`config/several-brokers.ts`). */
function listConfiguredPlaces(config: Config, brokerCount: number): readonly string[] {
  const kind = getWalKind(config.wal);
  if (kind.deriveForBroker(0) === undefined) return listDevices(config);
  const length = config.get("brokers") === "1" ? 1 : brokerCount;
  return Array.from({ length }).flatMap((_, index) => kind.deriveForBroker(index)?.describe() ?? []);
}
