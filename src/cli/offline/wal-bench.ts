/**
 * `weir wal bench PATH` measures how fast a device makes writes durable, before a broker uses it. It uses the same calls of the native
 * addon as a broker.
 *
 * Without --force, no existing content is overwritten. Any existing file is refused. So is a device that is mounted or not blank, as in
 * `weir wal format`.
 *
 * The measurements do not write to the first and the last MiB. So a blank device still counts as blank afterwards, even if the command is
 * interrupted. With --force, the first MiB is zeroed beforehand, so that a partly overwritten WAL is never mistaken for a complete one. A
 * file that the command creates is unlinked as soon as it is open.
 *
 * The checks of the content are in `wal-command.ts`, and the device is in `storage/wal/`.
 */

import type { Clock } from "../../base/clock.ts";
import { codeOf, invalidValue, mistake, type Trouble } from "../../base/trouble.ts";
import { parseAmount, showAmount } from "../../base/units.ts";
import { parseSize } from "../../config/values.ts";
import type { WriteMethod } from "../../native/addon.ts";
import { countFlushes, type DeviceQueue, describeQueue } from "../../storage/wal/device-queue.ts";
import type { WalDevice } from "../../storage/wal/wal-device.ts";
import { type OutputForm, renderFields, renderJson, renderTable } from "../output.ts";
import { parseOneOf } from "../remote/subcommand-options.ts";
import { renderEnd } from "../terminal.ts";
import { type CommandResult, refuseUsed, type WalCommandWorld } from "./wal-command.ts";

const KIBIBYTE = 1024;
const MEBIBYTE = 1024 * KIBIBYTE;
const GIBIBYTE = 1024 * MEBIBYTE;

/**
 * The number of bytes at each end of the device that the benchmark does not write. `weir wal format` reads these areas to find a WAL
 * header, a file system or a partition table. So a blank device still counts as blank after the benchmark.
 */
const KEPT_BYTES = MEBIBYTE;
/** The minimum size of the device or file that is measured. */
const LEAST_BYTES = 32 * MEBIBYTE;
const LAYOUT_BYTES = MEBIBYTE;
const MAX_DEPTH = 64;
const MAX_SIZE_BYTES = 16 * MEBIBYTE;
const MAX_FILE_BYTES = 64 * GIBIBYTE;
const BLOCK_BYTES = 4 * KIBIBYTE;

export interface WalBenchArguments {
  /** The path of a block device, or of a file to create. */
  readonly device: string;
  /** The write sizes, such as "4KiB,1MiB". Each size is measured with each number of concurrent writes in `depths`. */
  readonly sizes: string;
  /** The numbers of writes in flight, such as "1,4". */
  readonly depths: string;
  /** The duration of each measurement, as the user wrote it. */
  readonly seconds: string;
  /** The size of the temporary file that is created if `device` does not exist, such as "256MiB". */
  readonly fileSize: string;
  /** Whether existing content may be overwritten. */
  readonly force: boolean;
  /** Measures reads instead of writes. That is harmless, and works beside a running broker. */
  readonly readOnly: boolean;
  /** How writes are submitted: "auto", "aio" or "threads", as in the broker setting `wal.write.method`. */
  readonly writeMethod: string;
  readonly output: OutputForm;
}

export interface WalBenchWorld extends Omit<WalCommandWorld, "openDevice" | "logger"> {
  /** Opens the device exclusively unless it is read-only. Creates a missing file with `createSizeBytes`. Throws a Trouble. */
  openDevice(
    path: string,
    options: {
      readonly readOnly: boolean;
      readonly writeDepth?: number;
      readonly writeMethod?: WriteMethod;
      readonly createSizeBytes?: number;
    },
  ): WalDevice;
  /** Returns the kernel's facts about the device's write cache and flushes. It is undefined for a file, and if the kernel reports none. */
  readQueue(path: string): DeviceQueue | undefined;
  /** Returns the kind of RAM-backed storage that the path is on, such as tmpfs, or undefined if it is on none. */
  findMemory(path: string): string | undefined;
  /** Allocates page-aligned memory, like the broker's ring buffer. */
  allocateRing(bytes: number): Uint8Array;
  /** Removes a file's name. An open file stays usable. */
  unlink(path: string): void;
  /** Returns whether the parent folder of a path exists. */
  hasFolder(path: string): boolean;
}

/** One row of the output of `weir wal bench`. A latency is the time from the call of one write until the event loop sees its completion. */
export interface WalBenchRow {
  readonly sizeBytes: number;
  readonly depth: number;
  readonly count: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly maxMs: number;
  readonly operationsPerSecond: number;
  readonly megabytesPerSecond: number;
  /**
   * How often the kernel flushed the device's cache for one write. Null for a file, for reads, and where the kernel does not count flushes.
   */
  readonly flushesPerWrite: number | null;
}

interface Plan {
  readonly sizes: readonly number[];
  readonly depths: readonly number[];
  readonly seconds: number;
  readonly fileBytes: number;
  readonly writeMethod: WriteMethod;
}

/**
 * Runs `weir wal bench`, and returns its output and exit code. It never rejects: an error becomes one line on stderr and an exit code.
 * `say` prints a progress line before each measurement.
 */
export async function runWalBench(args: WalBenchArguments, world: WalBenchWorld, say: (line: string) => void): Promise<CommandResult> {
  try {
    const plan = parsePlan(args);
    const device = await open(args, plan, world, say);
    try {
      const rows = await measureAll(args, plan, device, world, say);
      return { exitCode: 0, stdout: render(args, device, world, rows), stderr: "" };
    } finally {
      await device.close();
    }
  } catch (error) {
    const { line, exitCode } = renderEnd(error);
    return { exitCode: exitCode as CommandResult["exitCode"], stdout: "", stderr: `${line}\n` };
  }
}

function parsePlan(args: WalBenchArguments): Plan {
  const sizes = args.sizes.split(",").map((text) => {
    const bytes = parseBytes("--sizes", text, MAX_SIZE_BYTES);
    if (bytes % BLOCK_BYTES !== 0) throw invalidValue("--sizes", text, "use multiples of 4KiB, the block size of the WAL");
    return bytes;
  });
  const depths = args.depths.split(",").map((text) => {
    const depth = Number(text);
    if (!Number.isInteger(depth) || depth < 1 || depth > MAX_DEPTH) throw invalidValue("--depths", text, `use 1 to ${MAX_DEPTH}`);
    return depth;
  });
  const duration = /[a-z]$/i.test(args.seconds) ? parseAmount(args.seconds, "ms") : undefined;
  const seconds = duration !== undefined && "value" in duration ? Number(duration.value) / 1000 : Number(args.seconds);
  if (!(seconds > 0 && seconds <= 3600))
    throw invalidValue("--seconds", args.seconds, "use a number above 0 and at most 3600, or a duration such as 500ms");
  const writeMethod = parseOneOf("--write-method", ["auto", "aio", "threads"])(args.writeMethod);
  const fileBytes = parseBytes("--file-size", args.fileSize, MAX_FILE_BYTES);
  if (fileBytes < LEAST_BYTES || fileBytes % BLOCK_BYTES !== 0)
    throw invalidValue("--file-size", args.fileSize, "use at least 32MiB, in multiples of 4KiB");
  return { sizes, depths, seconds, fileBytes, writeMethod };
}

function parseBytes(option: string, text: string, most: number): number {
  const bytes = parseSize(text) ?? 0;
  if (!(bytes > 0 && bytes <= most))
    throw invalidValue(option, text, `use a number of bytes, 4KiB or 1MiB for example, at most ${showBytes(most)}`);
  return bytes;
}

const showBytes = (bytes: number): string => showAmount(BigInt(bytes), "bytes");

/**
 * Opens the device or file for the benchmark, or rejects without changing it if it must not be overwritten. With --force, the first MiB of
 * existing content is zeroed. A new file is first written from start to end.
 */
async function open(args: WalBenchArguments, plan: Plan, world: WalBenchWorld, say: (line: string) => void): Promise<WalDevice> {
  const { device: path, readOnly, force } = args;
  await world.awaitDevice(path);
  const inspection = world.inspectDevice(path);
  if (inspection.exists && inspection.kind === "other") throw unsuitable(path);
  if (!inspection.exists) {
    if (readOnly) throw missing(`${path} does not exist`, "--read-only needs a device or a file that exists");
    if (path.startsWith("/dev/")) throw missing(`${path} does not exist`, "name a block device, or a new file outside of /dev");
    if (!world.hasFolder(path)) throw missing(`the folder of ${path} does not exist`, "create the folder, or name another");
  } else if (!readOnly && !force) {
    await refuseUsed(path, inspection, world, "overwrites");
    if (inspection.kind === "file") {
      const remedy = "name a new file, or use --force to overwrite this one or --read-only to read it";
      throw mistake("wal-file-exists", `${path} already exists`, remedy);
    }
  }
  const writeDepth = Math.max(...plan.depths);
  const size = inspection.exists ? {} : { createSizeBytes: plan.fileBytes };
  let device: WalDevice;
  try {
    device = world.openDevice(path, { readOnly, writeDepth, writeMethod: plan.writeMethod, ...size });
  } catch (error) {
    // The open can fail after the file has been created, for example if AIO is unavailable. That file is removed. If the error says that
    // the file is locked, another process has created it, and it stays.
    if (!inspection.exists && codeOf(error) !== "wal-device-busy" && world.inspectDevice(path).exists) world.unlink(path);
    throw error;
  }
  try {
    if (!inspection.exists) world.unlink(path);
    if (device.capacityBytes < LEAST_BYTES)
      throw unsuitable(path, `${path} has ${device.capacityBytes} bytes`, "use a device of at least 32MiB");
    if (!readOnly && inspection.exists && inspection.content !== "") await device.write(world.allocateRing(KEPT_BYTES), 0);
    if (!inspection.exists) await layOut(device, world, say);
    return device;
  } catch (error) {
    await device.close();
    throw error;
  }
}

function unsuitable(
  path: string,
  message = `${path} is neither a block device nor a regular file`,
  remedy = "name a block device or a new file",
): Trouble {
  return mistake("wal-device-unsuitable", message, remedy);
}

function missing(message: string, remedy: string): Trouble {
  return mistake("wal-device-missing", message, remedy);
}

/**
 * Writes every block of a new file once before the measurement. A file system is slower at the first write to a block, and a WAL overwrites
 * blocks that it has written before.
 */
async function layOut(device: WalDevice, world: WalBenchWorld, say: (line: string) => void): Promise<void> {
  say(`laying out a file of ${showBytes(device.capacityBytes)}`);
  const bytes = world.random.fillBytes(world.allocateRing(LAYOUT_BYTES));
  for (let offset = 0; offset < device.capacityBytes; offset += bytes.length) {
    await device.write(bytes.subarray(0, Math.min(bytes.length, device.capacityBytes - offset)), offset);
  }
}

async function measureAll(
  args: WalBenchArguments,
  plan: Plan,
  device: WalDevice,
  world: WalBenchWorld,
  say: (line: string) => void,
): Promise<WalBenchRow[]> {
  // The bytes are random, so that the device cannot compress or skip them. All concurrent writes share one buffer, because nobody reads the
  // data back.
  const bytes = world.random.fillBytes(world.allocateRing(Math.max(...plan.sizes)));
  const rows: WalBenchRow[] = [];
  const cases = plan.sizes.flatMap((sizeBytes) => plan.depths.map((depth) => ({ sizeBytes, depth })));
  for (const [index, { sizeBytes, depth }] of cases.entries()) {
    const what = `${showBytes(sizeBytes)} ${nameOperations(args, world)}, ${depth} in flight`;
    say(`${what}: ${plan.seconds} s (${index + 1} of ${cases.length})`);
    const neededBytes = sizeBytes * depth + 2 * KEPT_BYTES;
    if (neededBytes > device.capacityBytes)
      say(`warning: these overlap, so this row may be wrong; it needs a file or device of ${showBytes(neededBytes)}`);
    const operate = args.readOnly
      ? async (offset: number): Promise<void> => void (await device.read(offset, sizeBytes))
      : (offset: number) => device.write(bytes.subarray(0, sizeBytes), offset);
    const before = world.readQueue(args.device);
    const row = await measure(operate, sizeBytes, depth, plan.seconds, device.capacityBytes, world.clock);
    const flushes = args.readOnly ? undefined : countFlushes(before, world.readQueue(args.device), row.count);
    rows.push({ ...row, flushesPerWrite: flushes === undefined ? null : round(flushes) });
  }
  return rows;
}

/**
 * Measures operations of one size, with `depth` of them in flight. They go through the device sequentially and wrap around, like the writes
 * of a WAL.
 */
async function measure(
  operate: (offset: number) => Promise<void>,
  sizeBytes: number,
  depth: number,
  seconds: number,
  capacityBytes: number,
  clock: Clock,
): Promise<Omit<WalBenchRow, "flushesPerWrite">> {
  const latenciesMs: number[] = [];
  const slots = Math.floor((capacityBytes - 2 * KEPT_BYTES) / sizeBytes);
  const begun = clock.monotonicMs();
  const end = begun + seconds * 1000;
  let next = 0;
  const lane = async (): Promise<void> => {
    for (let now = clock.monotonicMs(); now < end;) {
      await operate(KEPT_BYTES + (next++ % slots) * sizeBytes);
      const after = clock.monotonicMs();
      latenciesMs.push(after - now);
      now = after;
    }
  };
  await Promise.all(Array.from({ length: depth }, lane));
  const elapsedSeconds = (clock.monotonicMs() - begun) / 1000;
  const sorted = Float64Array.from(latenciesMs).sort();
  const at = (share: number): number => round(sorted[Math.min(sorted.length - 1, Math.ceil(sorted.length * share) - 1)] ?? 0);
  return {
    sizeBytes,
    depth,
    count: sorted.length,
    p50Ms: at(0.5),
    p99Ms: at(0.99),
    p999Ms: at(0.999),
    maxMs: at(1),
    operationsPerSecond: round(sorted.length / elapsedSeconds),
    megabytesPerSecond: round((sorted.length * sizeBytes) / elapsedSeconds / 1e6),
  };
}

const round = (value: number): number => Math.round(value * 1000) / 1000;

function nameOperations({ readOnly, device }: WalBenchArguments, world: WalBenchWorld): string {
  if (readOnly) return "reads";
  const memory = world.findMemory(device);
  return memory === undefined ? "durable writes" : `writes to memory (${memory})`;
}

function render(args: WalBenchArguments, device: WalDevice, world: WalBenchWorld, rows: readonly WalBenchRow[]): string {
  const [what, queue] = [nameOperations(args, world), world.readQueue(args.device)];
  if (args.output === "json") {
    const cache = queue === undefined ? null : { writeCache: queue.writeCache, fua: queue.hasFua };
    return renderJson({ device: args.device, description: device.description, cache, what, rows });
  }
  const fields = renderFields([
    ["device", device.description],
    ...(queue === undefined ? [] : [["cache", describeQueue(queue)] as const]),
    ["measured", what],
  ]);
  const header = ["size", "in flight", "p50 ms", "p99 ms", "p99.9 ms", "max ms", "a second", "MB/s", "flushes/write"];
  const cells = rows.map((row) => [
    showBytes(row.sizeBytes),
    row.depth,
    ...[row.p50Ms, row.p99Ms, row.p999Ms, row.maxMs].map((ms) => ms.toFixed(3)),
    Math.round(row.operationsPerSecond),
    row.megabytesPerSecond.toFixed(1),
    row.flushesPerWrite?.toFixed(2) ?? "-",
  ]);
  return `${fields}\n${renderTable(header, cells)}`;
}
