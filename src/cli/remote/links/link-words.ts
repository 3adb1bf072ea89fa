/** Output that the subcommands of `weir link` share. The source cluster controls parts of these texts, so they are escaped. */
import { escapeControls, Trouble } from "../../../base/trouble.ts";
import type { Finding } from "../../../client/links/findings.ts";
import type { LinkProblem } from "../../../protocol/links/link-reports.ts";
import { escapeHighControls, renderJson } from "../../output.ts";
import { renderTrouble, writeLine } from "../../terminal.ts";

/**
 * The maximum number of lines that are printed for one list of findings, such as the differences that `weir link verify` has found. The
 * JSON output has all of them.
 */
const MAX_LINES = 50;

/** Formats a duration, as in "0.4 s", "42 s", "5 min" or "2 h 10 min". */
export function renderSeconds(seconds: number): string {
  if (seconds < 10) return `${Math.ceil(seconds * 10) / 10} s`;
  if (seconds < 120) return `${Math.ceil(seconds)} s`;
  const minutes = Math.ceil(seconds / 60);
  return minutes < 120 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

/** Formats a share from 0 to 1 as a percentage. It rounds down, so that 0.999 does not show as 100 %. */
export function renderShare(share: number): string {
  return `${Math.floor(share * 100)} %`;
}

/** Returns one line of the form "LABEL: MESSAGE; REMEDY (CODE)". */
export function renderProblem(label: string, { code, message, remedy }: LinkProblem): string {
  const advice = remedy === undefined ? "" : `; ${remedy.replace(/\.$/, "")}`;
  return `${escapeControls(`${label}: ${message.replace(/\.$/, "")}${advice} (${code})`)}\n`;
}

/** Prefixes a message with "topic NAME: ", unless the message already names the topic. */
export function withTopic(message: string, topic: string | undefined): string {
  return topic === undefined || message.includes(`topic ${topic}`) ? message : `topic ${topic}: ${message}`;
}

/** Writes a failure to stderr, for a command that continues. */
export function reportFailure(problem: LinkProblem, topic?: string): void {
  const message = withTopic(problem.message, topic);
  writeLine(2, escapeControls(renderTrouble(new Trouble({ ...problem, message, retryable: false }))));
}

export function describeSubject({ group, topic, partition, offset }: Finding): string {
  const parts = Object.entries({ group, topic, partition, offset }).filter(([, value]) => value !== undefined);
  return parts.length === 0 ? "" : `at ${parts.map((part) => part.join(" ")).join(", ")}`;
}

export function renderFindings(label: string, findings: readonly Finding[]): string {
  const lines = findings.slice(0, MAX_LINES).map((each) => renderProblem(`${label} ${describeSubject(each)}`.trim(), each));
  return lines.join("") + (findings.length > MAX_LINES ? `and ${findings.length - MAX_LINES} more; --output json has all\n` : "");
}

export function renderNext(step: string): string {
  return `next: ${escapeControls(step)}\n`;
}

export function renderLinkJson(value: unknown): string {
  return escapeHighControls(renderJson(value));
}
