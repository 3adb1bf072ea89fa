/** A cluster of an earlier release is upgraded under load, as docs/upgrade.md describes, and then changes its kind of WAL. */
import { realpathSync } from "node:fs";
import { NEWEST_FORMAT } from "../../../../src/metadata/cluster-format.ts";
import { weirExecutable } from "../../../support/weir-process.ts";
import { type BrokerOptions, type Host, KAFKA_PORT } from "../host.ts";
import { type Hosts, plainWalKinds, WAL_FILE, type WalKind, walSettings } from "../hosts.ts";
import type { Figures, RunOptions, Scenario, Stage } from "../stage.ts";
import { loseAndReplace } from "./losses.ts";

const HOSTS = 3;
/** The load continues for so long in each mixed state. */
const REST_MS = 1000;
const RAISE = ["features", "upgrade", `weir.format=${NEWEST_FORMAT}`];

function getEarlier({ earlier }: RunOptions): string {
  if (earlier === undefined) throw new Error("this scenario needs --earlier FILE, the executable of an earlier release");
  return realpathSync(earlier);
}

/** Both releases understand these settings. */
function asBefore(host: Host, executable: string): BrokerOptions {
  const advertised = { "advertised.host": undefined, "advertised.listeners": `PLAINTEXT://${host.address}:${KAFKA_PORT}` };
  return { executable, settings: { ...walSettings.device, ...advertised } };
}

const withKind = (kind: WalKind): BrokerOptions => ({ settings: walSettings[kind] });

async function startEarlier(hosts: Hosts, options: RunOptions): Promise<void> {
  for (let count = 0; count < HOSTS; count++) {
    const host = await hosts.add();
    await host.start(asBefore(host, getEarlier(options)));
  }
}

async function startAgain(stage: Stage, host: Host, options: BrokerOptions): Promise<void> {
  await host.start(options);
  const [running, wanted] = [realpathSync(`/proc/${host.pid}/exe`), realpathSync(options.executable ?? weirExecutable)];
  if (running !== wanted) throw new Error(`${host.name} runs ${running} instead of ${wanted}`);
  await stage.probe(performance.now());
  await Bun.sleep(REST_MS);
}

/** The broker of `killed` is not drained. */
async function roll(stage: Stage, title: string, choose: (host: Host) => BrokerOptions, killed?: Host): Promise<Figures> {
  stage.options.say(`  ${title}${killed === undefined ? "" : `; the broker of ${killed.name} is killed`}`);
  await stage.inject(async () => {
    for (const host of stage.hosts.present) {
      await (host === killed ? host.kill() : host.stop());
      await startAgain(stage, host, choose(host));
    }
  });
  return { [`${title}: longest pause of a partition, ms`]: (await stage.waitAccepting()).pauseMs };
}

/** The start must fail with these words, and leave the device as it was. */
async function expectRefusal(stage: Stage, host: Host, options: BrokerOptions, words: RegExp): Promise<void> {
  const readHeader = async () => (await host.run(["sh", "-c", `head -c 1048576 ${WAL_FILE} | sha256sum`])).stdout;
  const before = await readHeader();
  const { exitCode, lastLine } = await host.startInVain(options);
  stage.options.say(`  refused with exit code ${exitCode}: ${lastLine}`);
  if (exitCode === 0 || !words.test(lastLine)) stage.findings.push(`${host.name} was not refused with ${words}: ${lastLine}`);
  if ((await readHeader()) !== before) stage.findings.push(`a refused start has changed the device of ${host.name}`);
}

async function expectRaiseRefused(stage: Stage): Promise<void> {
  for (const { name, address } of stage.hosts.present) {
    const said = await stage.hosts.weir([...RAISE, "--bootstrap-server", `${address}:${KAFKA_PORT}`]).catch(String);
    if (!said.includes("no feature level was changed")) stage.findings.push(`${name} did not refuse the raise of the format: ${said}`);
  }
}

/** To this release and back, and then to this release for good. */
async function upgrade(stage: Stage): Promise<void> {
  const { hosts, options } = stage;
  const earlier = getEarlier(options);
  const [first, second, third] = hosts.present as [Host, Host, Host];
  await stage.waitWhole();
  await roll(stage, "to this release", (host) => asBefore(host, weirExecutable));
  await roll(stage, "back to the earlier release", (host) => asBefore(host, earlier), second);

  // Early releases do not show their format. Remote sides came in the same release as `weir cluster balance`.
  const hasSides = /^ *balance\b/m.test(Bun.spawnSync([earlier, "cluster", "--help"]).stdout.toString());
  await first.stop();
  if (!hasSides) await expectRefusal(stage, first, withKind(options.wal), /cluster-format-old/);
  await startAgain(stage, first, asBefore(first, weirExecutable));
  await second.kill();
  await startAgain(stage, second, asBefore(second, weirExecutable));
  await expectRaiseRefused(stage);
  await third.stop();
  await startAgain(stage, third, asBefore(third, weirExecutable));

  options.say(`  ${(await hosts.weir([...RAISE, "--bootstrap-server", hosts.bootstrap])).trim()}`);
  await third.stop();
  await expectRefusal(stage, third, asBefore(third, earlier), /metadata-format-unknown/);
  await startAgain(stage, third, asBefore(third, weirExecutable));
}

/** From devices to the kind of the run, on to the next kind, and back. */
async function changeKinds(stage: Stage, round: number): Promise<Figures> {
  const { hosts, options } = stage;
  const next = plainWalKinds.find((_, index) => plainWalKinds.at(index - 1) === options.wal) ?? options.wal;
  const changeTo = (kind: WalKind, step: number) => roll(stage, `to ${kind}`, () => withKind(kind), hosts.present[(round + step) % HOSTS]);
  const toRemote = await changeTo(options.wal, 0);

  await stage.waitWhole();
  const { host: lost, title } = await stage.pick(round % 2 === 1);
  options.say(`  ${title} is lost`);
  const recovery = await loseAndReplace(stage, [lost], round);

  if (options.wal !== "s3") {
    const [host] = hosts.present as [Host];
    await host.stop();
    await expectRefusal(stage, host, asBefore(host, getEarlier(options)), /wal-newer-format|metadata-format-unknown/);
    await startAgain(stage, host, withKind(options.wal));
  }
  return { ...toRemote, ...recovery, ...(await changeTo(next, 1)), ...(await changeTo("device", 2)) };
}

export const upgradeScenario: Scenario = {
  about: "a cluster of an earlier release is upgraded, and changes its kind of WAL",
  wals: plainWalKinds,
  needsEarlier: true,
  start: startEarlier,
  prepare: upgrade,
  round: changeKinds,
};
