/**
 * The Unix socket through which commands in the same container ask `weir start` whether the broker is serving, and at which addresses. It
 * needs no port, no certificate and no login, so `weir health` works however the listeners are configured. Only the broker's user and root
 * can connect.
 *
 * The socket exists only if WEIR_STATUS_DIRECTORY is set, as in the container image. A connection receives one JSON document, and is
 * closed.
 */
import { chmodSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Clock } from "../base/clock.ts";
import type { Environment } from "../base/system/process-environment.ts";
import { codeOf, messageOf } from "../base/trouble.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import type { HostAndPort } from "../config/config.ts";

export interface LocalListener {
  readonly name: string;
  readonly securityProtocol: string;
  /** The listener's address, with the port that it is actually bound to. */
  readonly opened: HostAndPort;
  readonly advertised: HostAndPort;
}

export interface LocalStatus {
  /** Why the broker does not serve. An empty list means that it serves. */
  readonly problems: readonly string[];
  /** The problems that do not keep the broker from serving. */
  readonly warnings?: readonly string[];
  readonly listeners?: readonly LocalListener[];
  /** True if the broker's cluster may have brokers in other containers. */
  readonly isShared?: boolean;
  /** If the socket belongs to the supervisor of several brokers, this lists them. Each broker has a status socket of its own. */
  readonly brokers?: readonly { readonly nodeId: number; readonly processId: number }[];
}

const ANSWER_WITHIN_MS = 10_000;

/** Returns the path of the status socket, or undefined if none is configured. */
export function findStatusPath({ WEIR_STATUS_DIRECTORY: directory }: Environment): string | undefined {
  if (directory === undefined || directory === "") return undefined;
  // The socket's name includes the id of the PID namespace, so that each container has its own. The directory may be in /dev/shm, which is
  // shared by the containers of a pod, and by containers that run with `--ipc host`.
  return join(directory, `weir-${statSync("/proc/self/ns/pid", { throwIfNoEntry: false })?.ino ?? 0}`);
}

/** Returns the path of the status socket for one of a supervisor's brokers. */
export const toBrokerPath = (path: string, processId: number): string => `${path}-${processId}`;

/**
 * Opens the status socket at `path`, and answers each connection with the result of `getStatus`. Rejects if the socket cannot be opened, or
 * if another process already listens there.
 */
export async function serveStatus(path: string, getStatus: () => LocalStatus): Promise<void> {
  const other = await Bun.connect({ unix: path, socket: { data() {}, error() {} } }).catch(() => undefined);
  other?.terminate();
  if (other !== undefined) throw new Error("another `weir start` uses it");
  rmSync(path, { force: true });
  const sendRest = (socket: Bun.Socket<Uint8Array>): void => {
    socket.data = socket.data.subarray(Math.max(0, socket.write(socket.data)));
    if (socket.data.length === 0) socket.end();
  };
  const open = (socket: Bun.Socket<Uint8Array>): void => {
    socket.data = Buffer.from(JSON.stringify(getStatus()));
    sendRest(socket);
  };
  Bun.listen<Uint8Array>({ unix: path, socket: { open, drain: sendRest, data() {}, error() {} } }).unref();
  chmodSync(path, 0o600);
  process.once("exit", () => rmSync(path, { force: true }));
}

/**
 * Reads the status from the socket at `path`. If a supervisor answers there, the status of each of its brokers is read too. A broker that
 * does not respond gets a status that lists this as a problem.
 */
export async function readStatuses(path: string, clock: Clock): Promise<readonly LocalStatus[]> {
  const first = await readStatus(path, clock);
  const others = (first.brokers ?? []).map(async ({ nodeId, processId }) => {
    const status = await readStatus(toBrokerPath(path, processId), clock);
    const name = (text: string): string => `broker ${nodeId}: ${text}`;
    return { ...status, problems: status.problems.map(name), warnings: (status.warnings ?? []).map(name) };
  });
  return [first, ...(await Promise.all(others))];
}

async function readStatus(path: string, clock: Clock): Promise<LocalStatus> {
  const chunks: Uint8Array[] = [];
  const ended = Promise.withResolvers<true>();
  const socket = {
    data: (_: unknown, chunk: Uint8Array) => void chunks.push(Buffer.from(chunk)),
    close: () => ended.resolve(true),
    error() {},
  };
  try {
    const connection = await Bun.connect({ unix: path, socket });
    if (await withDeadline(clock, ANSWER_WITHIN_MS, ended.promise)) return JSON.parse(Buffer.concat(chunks).toString());
    connection.terminate();
    return { problems: [`the process has not responded for ${ANSWER_WITHIN_MS / 1000} s`] };
  } catch (error) {
    return { problems: [`no broker responds at ${path} (${codeOf(error) ?? messageOf(error)})`] };
  }
}
