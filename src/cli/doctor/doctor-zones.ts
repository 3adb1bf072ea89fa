/**
 * The check of `weir doctor` that a WAL's bucket is really in another zone than this machine. A broker trusts the zone names in
 * `zone.buckets`, but such names differ between AWS accounts. So this check uses zone ids. It compares the machine's zone id with the one
 * in the name of the S3 Express directory bucket. If either id is unknown, the check "loss of a zone" never passes.
 */
import { messageOf } from "../../base/trouble.ts";
import type { World } from "../../broker/world.ts";
import type { Config, ZoneBucket } from "../../config/config.ts";
import { findSideStore } from "../../config/storage-urls.ts";
import { getWalKind, usesZoneBuckets } from "../../config/wal-kinds.ts";
import { listSideBuckets } from "../../config/zones/zone-buckets.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import { type Check, failed, ok, unknown, warning } from "./doctor-rows.ts";

type ZoneConfig = Pick<Config, "rack" | "wal" | "walRemote" | "zoneBuckets" | "objectStore">;
type PlacedBucket = Pick<StorePlace, "name" | "zoneId"> & { readonly zone: string };

interface Machine {
  readonly zoneId?: string;
  /** The reason why the id of this machine's zone is unknown. */
  readonly doubt?: string;
}

interface OwnWal {
  readonly hasDevice: boolean;
  /** The end of a warning's message. It says where the WAL replica is stored if no bucket of `zone.buckets` can be used. */
  readonly standIn: string;
}

const [RACK, IDS, LOSS] = ["zone of this broker", "zone ids", "loss of a zone"];
const MAP_REMEDY = "correct zone.buckets or broker.rack; `aws ec2 describe-availability-zones` lists the ids of this account's zones";
const STAND_IN = "the cluster's bucket holds the WAL, and acknowledgements are as slow as with bucket:";
const AUTO_STAND_IN = "the WAL stays on a peer, also where a zone bucket would be cheaper";

/**
 * Checks that the WAL's bucket is in another zone than this machine, and that `broker.rack` agrees with `zone.buckets`. Returns no rows if
 * the configuration has neither `zone.buckets` nor a WAL in an S3 Express directory bucket.
 */
export async function checkZones(config: ZoneConfig, world: Pick<World, "findCloud">): Promise<readonly Check[]> {
  const { walRemote, zoneBuckets, objectStore } = config;
  const rack = config.rack || undefined;
  const locate = ({ zone, store }: ZoneBucket): PlacedBucket => ({ ...findSideStore(store, objectStore), zone });
  const buckets = zoneBuckets.map(locate);
  const named = walRemote?.kind === "bucket" ? findSideStore(walRemote.store, objectStore) : undefined;
  const machine = [named, ...buckets].some((place) => place?.zoneId !== undefined) ? await locateMachine(world) : {};
  const isExpress = usesZoneBuckets(config);
  const hasDevice = getWalKind(config.wal).path !== undefined;
  const wal = { hasDevice, standIn: walRemote?.kind === "auto" ? AUTO_STAND_IN : STAND_IN };
  return [
    ...(buckets.length === 0 ? [] : [judgeRack(rack, buckets, machine), ...judgeIds(rack, buckets, machine, isExpress)]),
    ...(isExpress ? [judgeExpress(listSideBuckets(zoneBuckets, config.rack).map(locate), rack, machine, wal)] : []),
    ...(named?.keptIn === "zone" ? [judgeNamedBucket(named, machine, hasDevice)] : []),
  ];
}

async function locateMachine(world: Pick<World, "findCloud">): Promise<Machine> {
  const read = world.findCloud()?.readZoneId;
  if (read === undefined) return { doubt: "the id of this machine's zone is read only on AWS" };
  try {
    return { zoneId: await read() };
  } catch (error) {
    return { doubt: `the id of this machine's zone cannot be read: ${messageOf(error)}` };
  }
}

function judgeRack(rack: string | undefined, buckets: readonly PlacedBucket[], { zoneId }: Machine): Check {
  const zones = buckets.map(({ zone }) => zone).join(", ");
  if (rack === undefined) return warning(RACK, "broker.rack is not set", `set it to this machine's zone; zone.buckets has ${zones}`);
  if (buckets.some(({ zone }) => zone === rack)) return ok(RACK, `broker.rack=${rack} is among the zones of zone.buckets`);
  // A zone without a bucket can be correct, because some regions have directory buckets in only two zones.
  if (zoneId !== undefined && buckets.every((bucket) => bucket.zoneId !== undefined && bucket.zoneId !== zoneId))
    return ok(RACK, `broker.rack=${rack} is ${zoneId}, which has no bucket`);
  const remedy = "correct broker.rack, or add a bucket for this zone; with a wrong name, a bucket of this zone counts as one of another";
  return warning(RACK, `broker.rack=${rack} is not among the zones of zone.buckets (${zones})`, remedy);
}

/**
 * Checks that the zone names in `zone.buckets` agree with the AWS zone ids in the buckets' names. A mismatch is a failure if the WAL may be
 * replicated to these buckets (`isExpress`), because records could then be lost with one zone. If the buckets only carry records that are
 * relayed between zones, a mismatch only adds latency, and is a warning.
 */
function judgeIds(rack: string | undefined, buckets: readonly PlacedBucket[], machine: Machine, isExpress: boolean): readonly Check[] {
  const known = buckets.filter(({ zoneId }) => zoneId !== undefined);
  if (known.length === 0) return [];
  const faults = known.flatMap(({ zone, zoneId }) => {
    const first = known.find((other) => other.zoneId === zoneId)?.zone;
    const shared = first === zone ? [] : [`the buckets of ${first} and ${zone} are both in ${zoneId}`];
    if (rack === undefined || machine.zoneId === undefined || (zone === rack) === (zoneId === machine.zoneId)) return shared;
    return [...shared, `the bucket of ${zone} is in ${zoneId}, and this machine of ${rack} is in ${machine.zoneId}`];
  });
  if (faults.length > 0) return [(isExpress ? failed : warning)(IDS, faults.join("; "), MAP_REMEDY)];
  return [ok(IDS, `no two buckets are in one zone: ${known.map(({ zone, zoneId }) => `${zone}=${zoneId}`).join(", ")}`)];
}

/**
 * Checks that the WAL survives the loss of this machine's zone. The broker may put its WAL replica in any bucket of `sides`, so each must
 * be in another zone.
 */
function judgeExpress(sides: readonly PlacedBucket[], rack: string | undefined, machine: Machine, { hasDevice, standIn }: OwnWal): Check {
  if (sides.length === 0 && rack === undefined)
    return warning(LOSS, `without broker.rack, any bucket may be in this zone, so ${standIn}`, "set broker.rack");
  if (sides.length === 0) return warning(LOSS, `the only bucket is in this zone, so ${standIn}`, "add another zone to zone.buckets");
  const local = sides.find(({ zoneId }) => zoneId !== undefined && zoneId === machine.zoneId);
  if (local !== undefined) {
    const detail = `the WAL may go to ${local.name}, which is in this machine's zone; acknowledged records would be lost with ${local.zoneId}`;
    return failed(LOSS, detail, MAP_REMEDY);
  }
  const nameless = sides.find(({ zoneId }) => zoneId === undefined);
  const doubt = nameless === undefined ? machine.doubt : `the name of ${nameless.name} has no zone id`;
  if (doubt !== undefined) return doubted(doubt, `the bucket of ${sides.map(({ zone }) => zone).join(" and of ")}`);
  const caveat = hasDevice ? "" : "; without a device, a crash soon after the loss of the bucket's zone loses the newest records";
  return ok(LOSS, `this machine is in ${machine.zoneId}, and its WAL goes to ${sides.map(({ zoneId }) => zoneId).join(" or ")}${caveat}`);
}

/**
 * Checks whether the WAL survives the loss of a zone, for a `wal` setting that names a single S3 Express directory bucket. A WAL that would
 * not survive is only a warning, because the cluster may be in one zone on purpose.
 */
function judgeNamedBucket({ name, zoneId }: StorePlace, machine: Machine, hasDevice: boolean): Check {
  const remedy = "to survive that, use wal=mirror:DEVICE,auto:, or express: with zone.buckets";
  if (!hasDevice) return warning(LOSS, `the WAL is only in ${name}, so acknowledged records are lost with its zone`, remedy);
  if (zoneId === undefined || machine.zoneId === undefined) return doubted(machine.doubt ?? `the name of ${name} has no zone id`, name);
  if (zoneId !== machine.zoneId) return ok(LOSS, `the device is in ${machine.zoneId}, and the bucket in ${zoneId}`);
  return warning(LOSS, `the device and ${name} are both in ${zoneId}, so acknowledged records are lost with that zone`, remedy);
}

function doubted(doubt: string, buckets: string): Check {
  return unknown(LOSS, doubt, `make sure that ${buckets} is not in this machine's zone`);
}
