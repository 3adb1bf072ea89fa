/** Aimed strikes (`aiming.ts`) at the fence and the seal of a takeover, and at the place from which it reads. */
import { Trouble } from "../../../../src/base/trouble.ts";
import { evacuate } from "../../../../src/recovery/evacuation.ts";
import { sidePrefix } from "../../../../src/storage/wal/sides/bucket-keys.ts";
import { SimDisk } from "../../world/sim-disk.ts";
import { ATTACHED_PATH, hasDevice } from "../../world/sim-hosts.ts";
import { DELAYED_MS } from "../../world/sim-store.ts";
import { isOfLog, type StoreFate, type StoreRequest } from "../../world/store-rules.ts";
import { keepWriting, loseAndAwait, tryParsePut, tryPickVictim, untilListed, untilRetired } from "./aiming.ts";
import type { Stage, Strike } from "./stage.ts";

export const SEAL_STRIKES = {
  /** The owner reaches neither its peers nor the log, but it reaches the objects of sides, and goes on writing. */
  "zombie-writes": async (stage) => {
    const victim = await tryPickVictim(stage, () => true);
    if (victim === undefined) return;
    const end = stage.sleep(8_000);
    keepWriting(stage, victim, end);
    await Promise.all([stage.cutFromPeers(victim.host, 8_000), stage.cutFromStore(victim.host, { kind: "hold-request" }, end, isOfLog)]);
  },

  /** One PUT is on its way until the takeover has ended, or until the sweep after it. Later PUTs overtake it. */
  "put-overtaken": async (stage) => {
    const victim = await tryPickVictim(stage, (host) => !hasDevice(host.kind));
    if (victim === undefined) return;
    const landing = untilRetired(stage, victim, 8_000).then(() => stage.sleep(stage.random.chance(50) ? 0 : 4_500));
    const end = landing.then(() => stage.sleep(1_000));
    let heldKey: string | undefined;
    const holdOne = (request: StoreRequest): StoreFate | undefined => {
      if (tryParsePut(request, victim) === undefined) return undefined;
      heldKey ??= request.key;
      return request.key === heldKey ? { kind: "hold-request", until: landing } : undefined;
    };
    keepWriting(stage, victim, stage.sleep(600));
    void stage.cutFromPeers(victim.host, 12_000);
    await Promise.all([stage.withStoreRule(holdOne, end), stage.cutFromStore(victim.host, { kind: "hold-request" }, end, isOfLog)]);
  },

  /** A lifecycle rule deletes an object in the middle of a mirror's side. */
  "object-expires": (stage) => damageSide(stage, (commitKeys) => commitKeys.slice(-8, -7)),
  /**
   * Somebody empties the bucket of a mirror's side. No late PUT may bring the header back: to a broker without the device, a header
   * without commits is a side with nothing to upload (docs/decisions/0017).
   */
  "side-emptied": (stage) => damageSide(stage, (commitKeys, headerKey) => [...commitKeys, headerKey], DELAYED_MS),

  /** The holder has decided on a takeover. Before its fence is in the log, the owner changes sides and acknowledges more. */
  "fence-after-change": async (stage) => {
    const victim = await tryPickVictim(stage, (_, side) => side === "peer");
    if (victim === undefined) return;
    const { host } = victim;
    const decided = stage.next(
      stage.hosts.machines.evacuationListeners,
      (process, { nodeId }) => (nodeId === victim.nodeId ? process : undefined),
      6_000,
    );
    const fencing = Promise.withResolvers<void>();
    const changed = Promise.race([fencing.promise, stage.sleep(7_000)]).then(async () => {
      if (await untilListed(stage, victim, "cluster-bucket", 3_000)) await stage.sleep(500);
    });
    keepWriting(stage, victim, changed);
    void stage.cutFromPeers(host, 8_000);
    void stage.cutFromStore(host, { kind: "hold-request", until: fencing.promise }, Promise.race([fencing.promise, changed]));
    const evacuator = await decided;
    const { machines } = stage.hosts;
    machines.holdRelay = (process) => {
      if (process !== evacuator) return undefined;
      fencing.resolve();
      return changed;
    };
    await changed;
    machines.holdRelay = undefined;
    await stage.sleep(3_000);
  },

  /** The owner reaches only its holder, which takes it over on the suspicion of a third broker. The evacuation is slow. */
  "holder-takes-writer": async (stage) => {
    const victim = await tryPickVictim(stage, (_, side) => side === "peer");
    if (victim === undefined) return;
    const { host } = victim;
    const holder = stage.hosts.tryFindHolder(host);
    const end = untilRetired(stage, victim, 16_000);
    const slowUpload = ({ process, key }: StoreRequest): StoreFate | undefined =>
      process.name.startsWith("evacuation") && key.includes("/data/") ? { kind: "hold-request", until: stage.sleep(700) } : undefined;
    keepWriting(stage, victim, end);
    stage.cutBetween(
      host,
      stage.listOthers(host).filter((other) => other !== holder),
      16_000,
    );
    await Promise.all([stage.cutFromStore(host, { kind: "hold-request" }, end), stage.withStoreRule(slowUpload, end)]);
  },

  /** The owner is lost, and its holder restarts before it can take over. */
  "holder-restarts": async (stage) => {
    const victim = await tryPickVictim(stage, (_, side) => side === "peer");
    if (victim === undefined) return;
    stage.hosts.tryFindHolder(victim.host)?.current?.process.kill("at rest");
    await loseAndAwait(stage, victim);
  },

  /** By mistake, an operator evacuates a snapshot of the volume of a broker that runs. */
  "snapshot-evacuated": async (stage) => {
    const victim = await tryPickVictim(stage, (host, side) => hasDevice(host.kind) && side !== "peer");
    const elsewhere = victim && stage.listOthers(victim.host)[0];
    if (victim === undefined || elsewhere === undefined) return;
    keepWriting(stage, victim, stage.sleep(1_500));
    const snapshot = new SimDisk(victim.host.disk.bytes.length, true);
    snapshot.bytes.set(victim.host.disk.bytes);
    await stage.sleep(500);
    const { process, config, getWorld } = stage.hosts.makeCommand("evacuate", elsewhere, snapshot);
    const order = { nodeId: victim.nodeId, devicePlace: `file:${ATTACHED_PATH}`, mayLeaveUnassigned: true, doubtsDevice: true };
    process.post(0, "process.start", () => {
      evacuate(config, getWorld(), order).then(
        () => process.kill("done"),
        (error: unknown) => (error instanceof Trouble ? process.kill(`refused: ${error.code}`) : process.bug(error)),
      );
    });
    await stage.until(() => process.isDead, 20_000);
  },
} satisfies Record<string, Strike>;

/** The broker is killed at that moment. Its device has the last copy, and its next start must use it. */
async function damageSide(
  stage: Stage,
  choose: (commitKeys: readonly string[], headerKey: string) => readonly string[],
  leastAgeMs = 0,
): Promise<void> {
  const victim = await tryPickVictim(stage, (host, side) => hasDevice(host.kind) && side === "second-bucket");
  if (victim === undefined) return;
  const { hosts, image } = stage;
  const getSideNumber = (): number => stage.image.getRemoteWal(victim.walId)?.side.number ?? 0;
  const sideNumber = getSideNumber();
  await stage.sleep(leastAgeMs);
  const writing = stage.sleep(1_500);
  keepWriting(stage, victim, writing);
  await writing;
  if (getSideNumber() !== sideNumber) return;
  const { objects } = await hosts.secondBucket.list(`${image.clusterId}/${sidePrefix(victim.walId, sideNumber)}`);
  const keys = objects.filter(({ sizeBytes }) => sizeBytes > 0).map(({ key }) => key);
  const headerKey = keys.pop();
  if (headerKey === undefined) return;
  hosts.damagedWals.add(victim.walId);
  victim.host.current?.process.kill("at rest");
  await hosts.secondBucket.delete(choose(keys, headerKey));
  await untilRetired(stage, victim, 120_000);
}
