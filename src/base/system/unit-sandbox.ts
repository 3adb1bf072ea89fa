/**
 * Explains file errors that the sandbox of a systemd unit causes. The sandbox denies access even to paths with correct permissions, so a
 * message that blames the permissions would mislead.
 */
import { readProcessEnvironment } from "./process-environment.ts";
import { tryReadFile } from "./try-read-file.ts";

/**
 * A placeholder for the unit's name in messages. It is used if the process runs in a systemd unit that is not Weir's. For example, an
 * interactive shell can belong to a unit, and naming that unit would not help.
 */
const OTHER_UNIT = "UNIT";
const HOMES = /^\/(?:home|root|run\/user)(?:\/|$)/;

/** Returns the name of the systemd unit that this process runs in, or undefined if there is none. */
function findUnit(): string | undefined {
  if (readProcessEnvironment().INVOCATION_ID === undefined) return undefined;
  return /\/(weir[^/\n]*)\.service$/m.exec(tryReadFile("/proc/self/cgroup") ?? "")?.[1] ?? OTHER_UNIT;
}

/**
 * Returns the remedy for the error `errno` at a device, or in a folder that must be writable. Returns undefined if no sandbox explains the
 * error.
 */
export function explainSandbox(errno: string | undefined, path: string, unit = findUnit()): string | undefined {
  // EACCES is usually caused by wrong file permissions. So the sandbox is blamed for it only if the process runs in one of Weir's own
  // systemd units.
  if (unit === undefined || (errno === "EACCES" && unit === OTHER_UNIT)) return undefined;
  const edit = `with \`systemctl edit ${unit}\``;
  // The path is escaped for a unit file, where systemd splits lists at spaces and expands "%" specifiers.
  const word = (/[\s"'\\]/.test(path) ? JSON.stringify(path) : path).replaceAll("%", "%%");
  if (path.startsWith("/dev/")) {
    if (errno === "EPERM")
      return `the systemd unit may not allow this device: run \`weir wal setup\`, or add DeviceAllow=${word} rw ${edit}`;
    return errno === "EACCES" ? "give the device to the user of the systemd unit with `weir wal setup`" : undefined;
  }
  if (errno === "EACCES" && HOMES.test(path)) {
    return `the systemd unit may hide home folders: use another folder, or add ProtectHome=tmpfs and BindPaths=${word} ${edit}`;
  }
  if (errno !== "EROFS") return undefined;
  return `the systemd unit makes other folders than its own read-only: create the folder and add ReadWritePaths=${word} ${edit}, or check its mount if the unit has that line`;
}
