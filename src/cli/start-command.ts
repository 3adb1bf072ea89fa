/**
 * `weir start` reads the configuration and runs one broker until a signal arrives. It can also run several brokers, each in a process that
 * runs this command again. The exit code is 0 after a graceful shutdown, and 70 if the broker was fenced. A failure at startup throws a
 * `Trouble` error with its own code.
 */

import { existsSync } from "node:fs";
import { readThreadCpuMs } from "../base/system/boot-clock.ts";
import { readProcessEnvironment } from "../base/system/process-environment.ts";
import { SystemClock } from "../base/system/system-clock.ts";
import { SystemRandom } from "../base/system/system-random.ts";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { stackOf, Trouble } from "../base/trouble.ts";
import { listenToWork } from "../base/work/loop-work.ts";
import { beginLife } from "../broker/life/life.ts";
import { readDeviceOwners } from "../broker/search/wal-search.ts";
import { NODE_ID_FOREIGN } from "../broker/start/counted-id.ts";
import { makeSystemWorld } from "../broker/system-world.ts";
import { tryFindCloud } from "../cloud/find-cloud.ts";
import { SharedAzureReads } from "../cloud/shared-azure-reads.ts";
import { connectMetadataService, serveMetadata } from "../cloud/system-metadata-service.ts";
import type { Config } from "../config/config.ts";
import type { ConfigWarning } from "../config/config-warnings.ts";
import type { LoadedConfig } from "../config/load-config.ts";
import type { BrokerShare } from "../config/several-brokers.ts";
import { getWalKind } from "../config/wal-kinds.ts";
import { FINAL_LINE, STARTED_LINE, startBrokerProcess } from "../machine/broker-process.ts";
import { ChosenIds, renderIdLine } from "../machine/chosen-ids.ts";
import { resumeCompiling } from "../machine/compiler.ts";
import { followDownBrokers, tryCreateDownBrokersFile } from "../machine/down-brokers.ts";
import { prepareToRunAgain, releaseSignals } from "../machine/run-again.ts";
import { type BrokerProcess, Supervisor } from "../machine/supervisor.ts";
import { BrokerStates } from "../machine/systemd/broker-states.ts";
import { loadAddon } from "../native/load-addon.ts";
import { makeFirstUser, readFirstUser } from "../security/first-users.ts";
import { dieWithParent } from "../server/libc.ts";
import { openAuditFile } from "../telemetry/audit-file.ts";
import { LOG_LEVELS, StructuredLogger } from "../telemetry/logger.ts";
import { LoopPauses } from "../telemetry/loop-pauses.ts";
import { RecentLog } from "../telemetry/recent-log.ts";
import type { LogLevel } from "../telemetry/telemetry.ts";
import { StatusSource } from "./health/local-status.ts";
import { followKeyStores, type Inheritance, inherit } from "./inheritance.ts";
import {
  buildConfig,
  describeRestore,
  listBrokers,
  listMachineWals,
  listMachineWarnings,
  readBrokerConfig,
  type StartOptions,
} from "./read-config.ts";
import { resolveRack } from "./resolve-rack.ts";
import { StartStatus } from "./service/start-status.ts";
import { onStopSignal } from "./stop-signals.ts";
import { renderEnd, renderTrouble, writeLine } from "./terminal.ts";

/** The time at which this process started, on the monotonic clock. It is 0 because that clock counts from the start of the process. */
const PROCESS_STARTED_MS = 0;
/**
 * After a cloud termination notice, a broker shuts down gracefully, and its process then restarts itself. Before restarting, the process
 * waits this long in case a stop signal is on its way. Such a signal may have been sent at the end of the shutdown, or in reaction to the
 * last log line.
 */
const SIGNALS_ARRIVE_MS = 100;

/** Runs `weir start` until the broker ends, and resolves with the exit code. Rejects with a `Trouble` error if the broker cannot start. */
export async function runStart(options: StartOptions): Promise<number> {
  const status = new StartStatus(options.parentId !== undefined);
  try {
    return await runBrokers(options, status);
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    status.follow(() => ({ phase: "starting", status: `the start has failed: see ${error.code} in the journal` }));
    // A later start would succeed while the other machine is stopped for a restart, and would take its node id.
    if (error.code === NODE_ID_FOREIGN) writeLine(2, FINAL_LINE);
    if (!error.mayBeLate) throw error;
    // The cause of this configuration error may go away by itself, such as a missing file that appears later. So the exit code is 1 instead
    // of 2, because a supervisor does not restart a broker after exit code 2.
    writeLine(2, renderTrouble(error), "error");
    return 1;
  }
}

async function runBrokers(options: StartOptions, status: StartStatus): Promise<number> {
  const isChild = options.parentId !== undefined;
  if (isChild && !dieWithParent(options.parentId)) return 1;
  const { config, inheritance, warnings } =
    options.inherits === true ? { ...inherit(options.overrides), warnings: [] } : await readStart(options);
  const health = new StatusSource();
  await health.serve(isChild);
  status.drainMs = config.getNumber("drain.timeout.ms");
  const writeOut = (line: string, level?: LogLevel): void => writeLine(1, line, level);
  const auditPath = config.get("audit.log");
  const onFailure = (reason: string): void =>
    logger.error("audit.log-failed", "the audit log cannot be written; audit entries go to this log until it is writable again", {
      path: auditPath,
      reason,
    });
  const commonFields = { broker: config.isSet("node.id") || config.isSet("broker.id") ? config.nodeId : undefined };
  const onNodeId = (nodeId: number): void => {
    commonFields.broker = nodeId;
    if (isChild) writeLine(2, renderIdLine(nodeId));
  };
  const recentLog = new RecentLog();
  const logger = new StructuredLogger({
    clock: new SystemClock(),
    level: LOG_LEVELS.find((level) => level === config.get("logger.level")) ?? "info",
    format: config.get("logger.format") === "json" ? "json" : "text",
    ...(isChild ? { commonFields } : {}),
    write: writeOut,
    onLine: (time, level, event, message, fields) => {
      recentLog.note(time, level, event, message, fields);
      status.noteLine(event, message);
    },
    writeAudit: auditPath === "" ? undefined : openAuditFile({ path: auditPath, writeElsewhere: writeOut, onFailure }),
  });
  const endWithBug = (error: unknown): never => {
    logger.flush();
    logger.error("broker.crashed", "the process exits because of a bug", {
      error: stackOf(error),
    });
    writeLine(2, renderEnd(error).line, "error");
    process.exit(1);
  };
  process.on("uncaughtException", endWithBug);
  process.on("unhandledRejection", endWithBug);
  const logWarning = ({ message, names, remedy }: ConfigWarning): void =>
    logger.warn("config.warning", message, { key: names.join(", "), remedy });
  if (!isChild) warnings.forEach(logWarning);
  const brokers = listBrokers(config, await readDeviceOwners(config, () => makeSystemWorld(config, logger, endWithBug)));
  listMachineWarnings(config, brokers.length).forEach(logWarning);
  const machineWals = isChild ? inheritance.machineWals : listMachineWals(config, brokers);
  if (brokers.length > 0) {
    const notices = shareNotices(config, logger);
    const shares = brokers.map((broker) => ({ ...broker, overrides: [...broker.overrides, ...notices.overrides] }));
    return superviseBrokers(shares, { ...inheritance, machineWals }, logger, status, health).finally(notices.close);
  }

  const isAfterNotice = options.isAfterNotice === true;
  // Until the start has read the WAL, it may hold records from before a crash. After a notice, this very process has drained it.
  let mayNeedDevice = !isAfterNotice && mayHaveWal(config);
  const onDeviceJudged = (mayBeNeeded: boolean): void => {
    mayNeedDevice = mayBeNeeded;
  };
  const signals = new SignalWatch(isChild, (hasStarted) => {
    const early = `stopped by a signal before the broker was started${mayNeedDevice ? "; records may stay in the WAL, so keep it" : ""}`;
    logger.info("broker.stopped", hasStarted ? "a second signal stopped the broker without waiting for the drain" : early);
    logger.flush();
    process.exit(Number(hasStarted || mayNeedDevice));
  });
  if (isAfterNotice) releaseSignals();
  const { firstUsers, isIdCounted, downBrokersPath } = inheritance;
  const walDeleted = Promise.withResolvers<string>();
  const world = makeSystemWorld(config, logger, endWithBug, inheritance, {
    servesClients: true,
    recentLog,
    onWalDeleted: walDeleted.resolve,
  });
  const start = { startedMs: PROCESS_STARTED_MS, firstUsers, machineWals, isAfterNotice, isIdCounted };
  const readDownNeighbours = downBrokersPath === undefined ? undefined : followDownBrokers(downBrokersPath, process.pid);
  const life = await beginLife(config, world, { ...start, onNodeId, onDeviceJudged, readDownNeighbours });
  if (isChild) writeLine(2, STARTED_LINE);
  resumeCompiling();
  loadAddon().favourThisThread();
  listenToWork(new LoopPauses({ ...world, readCpuMs: readThreadCpuMs }).noteWork);
  const stop = (reason: string): void => {
    life.stop(reason);
    status.followBroker(life, true);
  };
  signals.onFirst(stop);
  status.followBroker(life, false);
  health.followBroker(life.broker, config.get("cluster.brokers") === "many");
  let isWalDeleted = false;
  void walDeleted.promise.then((path) => {
    isWalDeleted = true;
    logger.error("wal.deleted", "the WAL's file was deleted or replaced, so a crash would lose its records", { path });
    stop("its WAL was deleted");
  });
  const end = await life.whenEnded;
  health.get = () => ({ problems: ["the broker has stopped"] });
  if (end.kind === "fenced") writeLine(2, renderTrouble(end.trouble), "error");
  logger.flush();
  if (end.kind !== "left") return end.kind === "fenced" ? 70 : Number(!end.isClean || (isWalDeleted && !signals.isDraining));
  const parent = isChild ? ["--child-of", String(options.parentId)] : [];
  const runAgain = prepareToRunAgain(["start", "--after-notice", ...parent], followKeyStores(inheritance));
  await world.clock.sleep(SIGNALS_ARRIVE_MS);
  if (signals.isDraining) return 0;
  logger.flush();
  runAgain();
  writeLine(2, `weir: the broker stopped after a cloud termination notice, and could not be restarted`, "error");
  return 1;
}

/** Returns whether the broker has a WAL file or device. A missing block device counts, because it may only be detached. */
function mayHaveWal({ wal }: Config): boolean {
  const { path, filePath } = getWalKind(wal);
  return filePath === undefined ? path !== undefined : existsSync(filePath);
}

async function readStart(options: StartOptions): Promise<Omit<LoadedConfig, "users"> & { readonly inheritance: Inheritance }> {
  const { config, warnings, users } = await resolveRack(readBrokerConfig(options));
  const random = new SystemRandom();
  const ofVariable = readProcessEnvironment().WEIR_ADD_SCRAM;
  const named = await Promise.all(
    [...(options.firstUsers ?? []), ...(ofVariable ? [ofVariable] : [])].map((text) => readFirstUser(text, random)),
  );
  const others = users.filter(({ user }) => !named.some((each) => each.user === user));
  const firstUsers = [...named, ...(await Promise.all(others.map((user) => makeFirstUser(user, random))))];
  return {
    config,
    warnings,
    inheritance: {
      values: config.values,
      firstUsers,
      s3Access: {},
      restoreCommand: describeRestore(options),
      origin: options,
    },
  };
}

/**
 * On Azure, lets the supervisor of several brokers read the cloud's termination notices and serve them to the brokers. Azure's metadata
 * service would throttle the brokers if each polled it. The returned `overrides` set their `cloud.metadata.url` to the supervisor. In other
 * clouds it does nothing.
 */
function shareNotices(config: Config, logger: StructuredLogger): { readonly overrides: readonly string[]; close(): void } {
  const clock = new SystemClock();
  const cloud = tryFindCloud(config, { readTextFile: tryReadFile, connect: connectMetadataService, clock });
  if (cloud?.name !== "azure") return { overrides: [], close: () => {} };
  const reads = new SharedAzureReads(connectMetadataService(config.get("cloud.metadata.url")), clock, logger);
  const { url, close } = serveMetadata((path) => reads.get(path));
  return { overrides: [`cloud.metadata.url=${url}`], close };
}

async function superviseBrokers(
  brokers: readonly BrokerShare[],
  first: Inheritance,
  logger: StructuredLogger,
  status: StartStatus,
  health: StatusSource,
): Promise<number> {
  // `holdsProcess` makes pending timers keep the supervisor alive. If all brokers have exited and wait to be restarted, nothing else would.
  const clock = new SystemClock({ holdsProcess: true });
  const writeError = (line: string): void => writeLine(2, line, line.startsWith("weir: warning: ") ? "warn" : "error");
  const nodeIds = brokers.map(({ nodeId }) => nodeId);
  const chosen = new ChosenIds(brokers.flatMap(({ nodeId, choosesId }) => (choosesId ? [nodeId] : [])));
  const { nameBroker } = chosen;
  const states = new BrokerStates(nodeIds, { clock, logger, watchdogMs: status.watchdogMs, nameBroker });
  const started = new Set<number>();
  const processIds = new Map<number, number>();
  let inheritance = first;
  const downFile = tryCreateDownBrokersFile();
  const configure = (nodeId: number) => buildConfig(inheritance.values, brokers.find((broker) => broker.nodeId === nodeId)!.overrides);
  const start = (nodeId: number): BrokerProcess => {
    if (started.has(nodeId)) inheritance = followKeyStores(inheritance);
    started.add(nodeId);
    const config = configure(nodeId);
    const isFirst = nodeId === nodeIds[0];
    const own: Inheritance = {
      ...inheritance,
      values: config.values,
      machineWals: isFirst ? inheritance.machineWals : undefined,
      isIdCounted: !isFirst && config.isSet("node.id"),
      downBrokersPath: downFile?.path,
    };
    const broker = states.watch(nodeId, (takeReport) =>
      startBrokerProcess(config.isSet("node.id") ? nodeId : undefined, own, config.memoryBytes, clock, (line) => {
        if (!takeReport(line) && !chosen.takeLine(nodeId, line)) writeError(line);
      }),
    );
    if (broker.processId !== undefined) processIds.set(nodeId, broker.processId);
    void broker.ended.then(() => processIds.delete(nodeId));
    return broker;
  };
  const supervisor = new Supervisor({
    clock,
    random: new SystemRandom(),
    logger,
    nodeIds,
    nameBroker,
    start,
    hasWal: (nodeId) => mayHaveWal(configure(nodeId)),
    onDown: (down) => downFile?.write(down),
    writeError,
    describeTrouble: renderTrouble,
    stopWithinMs: status.drainMs,
  });
  // If the supervisor is stopping, for example because one broker is misconfigured, systemd must not be told that the service has started.
  const report = (): void => status.follow(() => ({ ...states.getState(), ...(supervisor.isStopping && { phase: "stopping" as const }) }));
  let isStopping = false;
  onStopSignal(clock, () => {
    if (isStopping) supervisor.stopAtOnce();
    else void supervisor.stop();
    isStopping = true;
    report();
  });
  health.followSupervisor(nodeIds, processIds, () => supervisor.isStopping);
  const running = supervisor.run();
  report();
  const exitCode = await running;
  logger.flush();
  return exitCode;
}

/**
 * Handles SIGTERM and SIGINT for a broker. Before the broker serves, a signal just ends the process. Later, the first signal starts a
 * graceful shutdown, and the second ends the process at once, as a power cut would. No acknowledged record depends on a graceful shutdown.
 *
 * A broker that runs under a supervisor (`isChild`) ignores the second signal, because one Ctrl-C reaches it twice: from the terminal, and
 * forwarded by the supervisor. If the user wants an immediate end, the supervisor kills the broker.
 */
class SignalWatch {
  isDraining = false;
  private listener: ((signal: string) => void) | undefined;

  constructor(isChild: boolean, exit: (hasStarted: boolean) => never) {
    onStopSignal(new SystemClock(), (signal) => {
      if (this.listener === undefined) exit(false);
      if (this.isDraining && isChild) return;
      if (this.isDraining) exit(true);
      this.isDraining = true;
      this.listener(signal);
    });
  }

  onFirst(listener: (signal: string) => void): void {
    this.listener = listener;
  }
}
