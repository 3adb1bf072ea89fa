/**
 * Lets `weir doctor` run with the broker's user and environment. Root would pass every permission check, and would create folders that the
 * broker cannot write to. So root first switches to the broker's user.
 *
 * If the configuration file is that of the packaged systemd service, the checks also get that service's environment variables and groups.
 * The caller's own variables are dropped. Otherwise root's credentials or proxy settings could hide that the service lacks them.
 */
import { CString, dlopen, FFIType, type Pointer, read } from "bun:ffi";
import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { type Environment, readProcessEnvironment } from "../../base/system/process-environment.ts";
import { codeOf, messageOf, nonRetryable } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import { listRunningProgram } from "../../machine/own-program.ts";
import { loadAddon } from "../../native/load-addon.ts";
import { parseEnvironmentFile, SERVICE } from "../service/packaged-service.ts";
import { type ContextWorld, type ServiceContext, tryReadServiceContext } from "../service/service-context.ts";
import { type Check, ok, warning } from "./doctor-rows.ts";

/**
 * `weir doctor` restarts itself with the environment of the broker's systemd service. This environment variable tells the new process that
 * the restart has happened. Its value is a `Handover` as JSON.
 */
const LOADED_VARIABLE = "_WEIR_SERVICE_VARIABLES";
/** The byte offset of the group id, `pw_gid`, in libc's `struct passwd`. */
const PASSWD_GROUP_OFFSET = 20;

/** The offset of `gr_gid` in struct group. */
const GROUP_ID_OFFSET = 16;
const MOST_GROUPS = 65_536;
const SYSTEMCTL_TIMEOUT_MS = 60_000;
/**
 * Matches the environment variables that only affect terminal output. The user's values of them are kept when `weir doctor` switches to the
 * environment of the systemd service.
 */
const OF_TERMINAL = /^(?:TERM|COLUMNS|NO_COLOR|FORCE_COLOR)$/;
/**
 * Matches environment variables that can change the result of a check, such as cloud credentials and proxies. If the user has one that the
 * broker's systemd service lacks, `weir doctor` names it in the row "environment" of its output.
 */
const NOTEWORTHY = /^(?:(?:AWS|AZURE|GOOGLE|GCE|CLOUDSDK|ALIBABA|OSS|WEIR|KAFKA|KRB5|SSL_CERT|NODE_EXTRA)|\w+_proxy$)/i;

type Groups = Pick<ServiceContext, "group" | "supplementaryGroups">;

interface Handover {
  readonly groups?: Groups;
  /**
   * The names of environment variables that could change the result of a check (`NOTEWORTHY`), and that the user has set but the systemd
   * service has not.
   */
  readonly dropped?: readonly string[];
}

const SYSTEM: ContextWorld = {
  tryRun(command) {
    if (Bun.which(command[0]!) === null) return undefined;
    const { success, stdout } = Bun.spawnSync([...command], { stdio: ["ignore", "pipe", "ignore"], timeout: SYSTEMCTL_TIMEOUT_MS });
    return success ? stdout.toString() : undefined;
  },
  readFile: (path) => (existsSync(path) ? readFileSync(path, "utf8") : undefined),
};

const isRoot = (): boolean => process.geteuid?.() === 0;

/**
 * Switches this process to the environment variables, working directory and user of the packaged systemd service, if `configFile` is that
 * service's configuration. Returns the rows of `weir doctor` that report the switch.
 * Call it with the result of `pinPath`, before the configuration is read. It may restart this process with `execve`, because the runtime
 * reads some variables only when it starts.
 */
export function enterService(configFile: string | undefined): readonly Check[] {
  if (configFile !== SERVICE.configFile || !existsSync(SERVICE.folder)) return [];
  const rows: Check[] = [];
  const environment = readProcessEnvironment();
  const loaded = environment[LOADED_VARIABLE];
  const handover: Handover = loaded === undefined ? {} : JSON.parse(loaded);
  if (loaded !== undefined) rows.push(...describeVariables(handover));
  else {
    try {
      runAgainWith(chooseVariables(environment));
    } catch (error) {
      const detail = `the service's variables, such as those of ${SERVICE.environmentFile}, are not loaded: ${codeOf(error) ?? messageOf(error)}`;
      rows.push(warning("environment", detail, "run this command as root"));
    }
  }
  if (!isRoot()) return rows;
  process.chdir(SERVICE.folder);
  // Switch to the user who owns the service's folder. systemd makes the unit's `User=` the owner of that folder, even if a drop-in file has
  // changed that setting.
  return [...rows, ...becomeOwnerOf([SERVICE.folder], handover.groups)];
}

function chooseVariables(own: Environment): Environment {
  const context = tryReadServiceContext(SYSTEM);
  if (context === undefined) {
    // Without a systemd unit, as in a container, the caller already has the broker's variables. HOME is still changed, so that root's
    // credentials in ~/.aws are not used.
    const home = statSync(SERVICE.folder).uid === 0 ? {} : { HOME: SERVICE.folder };
    return { ...own, ...home, ...parseEnvironmentFile(SYSTEM.readFile(SERVICE.environmentFile) ?? ""), [LOADED_VARIABLE]: "{}" };
  }
  const { variables, ...groups } = context;
  const dropped = Object.keys(own).filter((name) => NOTEWORTHY.test(name) && variables[name] === undefined);
  const ofTerminal = Object.fromEntries(Object.entries(own).filter(([name]) => OF_TERMINAL.test(name)));
  return { ...variables, ...ofTerminal, [LOADED_VARIABLE]: JSON.stringify({ groups, dropped } satisfies Handover) };
}

function describeVariables({ dropped }: Handover): readonly Check[] {
  if (dropped === undefined)
    return existsSync(SERVICE.environmentFile) ? [ok("environment", `the variables of ${SERVICE.environmentFile} are loaded`)] : [];
  const lacking = dropped.length === 0 ? "" : `; it does not have your ${dropped.toSorted().join(", ")}`;
  return [ok("environment", `the checks have only the variables of ${SERVICE.unit}, with ${SERVICE.environmentFile}${lacking}`)];
}

/**
 * Returns the absolute path of the systemd service's configuration if `configFile` refers to that file, and otherwise `configFile`. A
 * relative path would no longer work after `enterService` has changed the working directory.
 */
export const pinPath = (configFile: string | undefined): string | undefined =>
  configFile !== undefined && isSameFile(configFile, SERVICE.configFile) ? SERVICE.configFile : configFile;

/**
 * If the process runs as root, switches to the user who owns the data folder or the WAL file. The broker is assumed to run as that user.
 * For the packaged service, `enterService` has switched already.
 */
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

function runAgainWith(environment: Environment): void {
  const unset: readonly string[] = SERVICE.unsetVariables;
  const kept = Object.entries(environment).filter(([name, value]) => value !== undefined && !unset.includes(name));
  const [path = "", ...script] = listRunningProgram();
  process.execve?.(path, [process.argv0, ...script, ...process.argv.slice(2)], Object.fromEntries(kept));
}

function findExisting(path: string): string {
  return existsSync(path) || path === "/" ? path : findExisting(dirname(path));
}

/**
 * Switches to the owner of the first of `paths` that root does not own, and returns a row that says so. A missing path counts as its
 * nearest existing folder. Does nothing if root owns them all.
 */
function becomeOwnerOf(paths: readonly string[], groups?: Groups): readonly Check[] {
  const path = paths.map((each) => findExisting(resolve(each))).find((each) => statSync(each).uid !== 0);
  if (path === undefined) return [];
  const { uid, gid } = statSync(path);
  // The native addon must be loaded before the switch to the other user. It is loaded through /proc/self, which belongs to root after that
  // switch.
  loadAddon();
  const libc = openLibc();
  const entry = libc.getpwuid(uid);
  const namePointer = entry === null ? undefined : (read.ptr(entry, 0) as Pointer);
  const name = namePointer === undefined ? String(uid) : new CString(namePointer).toString();
  try {
    const ownGroupId = entry === null ? gid : read.u32(entry, PASSWD_GROUP_OFFSET);
    const groupId = groups?.group === undefined ? ownGroupId : findGroupId(libc, groups.group);
    if (libc.initgroups(Buffer.from(`${name}\0`), groupId) !== 0) throw new Error("its groups cannot be set");
    addGroups(libc, groups?.supplementaryGroups ?? []);
    process.setgid?.(groupId);
    process.setuid?.(uid);
  } catch (error) {
    const message = `the checks cannot run as the user ${name}, who owns ${path}: ${messageOf(error)}`;
    throw nonRetryable("doctor-wrong-user", message, "run this command as the broker's user");
  }
  return [ok("user", `the checks run as the user ${name}, who owns ${path}`)];
}

function openLibc() {
  return dlopen("libc.so.6", {
    getpwuid: { args: [FFIType.u32], returns: FFIType.ptr },
    getgrnam: { args: [FFIType.ptr], returns: FFIType.ptr },
    initgroups: { args: [FFIType.ptr, FFIType.u32], returns: FFIType.i32 },
    getgroups: { args: [FFIType.i32, FFIType.ptr], returns: FFIType.i32 },
    setgroups: { args: [FFIType.u64, FFIType.ptr], returns: FFIType.i32 },
  }).symbols;
}

function findGroupId(libc: ReturnType<typeof openLibc>, group: string): number {
  if (/^\d+$/.test(group)) return Number(group);
  const entry = libc.getgrnam(Buffer.from(`${group}\0`));
  if (entry === null) throw new Error(`the group ${group} of ${SERVICE.unit} does not exist`);
  return read.u32(entry, GROUP_ID_OFFSET);
}

function addGroups(libc: ReturnType<typeof openLibc>, groups: readonly string[]): void {
  if (groups.length === 0) return;
  const present = new Uint32Array(MOST_GROUPS);
  const count = libc.getgroups(present.length, present);
  const ids = Uint32Array.from([...present.subarray(0, count), ...groups.map((group) => findGroupId(libc, group))]);
  if (count < 0 || libc.setgroups(ids.length, ids) !== 0) throw new Error("its groups cannot be set");
}
