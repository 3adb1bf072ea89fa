/** What a broker's log says about one step of the run. */

/** These events name another broker in the field `peer`. */
const ACCUSATION = / (suspicion\.opened|takeover\.started) /;
const HARM = / (group\.member-expired|transaction\.timed-out|broker\.fenced) /;

function readField(line: string, name: string): number {
  return Number(new RegExp(` ${name}=(\\d+)`).exec(line)?.[1]);
}

export function listAccusations(lines: readonly string[], nodeId: number | undefined): string[] {
  return lines.filter((line) => ACCUSATION.test(line) && readField(line, "peer") === nodeId);
}

/** `killedId`: the one broker that may be suspected. */
export function listHarms(lines: readonly string[], killedId: number | undefined): string[] {
  const excused = new Set(listAccusations(lines, killedId));
  const byEvent = Map.groupBy(lines, (line) => (excused.has(line) ? undefined : (ACCUSATION.exec(line) ?? HARM.exec(line))?.[1]));
  byEvent.delete(undefined);
  return Array.from(byEvent, ([event, found]) => `${event} (${found.length} times, first: ${found[0]})`);
}

/** A pause is logged from 100 ms of CPU time on. If `pauseMs` is far above `cpuMs`, the machine did not let the broker run. */
export function describePauses(lines: readonly string[]): string {
  const pauses = lines.filter((line) => line.includes(" loop.paused "));
  const longest = pauses.toSorted((left, right) => readField(right, "cpuMs") - readField(left, "cpuMs"))[0];
  return longest === undefined
    ? "no loop.paused"
    : `${pauses.length} loop.paused, the longest with ${longest.slice(longest.indexOf("pauseMs="))}`;
}
