/**
 * `weir wal evacuate --node N` or `--device PATH` recovers a failed broker's WAL, and reassigns its partitions. Brokers also run this
 * command themselves, as a child process. It is safe to repeat. The exit code is 0 on success, 75 if the broker turns out to be alive, and
 * 1 or 2 for an error.
 *
 * With `--standby`, a broker starts the child process in advance, and names the failed broker later (`machine/evacuator-process.ts`). The
 * child logs nothing until then, because its parent already logs the problems of the same object store.
 *
 * A child process ends when its parent broker does. That is safe at any step, because another broker then repeats the recovery.
 */
import { SystemClock } from "../../base/system/system-clock.ts";
import { stackOf, Trouble, usage } from "../../base/trouble.ts";
import { makeSystemWorld } from "../../broker/system-world.ts";
import type { CopiedAnswer, Relay } from "../../controller/controller-client.ts";
import type { EvacuationOrder } from "../../machine/evacuation-order.ts";
import type { ChildMessage, EvacuationNews, EvacuationStatus, StandbyOrder } from "../../machine/evacuator-process.ts";
import { WAL_IN_USE_EXIT_CODE } from "../../machine/evacuator-process.ts";
import { evacuate } from "../../recovery/evacuation.ts";
import { getStartRetry } from "../../recovery/existing-cluster.ts";
import { Standby } from "../../recovery/standby.ts";
import { BROKER_LIVES } from "../../recovery/takeover-plan.ts";
import { dieWithParent } from "../../server/libc.ts";
import { LOG_LEVELS, StructuredLogger } from "../../telemetry/logger.ts";
import { inherit } from "../inheritance.ts";
import { readConfig, type StartOptions } from "../read-config.ts";
import { endWithBug, renderTrouble, writeLine } from "../terminal.ts";
import { readDeviceOrder, readNodeOrder } from "./device-order.ts";

export interface EvacuationFlags {
  readonly node: string | undefined;
  readonly device: string | undefined;
  readonly isStandby: boolean;
}

export async function runEvacuation({ node, device, isStandby }: EvacuationFlags, options: StartOptions): Promise<number> {
  if (isStandby ? process.send === undefined : device === undefined ? !/^\d+$/.test(node ?? "") : node !== undefined)
    throw usage("name one broker", "give either its node.id with --node, or its WAL with --device");
  const isChild = process.send !== undefined;
  if (isChild) {
    // This process must end with its parent broker. `dieWithParent` makes the kernel kill it then, which works even if it is stopped or
    // busy. The "disconnect" handler covers the case that the parent has ended before that call.
    dieWithParent(process.ppid);
    process.on("disconnect", () => process.exit(1));
  }
  const commonFields: { broker?: number } = {};
  const inherited = options.inherits === true ? inherit(options.overrides) : undefined;
  const { config } = inherited ?? readConfig(options);
  const logger = new StructuredLogger({
    clock: new SystemClock(),
    level: LOG_LEVELS.find((level) => level === config.get("logger.level")) ?? "info",
    format: config.get("logger.format") === "json" ? "json" : "text",
    commonFields,
    write: (line, level) => {
      if (commonFields.broker !== undefined) writeLine(1, line, level);
    },
  });
  const onBug = (error: unknown): never => {
    logger.flush();
    logger.error("broker.crashed", "WAL recovery for the failed broker exits because of a bug", { error: stackOf(error) });
    return endWithBug(error);
  };
  const world = makeSystemWorld(config, logger, onBug, inherited?.inheritance);
  getStartRetry(world, isChild);
  const standby = new Standby(world);
  const readOrder = () => (device === undefined ? readNodeOrder(Number(node), config, world) : readDeviceOrder(device, world));
  const order = await (isStandby ? awaitOrder(standby, logger, world.onBug) : readOrder());
  const { nodeId } = order;
  commonFields.broker = nodeId;
  // `startMs` is this process's startup time, which the log message about the failover includes. The monotonic clock starts at 0 with the
  // process. A process that was started in advance (`--standby`) and was already waiting reports 0.
  const startMs = standby.hasFollowed ? 0 : world.clock.monotonicMs();
  try {
    const onSlot = (news: EvacuationNews): void => {
      if (process.connected) process.send?.({ kind: "news", news } satisfies ChildMessage);
    };
    const onStatus = (status: EvacuationStatus): void => {
      if (process.connected) process.send?.({ kind: "status", status } satisfies ChildMessage);
    };
    const { movedCount, tookMs, steps } = await evacuate(config, world, order, { onSlot, onStatus, standby, relay: relayToParent() });
    logger.info("takeover.done", `failover is complete: the partitions of broker ${nodeId} have new leaders`, {
      peer: nodeId,
      partitions: movedCount,
      tookMs,
      startMs: Math.round(startMs),
      ...steps,
    });
    return 0;
  } catch (error) {
    if (!(error instanceof Trouble) || error.code !== BROKER_LIVES) throw error;
    writeLine(2, renderTrouble(error));
    return WAL_IN_USE_EXIT_CODE;
  } finally {
    logger.flush();
  }
}

function relayToParent(): Relay {
  if (process.send === undefined) return async () => undefined;
  const waiting = new Map<number, (answer: CopiedAnswer | undefined) => void>();
  let lastId = 0;
  process.on("message", (message: StandbyOrder) => {
    if (message.kind !== "answer") return;
    waiting.get(message.id)?.(message.answer as CopiedAnswer | undefined);
    waiting.delete(message.id);
  });
  return (request) =>
    new Promise((resolve) => {
      waiting.set(++lastId, resolve);
      process.send?.({ kind: "relay", id: lastId, request } satisfies ChildMessage);
    });
}

function awaitOrder(standby: Standby, logger: StructuredLogger, onBug: (error: unknown) => void): Promise<EvacuationOrder> {
  return new Promise((resolve) => {
    process.on("message", (message: StandbyOrder) => {
      if (message.kind === "follow") standby.follow(message.slot).catch(onBug);
      if (message.kind !== "evacuate") return;
      logger.setLevel(message.logLevel ?? logger.level);
      resolve(message.order);
    });
  });
}
