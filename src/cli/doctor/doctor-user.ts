/**
 * `weir doctor` checks as the broker would. Root passes every check of permissions, and the broker cannot write to folders that root has
 * created. So root becomes the broker's user first. The configuration of the packaged service also gets that service's variables.
 */
import { CString, dlopen, FFIType, type Pointer, read } from "bun:ffi";
import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import { codeOf, messageOf, nonRetryable } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import { listRunningProgram } from "../../machine/own-program.ts";
import { loadAddon } from "../../native/load-addon.ts";
import { parseEnvironmentFile, SERVICE } from "../service/packaged-service.ts";
import { type Check, ok, warning } from "./doctor-rows.ts";

/** It is set in the process that has the service's variables. */
const LOADED_VARIABLE = "_WEIR_SERVICE_VARIABLES";
/** The offset of `pw_gid` in struct passwd, which begins with the name. */
const PASSWD_GROUP_OFFSET = 20;

const isRoot = (): boolean => process.geteuid?.() === 0;

/** Call it with the result of `pinPath`, before the configuration is read. It may replace this process, because the runtime reads some variables only at its start. */
export function enterService(configFile: string | undefined): readonly Check[] {
  if (configFile !== SERVICE.configFile || !existsSync(SERVICE.folder)) return [];
  const rows: Check[] = [];
  const environment = readProcessEnvironment();
  if (environment[LOADED_VARIABLE] === undefined) {
    try {
      const text = existsSync(SERVICE.environmentFile) ? readFileSync(SERVICE.environmentFile, "utf8") : "";
      // Root's own credentials in ~/.aws are not those of the service.
      const home = statSync(SERVICE.folder).uid === 0 ? {} : { HOME: SERVICE.folder };
      runAgainWith({ ...environment, ...home, ...parseEnvironmentFile(text), [LOADED_VARIABLE]: "loaded" });
    } catch (error) {
      const detail = `${SERVICE.environmentFile} is not loaded: ${codeOf(error) ?? messageOf(error)}`;
      rows.push(warning("environment", detail, "run this command as root"));
    }
  } else if (existsSync(SERVICE.environmentFile)) rows.push(ok("environment", `the variables of ${SERVICE.environmentFile} are loaded`));
  if (!isRoot()) return rows;
  process.chdir(SERVICE.folder);
  // systemd gives this folder to the unit's `User=`, also if a drop-in has changed that.
  return [...rows, ...becomeOwnerOf([SERVICE.folder])];
}

/** The path by which the configuration is still found after `enterService` has changed the working directory. */
export const pinPath = (configFile: string | undefined): string | undefined =>
  configFile !== undefined && isSameFile(configFile, SERVICE.configFile) ? SERVICE.configFile : configFile;

/** For any other configuration. Its broker is taken to run as the owner of its data. */
export function becomeOwnerOfData({ objectStore, wal }: Config): readonly Check[] {
  const paths = [objectStore.keptIn === "directory" ? objectStore.logDir : undefined, getWalKind(wal).filePath];
  return isRoot() ? becomeOwnerOf(paths.filter((path) => path !== undefined)) : [];
}

function isSameFile(left: string, right: string): boolean {
  try {
    return realpathSync(left) === realpathSync(right);
  } catch {
    return false;
  }
}

function runAgainWith(environment: Readonly<Record<string, string | undefined>>): void {
  const unset: readonly string[] = SERVICE.unsetVariables;
  const kept = Object.entries(environment).filter(([name, value]) => value !== undefined && !unset.includes(name));
  const [path = "", ...script] = listRunningProgram();
  process.execve?.(path, [process.argv0, ...script, ...process.argv.slice(2)], Object.fromEntries(kept));
}

function findExisting(path: string): string {
  return existsSync(path) || path === "/" ? path : findExisting(dirname(path));
}

/** No row: root owns all of `paths`, or the folders in which they would be created. */
function becomeOwnerOf(paths: readonly string[]): readonly Check[] {
  const path = paths.map((each) => findExisting(resolve(each))).find((each) => statSync(each).uid !== 0);
  if (path === undefined) return [];
  const { uid, gid } = statSync(path);
  // The addon is loaded through /proc/self, which belongs to root after the change.
  loadAddon();
  const { symbols: libc } = dlopen("libc.so.6", {
    getpwuid: { args: [FFIType.u32], returns: FFIType.ptr },
    initgroups: { args: [FFIType.ptr, FFIType.u32], returns: FFIType.i32 },
  });
  const entry = libc.getpwuid(uid);
  const namePointer = entry === null ? undefined : (read.ptr(entry, 0) as Pointer);
  const name = namePointer === undefined ? String(uid) : new CString(namePointer).toString();
  const groupId = entry === null ? gid : read.u32(entry, PASSWD_GROUP_OFFSET);
  try {
    if (libc.initgroups(Buffer.from(`${name}\0`), groupId) !== 0) throw new Error("its groups cannot be set");
    process.setgid?.(groupId);
    process.setuid?.(uid);
  } catch (error) {
    const message = `the checks cannot run as the user ${name}, who owns ${path}: ${messageOf(error)}`;
    throw nonRetryable("doctor-wrong-user", message, "run this command as the broker's user");
  }
  return [ok("user", `the checks run as the user ${name}, who owns ${path}`)];
}
