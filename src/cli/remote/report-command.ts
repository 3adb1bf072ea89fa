/** `weir cluster report`: writes one file for a bug report. It is JSON with one row on a line, so that people can read it too. */
import { closeSync, openSync, rmSync, writeFileSync } from "node:fs";
import { codeOf, messageOf, mistake, nonRetryable } from "../../base/trouble.ts";
import { COMMIT, VERSION } from "../../broker/version.ts";
import { collectReport } from "../../client/bug-report/collect-report.ts";
import { describeMachine } from "../../machine/describe-machine.ts";
import { counted, escapeHighControls, renderJson } from "../output.ts";
import type { BrokerSession } from "./broker-session.ts";

const ABOUT = [
  "This is a report about a Weir cluster, from `weir cluster report`. Read it before you send it.",
  "It has versions, settings, the state of the cluster, events, log lines, applications and metrics.",
  "It has names: of topics, groups, users, tenants, clients, transactions, links, tables, connectors, buckets, files and hosts.",
  "It has no password, key or token, and no key, value or header of a record.",
  "The values of settings that can hold a secret are [hidden]. Log lines and errors have their codes, without messages that can quote one.",
  "It has only the topics, groups and tenants that its user may describe.",
  "`missing` names the parts that could not be read. `leftOut` names what was cut to bound the size.",
];
const OWNER_ONLY = 0o600;
const LINE_CHARACTERS = 140;

export async function writeReport({ client, output, print, warn }: BrokerSession, file: string | undefined, timeoutMs: number) {
  const createdAt = new Date(client.options.clock.wallMs()).toISOString();
  const path = file ?? `weir-report-${createdAt.replace(/[-:]|\.\d+/g, "")}.json`;
  const { missing, leftOut, parts } = await collectReport(client, timeoutMs);
  const named = missing.map(({ part, code, cause }) => ({ part, code, cause }));
  const command = { version: VERSION, commit: COMMIT, ...describeMachine() };
  const text = `${renderReadable({ about: ABOUT, reportVersion: 1, createdAt, missing: named, leftOut, command, ...parts })}\n`;
  createFile(path, text);
  for (const { part, code, cause, detail } of missing) warn(`missing: ${part}: ${cause}${detail ? `; ${detail}` : ""} (${code})`);
  const bytes = Buffer.byteLength(text);
  const lack = missing.length === 0 ? "" : `, without ${counted(missing.length, "part")}`;
  const summary = `Wrote ${path} (${Math.ceil(bytes / 1024)} KiB${lack}). It names topics, users and hosts, so read it before you send it.\n`;
  await print(output === "json" ? renderJson({ file: path, bytes, missing: named, leftOut }) : summary);
}

function createFile(path: string, text: string): void {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "wx", OWNER_ONLY);
    writeFileSync(descriptor, text);
  } catch (error) {
    if (descriptor !== undefined) rmSync(path, { force: true });
    if (codeOf(error) === "EEXIST") throw mistake("file-exists", `${path} exists already`, "remove it, or name another file");
    throw nonRetryable(
      "file-unwritable",
      `${path} cannot be written: ${messageOf(error)}`,
      "name a file in a folder that you can write to",
    );
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Formats JSON with indentation. Each item of an array stays on one line, so that `grep` finds whole rows. */
export function renderReadable(value: unknown, indent = ""): string {
  const toLine = (item: unknown): string => escapeHighControls(JSON.stringify(item));
  const line = toLine(value);
  if (typeof value !== "object" || value === null || line.length <= LINE_CHARACTERS) return line;
  const inner = `${indent}  `;
  if (Array.isArray(value)) return `[\n${value.map((item) => inner + toLine(item)).join(",\n")}\n${indent}]`;
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return `{\n${fields.map(([name, field]) => `${inner}${toLine(name)}: ${renderReadable(field, inner)}`).join(",\n")}\n${indent}}`;
}
