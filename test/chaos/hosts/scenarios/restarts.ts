/** Brokers that stop in order. Clients may pause, and must see no error. */
import type { BrokerOptions, Host } from "../host.ts";
import { walKinds } from "../hosts.ts";
import type { Figures, Scenario, Stage } from "../stage.ts";
import { pickVictim } from "./losses.ts";

/** The window includes the moves that give the restarted brokers their shares back. */
export async function restart(stage: Stage, hosts: readonly Host[], options: BrokerOptions = {}): Promise<Figures> {
  let longestStopMs = 0;
  await stage.inject(async () => {
    for (const host of hosts) {
      const began = performance.now();
      await host.stop();
      longestStopMs = Math.max(longestStopMs, performance.now() - began);
      await host.start(options);
    }
    await stage.waitWhole();
  });
  const { pauseMs, groupPauseMs, errors } = await stage.waitAccepting();
  return {
    "longest pause of a partition, ms": pauseMs,
    "longest pause of a consumer group, ms": groupPauseMs,
    "records that producers could not send": Object.values(errors).reduce((sum, count) => sum + count, 0),
    "a broker ends after SIGTERM, ms": longestStopMs,
  };
}

const orderly = { wals: walKinds, forbidsClientErrors: true };

export const restarts: Readonly<Record<string, Scenario>> = {
  sigterm: {
    ...orderly,
    about: "one broker gets SIGTERM and starts again",
    round: async (stage, round) => restart(stage, [(await pickVictim(stage, round)).host]),
  },
  rolling: { ...orderly, about: "all brokers are restarted, one after the other", round: (stage) => restart(stage, stage.hosts.present) },
};
