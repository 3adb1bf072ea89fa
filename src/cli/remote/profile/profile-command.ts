/** `weir cluster profile`: takes a CPU profile of one broker, writes it to a file, and prints the busiest functions. */
import { accessSync, constants, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { invalidValue, messageOf } from "../../../base/trouble.ts";
import { unsupported } from "../../../client/admin/brokers.ts";
import { askBroker } from "../../../client/own-calls.ts";
import { task } from "../../../client/plain-errors.ts";
import { MAX_PROFILE_SECONDS, PROFILE_CALL } from "../../../protocol/profile-call.ts";
import { counted, renderJson, renderLines, renderTable } from "../../output.ts";
import { showWait } from "../../progress.ts";
import type { BrokerSession } from "../broker-session.ts";
import { type CpuProfile, markIdleTime, rankFunctions } from "./cpu-profile.ts";

const SHOWN_FUNCTIONS = 20;

export interface ProfileFlags {
  readonly broker: number;
  readonly seconds: number;
  readonly file?: string;
}

export async function profileBroker({ client, output, print }: BrokerSession, flags: ProfileFlags): Promise<void> {
  const { broker, seconds } = flags;
  const { clock } = client.options;
  if (seconds > MAX_PROFILE_SECONDS) throw invalidValue("--seconds", String(seconds), `use 1 to ${MAX_PROFILE_SECONDS}`);
  const time = new Date(clock.wallMs()).toISOString().replace(/[-:]|\.\d+/g, "");
  const file = flags.file ?? `weir-broker-${broker}-${time}.cpuprofile`;
  // The output folder is checked first, so that the broker is not profiled in vain.
  useFile(file, () => accessSync(dirname(file), constants.W_OK));
  const connection = await client.retrying(() => client.broker(broker));
  const failure = task(`broker ${broker} took no profile`, "take a CPU profile", ["ALTER", "cluster"]);
  const wait = showWait(clock, () => `profiling broker ${broker} for ${seconds} s`);
  const response = await askBroker(connection, PROFILE_CALL, { seconds }, failure, seconds * 1_000).finally(() => wait[Symbol.dispose]());
  if (response === undefined) throw unsupported("take a CPU profile");
  const profile: CpuProfile = JSON.parse(response.profile);
  useFile(file, () => writeFileSync(file, JSON.stringify(markIdleTime(profile, response.intervalMicros))));

  const samples = profile.samples.length;
  const functions = rankFunctions(profile).slice(0, SHOWN_FUNCTIONS);
  const intervalMs = response.intervalMicros / 1_000;
  if (output === "json") return void (await print(renderJson({ broker, seconds, file, intervalMs, samples, functions })));
  const percent = (count: number): string => `${((100 * count) / samples).toFixed(1)} %`.padStart(7);
  const rows = functions.map(({ name, place, selfSamples, totalSamples }) => [percent(selfSamples), percent(totalSamples), name, place]);
  const summary = `broker ${broker}: ${counted(samples, "sample")} in ${seconds} s, at most one every ${intervalMs} ms while JavaScript runs`;
  const footer = `wrote ${file}, which Chrome's DevTools and speedscope open`;
  await print(`${summary}\n\n${renderTable(["self", "total", "function", "source"], rows)}\n${renderLines([footer])}`);
}

function useFile(path: string, use: () => void): void {
  try {
    use();
  } catch (error) {
    throw invalidValue("--file", path, `name a file that can be written (${messageOf(error)})`);
  }
}
