/** A cluster whose bucket has a long past in 1,000 partitions (`test/bench/long-history/past.ts`). */
import { waitUntil } from "../../cluster/stage.ts";
import type { Hosts } from "../hosts.ts";
import { CLUSTER_PREFIX, remoteWalKinds } from "../hosts.ts";
import type { Figures, RunOptions, Scenario, Stage } from "../stage.ts";
import { pickVictim } from "./losses.ts";

const TOPIC = "history";
const FILLED_SHARE = 0.9;

async function start(hosts: Hosts, { terabytes = 0.1, say }: RunOptions): Promise<void> {
  const [founder] = await hosts.start(1);
  const topic = [TOPIC, "--partitions", "1000", "--config", "retention.ms=-1"];
  await hosts.weir(["topic", "create", ...topic, "--bootstrap-server", hosts.bootstrap]);
  await founder!.stop();
  await founder!.lose();
  say(`  the bucket gets a past of ${terabytes} TB`);
  await hosts.bucket.addPast(CLUSTER_PREFIX, TOPIC, terabytes);
  await hosts.start(3);
}

async function loseAndFill(stage: Stage, round: number): Promise<Figures> {
  const { host, title } = await pickVictim(stage, round);
  stage.options.say(`  ${title} is lost`);
  const figures = await stage.measureRecovery(await stage.inject(() => host.lose()));
  const joined = await stage.hosts.add(host.zone);
  const began = performance.now();
  await joined.start();
  const readyMs = performance.now() - began;
  await waitUntil("the new broker is filled", async () => {
    const uses = await Promise.all(stage.hosts.present.map((each) => each.readMetric("weir_broker_use")));
    return uses.at(-1)! >= (FILLED_SHARE * uses.reduce((sum, use) => sum + use)) / uses.length;
  });
  return { ...figures, "a new broker is ready, ms": readyMs, "it has 90 % of the mean use, ms": performance.now() - began };
}

export const longPast: Readonly<Record<string, Scenario>> = {
  "long-past": { about: "with a long past, a host is lost and a new one is filled", wals: remoteWalKinds, start, round: loseAndFill },
};
