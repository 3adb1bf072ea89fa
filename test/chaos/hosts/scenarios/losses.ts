/** Hosts that are lost, freeze or crash. Where one host is harmed, it is the controller in every third round, beginning with the first. */
import { waitUntil } from "../../cluster/stage.ts";
import type { Bucket } from "../bucket.ts";
import type { Host } from "../host.ts";
import { remoteWalKinds, walKinds } from "../hosts.ts";
import { type Figures, type Scenario, type Stage, sleepUntil } from "../stage.ts";

/**
 * The new broker starts, waits 10 s for the lost ones, and fails all of them over. Its failure detector stops while its event loop is late,
 * so on a busy machine that takes a minute.
 */
const ALL_LOST_LIMIT_MS = 120_000;

export const pickVictim = (stage: Stage, round: number) => stage.pick(round % 3 === 1);

/** In even rounds the replacements start at once. Otherwise they start when the others have taken over. `bucket` is lost too, and returns empty. */
export async function loseAndReplace(stage: Stage, victims: readonly Host[], round: number, bucket?: Bucket): Promise<Figures> {
  const replace = () => Promise.all(victims.map(async ({ zone }) => (await stage.hosts.add(zone)).start()));
  const began = await stage.inject(() => Promise.all([bucket?.lose(), ...victims.map((victim) => victim.crash())]));
  const erased = Promise.all(victims.map((victim) => victim.lose()));
  const [figures] = await Promise.all([stage.measureRecovery(began), erased, round % 2 === 0 ? replace() : undefined]);
  await bucket?.startEmpty();
  if (round % 2 !== 0) await replace();
  return figures;
}

export async function loseOne(stage: Stage, round: number): Promise<Figures> {
  const { host, title } = await pickVictim(stage, round);
  stage.options.say(`  ${title} is lost`);
  return await loseAndReplace(stage, [host], round);
}

export async function loseZone(stage: Stage, round: number): Promise<Figures> {
  const { host, title } = await pickVictim(stage, round);
  const bucket = stage.hosts.fastBuckets.get(host.zone);
  stage.options.say(`  ${host.zone} is lost, with ${title}${bucket === undefined ? "" : " and its fast bucket"}`);
  const victims = stage.hosts.present.filter(({ zone }) => zone === host.zone);
  return await loseAndReplace(stage, victims, round, bucket);
}

/** In even rounds the host's kernel is silent too, as in a paused virtual machine. */
async function freezeOne(stage: Stage, round: number): Promise<Figures> {
  const { host, nodeId, title } = await pickVictim(stage, round);
  const silent = round % 2 === 0;
  stage.options.say(`  ${title} is frozen${silent ? ", with its kernel" : ""}`);
  await stage.prepareQuestions(nodeId);
  stage.allowFence(host);
  const exitsBefore = host.exitCodes.length;
  const began = await stage.inject(() => host.freeze({ silent }));
  const figures = await stage.measureRecovery(began);
  await sleepUntil(began + stage.options.lasts * 1000);
  let thawed = 0;
  await stage.checkStaleAnswers(async () => {
    await host.thaw();
    thawed = performance.now();
  });
  await waitUntil("the fenced broker ends", async () => host.exitCodes.length > exitsBefore);
  await host.waitReady();
  return { ...figures, "the thawed host serves again, ms": performance.now() - thawed };
}

/** Times count from the start of the new broker. */
async function loseAll(stage: Stage): Promise<Figures> {
  const { present } = stage.hosts;
  await Promise.all(present.map((host) => host.lose()));
  const first = await stage.hosts.add();
  const figures = await stage.measureRecovery(await stage.inject(async () => first.launch()), ALL_LOST_LIMIT_MS);
  await stage.hosts.start(present.length - 1);
  return figures;
}

/** Times count from the start of the brokers. */
async function crashAndReturn(stage: Stage, victims: readonly Host[]): Promise<Figures> {
  await Promise.all(victims.map((host) => host.crash()));
  await Promise.all(victims.map((host) => host.boot()));
  const began = await stage.inject(async () => {
    for (const host of victims) host.launch();
  });
  return await stage.measureRecovery(began);
}

export const losses: Readonly<Record<string, Scenario>> = {
  lost: { about: "a host is lost and replaced", wals: remoteWalKinds, round: loseOne },
  frozen: { about: "a host is frozen and goes on", wals: remoteWalKinds, round: freezeOne },
  zone: { about: "six hosts in three zones lose a zone", wals: remoteWalKinds, hosts: 6, round: loseZone },
  "all-lost": {
    about: "all hosts are lost, and one empty host starts",
    wals: ["s3", "mirror-s3", "express", "mirror-express"],
    round: loseAll,
  },
  crash: {
    about: "a host crashes and returns at once with its disk",
    wals: walKinds,
    round: async (stage, round) => crashAndReturn(stage, [(await pickVictim(stage, round)).host]),
  },
  "all-crash": {
    about: "all hosts crash and return with their disks",
    wals: walKinds,
    round: (stage) => crashAndReturn(stage, stage.hosts.present),
  },
};
