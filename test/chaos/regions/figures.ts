/** Collects the figures of rounds, with how busy the machine was, and prints their medians and ranges. */
import { availableParallelism } from "node:os";
import { readMachineBusySeconds } from "../../bench/process-usage.ts";
import { formatNumber, formatSpread, summarize } from "../../bench/statistics.ts";

export class Figures {
  /** By title, and then by the figure's name. */
  readonly #values = new Map<string, Map<string, number[]>>();

  async add<Round extends Record<keyof Round, number>>(title: string, run: () => Promise<Round>): Promise<Round> {
    const [startMs, busySeconds] = [performance.now(), readMachineBusySeconds()];
    const round = await run();
    const seconds = (performance.now() - startMs) / 1000;
    const machineBusyPercent = (100 * (readMachineBusySeconds() - busySeconds)) / seconds / availableParallelism();
    const entries = Object.entries<number>({ ...round, machineBusyPercent, roundSeconds: seconds });
    for (const [name, value] of entries) this.#values.getOrInsert(title, new Map()).getOrInsert(name, []).push(value);
    console.log(`${title}: ${entries.map(([name, value]) => `${name} ${formatNumber(value)}`).join(", ")}`);
    return round;
  }

  render(): string {
    const rows = [...this.#values].flatMap(([title, byName]) =>
      [...byName].map(([name, values]) => `| ${title} | ${name} | ${formatSpread(summarize(values))} |`),
    );
    return ["| Run | Figure | Median (range) |", "| --- | --- | --- |", ...rows].join("\n");
  }
}
