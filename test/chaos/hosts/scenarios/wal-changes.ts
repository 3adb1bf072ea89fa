/** A cluster changes its kind of WAL under load. */
import type { Host } from "../host.ts";
import { plainWalKinds, type WalKind, walSettings } from "../hosts.ts";
import type { Figures, Scenario, Stage } from "../stage.ts";
import { loseAndReplace } from "./losses.ts";

const HOSTS = 3;
/** The load continues for so long in each mixed state. */
const REST_MS = 1000;

/** The broker of `killed` is not drained. */
async function changeTo(stage: Stage, kind: WalKind, killed: Host): Promise<Figures> {
  stage.options.say(`  to ${kind}; the broker of ${killed.name} is killed`);
  await stage.inject(async () => {
    for (const host of stage.hosts.present) {
      await (host === killed ? host.kill() : host.stop());
      await host.start({ settings: walSettings[kind] });
      await stage.probe(performance.now());
      await Bun.sleep(REST_MS);
    }
  });
  return { [`to ${kind}: longest pause of a partition, ms`]: (await stage.waitAccepting()).pauseMs };
}

/** From devices to the kind of the run, on to the next kind, and back. */
async function changeKinds(stage: Stage, round: number): Promise<Figures> {
  const { hosts, options } = stage;
  const next = plainWalKinds.find((_, index) => plainWalKinds.at(index - 1) === options.wal) ?? options.wal;
  const change = (kind: WalKind, step: number) => changeTo(stage, kind, hosts.present[(round + step) % HOSTS]!);
  const toRemote = await change(options.wal, 0);

  await stage.waitWhole();
  const { host: lost, title } = await stage.pick(round % 2 === 1);
  options.say(`  ${title} is lost`);
  const recovery = await loseAndReplace(stage, [lost], round);
  return { ...toRemote, ...recovery, ...(await change(next, 1)), ...(await change("device", 2)) };
}

export const walChanges: Scenario = {
  about: "a cluster changes its kind of WAL",
  wals: plainWalKinds,
  async start(hosts) {
    for (let count = 0; count < HOSTS; count++) await (await hosts.add()).start({ settings: walSettings.device });
  },
  round: changeKinds,
};
