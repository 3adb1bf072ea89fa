/**
 * `weir wal format|inspect|verify DEVICE`: the commands that prepare a WAL device and examine a faulty one. Only `format` writes. This file
 * takes parsed arguments and returns text and an exit code, which the caller prints. It uses the native addon only through the functions
 * that are passed in. The WAL's header and its verification are in `storage/wal/`.
 */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Random } from "../../base/random.ts";
import { ignoreTrouble, mistake } from "../../base/trouble.ts";
import type { DeviceInspection } from "../../native/addon.ts";
import {
  type DeviceContent,
  eraseSignatures,
  NOT_BLANK,
  readDeviceContent,
  refuseUnlessNewOrWal,
} from "../../storage/wal/content/device-content.ts";
import { readHeader } from "../../storage/wal/header-store.ts";
import { formatWal } from "../../storage/wal/open-wal.ts";
import { listRegions, readReplicaHeader } from "../../storage/wal/regions/regions.ts";
import { verifyWal } from "../../storage/wal/verify.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../../storage/wal/wal-device.ts";
import { headerVersionOf, type WalHeader } from "../../storage/wal/wal-format.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { renderEnd } from "../terminal.ts";
import { describeRegions, verifyCopies } from "./wal-regions.ts";

export interface WalCommandArguments {
  readonly subcommand: "format" | "inspect" | "verify";
  /** Path of the device or file. */
  readonly device: string;
  /** For `format` only: overwrites any existing content. */
  readonly force?: boolean;
  /**
   * For `format` only: do not overwrite an existing WAL. This option also restricts `force`, which then overwrites only unrecognized data
   * on a block device, such as the random bytes of a new encrypted volume.
   */
  readonly ifBlank?: boolean;
  readonly output?: "table" | "json";
}

export interface WalCommandWorld {
  /**
   * Waits until the device responds, and warns on stderr if it hangs. It also resolves if the device has an error, which the following open
   * then reports.
   */
  awaitDevice(path: string): Promise<void>;
  inspectDevice(path: string): DeviceInspection;
  /** Opens the device exclusively unless it is read-only. Throws a Trouble. */
  openDevice(path: string, options: { readonly readOnly: boolean }): WalDevice;
  readonly crc32c: Crc32c;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly random: Random;
}

export interface CommandResult {
  readonly exitCode: 0 | 1 | 2 | 70;
  readonly stdout: string;
  readonly stderr: string;
}

type Field = string | number | boolean | null;
type Fields = Readonly<Record<string, Field | readonly Readonly<Record<string, Field>>[]>>;

/**
 * Runs `weir wal format`, `inspect` or `verify`, and returns the output and the exit code. It never rejects: an error becomes one line on
 * stderr and an exit code. `verify` exits with 1 if it finds damage.
 */
export async function runWalCommand(args: WalCommandArguments, world: WalCommandWorld): Promise<CommandResult> {
  try {
    await world.awaitDevice(args.device);
    const inspection = inspectPresent(args.device, world);
    if (args.subcommand === "format") return await format(args, inspection, world);
    const device = world.openDevice(args.device, { readOnly: true });
    try {
      return args.subcommand === "inspect" ? await inspect(args, device, inspection, world) : await verify(args, device, world);
    } finally {
      await device.close();
    }
  } catch (error) {
    const { line, exitCode } = renderEnd(error);
    return { exitCode: exitCode as CommandResult["exitCode"], stdout: "", stderr: `${line}\n` };
  }
}

export function inspectPresent(path: string, world: WalCommandWorld): DeviceInspection {
  const inspection = world.inspectDevice(path);
  if (inspection.exists && inspection.kind !== "other") return inspection;
  throw mistake(
    inspection.exists ? "wal-device-unsuitable" : "wal-device-missing",
    inspection.exists ? `${path} is neither a block device nor a regular file` : `${path} does not exist`,
    "name a block device, or the file of a broker with wal=file:PATH",
  );
}

async function format(args: WalCommandArguments, inspection: DeviceInspection, world: WalCommandWorld): Promise<CommandResult> {
  const isUnconditional = args.force === true && args.ifBlank !== true;
  if (args.ifBlank === true) {
    const found = await examine(args.device, inspection, world);
    if (found.header !== undefined) return done(args, { device: args.device, formatted: false, ...headerFields(found.header) }, 0);
    refuseUnlessNewOrWal(args.device, found.content, inspection.kind === "file");
  }
  if (args.force !== true) await refuseUsed(args.device, inspection, world, "formats");
  const device = world.openDevice(args.device, { readOnly: false });
  try {
    if (isUnconditional && (await holdsForeignData(device, world))) await eraseSignatures(device);
    const header = await formatWal(device, world.crc32c, world.random);
    return done(args, { device: args.device, ...(args.ifBlank === true ? { formatted: true } : {}), ...headerFields(header) }, 0);
  } finally {
    await device.close();
  }
}

/** Works like `weir wal format --if-blank`, without output. Rejects with a Trouble. */
export async function formatIfBlank(device: string, force: boolean, world: WalCommandWorld): Promise<void> {
  await format({ subcommand: "format", device, force, ifBlank: true }, inspectPresent(device, world), world);
}

/**
 * Returns whether the device has the signature of another program's data, such as a file system. After a read error it returns false, so
 * that the device can still be formatted.
 */
async function holdsForeignData(device: WalDevice, { crc32c }: WalCommandWorld): Promise<boolean> {
  return (await readDeviceContent(device, "block", crc32c).catch(ignoreTrouble))?.kind === "foreign";
}

/**
 * Reads what a device holds, without locking it. `header` is set only if the content is a WAL. Rejects if that header is damaged or has a
 * newer format.
 */
export async function examine(
  path: string,
  inspection: DeviceInspection,
  world: WalCommandWorld,
): Promise<{ readonly content: DeviceContent; readonly header?: WalHeader }> {
  const device = world.openDevice(path, { readOnly: true });
  try {
    const content = await readContent(device, inspection, world.crc32c);
    const read = content.kind === "wal" ? await readHeader(device, world.crc32c) : undefined;
    return read?.kind === "valid" ? { content, header: read.header } : { content };
  } finally {
    await device.close();
  }
}

/**
 * Determines whether the device is blank, or holds a WAL or other data. `readDeviceContent` is asked first. If it finds neither a WAL nor a
 * known signature, the native addon's guess in `inspection.content` is used. The addon recognizes more, such as a boot sector, which has
 * only a short magic number.
 */
async function readContent(device: WalDevice, inspection: DeviceInspection, crc32c: Crc32c): Promise<DeviceContent> {
  const content = await readDeviceContent(device, inspection.kind === "file" ? "file" : "block", crc32c);
  if (content.kind === "wal" || content.kind === "foreign" || inspection.content === "") return content;
  if (content.kind === "blank" && content.isTorn) return content;
  return inspection.content === "data" ? { kind: "unknown" } : { kind: "foreign", name: inspection.content, hasHeader: false };
}

function nameContent(content: DeviceContent): string {
  return content.kind === "foreign" ? content.name : { wal: "a WAL", blank: "blank", unknown: "data" }[content.kind];
}

/**
 * Throws a Trouble if the device is in use, for example mounted, or is not blank. `subcommand` is inserted into the error's advice. For
 * example, "formats" gives "use --force, which formats it and destroys its data".
 */
export async function refuseUsed(
  path: string,
  inspection: DeviceInspection,
  world: Pick<WalCommandWorld, "openDevice" | "crc32c">,
  subcommand: "formats" | "overwrites",
): Promise<void> {
  if (inspection.usedBy.length > 0) {
    const remedy = "unmount it, and check that its data is no longer needed";
    throw mistake("wal-device-mounted", `${path} is in use: ${inspection.usedBy.join(", ")}`, remedy);
  }
  const device = world.openDevice(path, { readOnly: true });
  try {
    const content = await readContent(device, inspection, world.crc32c);
    if (content.kind === "blank") return;
    const holds = content.kind === "wal" ? await describeOwner(device, world) : nameContent(content);
    const remedy = `name another device, or use --force, which ${subcommand} it and destroys its data`;
    throw mistake(NOT_BLANK, `${path} is not blank: it holds ${holds}`, remedy);
  } finally {
    await device.close();
  }
}

async function describeOwner(device: WalDevice, world: Pick<WalCommandWorld, "crc32c">): Promise<string> {
  try {
    const read = await readHeader(device, world.crc32c);
    if (read.kind === "blank") return "a WAL";
    const owner = read.header.claimedBy;
    const use = owner === undefined ? "not used by a broker yet" : `of cluster ${owner.clusterId} node ${owner.nodeId}`;
    const copies = await Promise.all(
      listRegions(device, read.header.regionBlocks).map((region) => readReplicaHeader(region, world.crc32c)),
    );
    const held = copies.flatMap((copy) => (typeof copy === "string" ? [] : `, and a replica of the WAL of node ${copy.claimedBy?.nodeId}`));
    return `WAL ${read.header.walId}, ${use}${held.join("")}`;
  } catch {
    return "a WAL whose header cannot be read";
  }
}

async function inspect(
  args: WalCommandArguments,
  device: WalDevice,
  inspection: DeviceInspection,
  world: WalCommandWorld,
): Promise<CommandResult> {
  const about = {
    device: args.device,
    kind: inspection.kind,
    deviceBytes: device.capacityBytes,
    usedBy: inspection.usedBy.join(", ") || null,
  };
  const read = await readHeader(device, world.crc32c);
  const content = await readContent(device, inspection, world.crc32c);
  if (read.kind === "blank") return done(args, { ...about, state: "not a WAL", content: nameContent(content) }, 0);
  const overwritten = content.kind === "foreign" ? { overwrittenBy: content.name } : {};
  const regions = await describeRegions(device, read.header, world.crc32c);
  return done(args, { ...about, ...headerFields(read.header), oneCopyDamaged: read.oneCopyDamaged, ...overwritten, ...regions }, 0);
}

async function verify(args: WalCommandArguments, device: WalDevice, world: WalCommandWorld): Promise<CommandResult> {
  const { crc32c, clock, logger } = world;
  const read = await readHeader(device, crc32c);
  if (read.kind === "blank") throw mistake("wal-not-formatted", `${args.device} has no WAL header`, "name the device of a broker");
  const { header } = read;
  const report = await verifyWal({ device, header, crc32c, clock, logger });
  const about = { device: args.device, walId: header.walId, walEpoch: header.walEpoch, capacityBlocks: header.capacityBlocks };
  const damage = report.damage.map((gap) => ({ fromLsn: gap.fromLsn, toLsn: gap.toLsn, blocks: gap.toLsn - gap.fromLsn }));
  const copies = await verifyCopies(device, header, { crc32c, clock, logger });
  const isSound = damage.length === 0 && !read.oneCopyDamaged && copies.every(({ verdict }) => verdict === "sound");
  const fields = {
    ...about,
    ...(report.log ?? { commits: 0 }),
    leftoverCommits: report.leftoverCommits,
    oneHeaderCopyDamaged: read.oneCopyDamaged,
    damage,
    ...(header.regionBlocks ? { copies } : {}),
    verdict: isSound ? "sound" : "damaged",
  };
  return done(args, fields, isSound ? 0 : 1);
}

function headerFields(header: WalHeader): Record<string, Field> {
  return {
    formatVersion: headerVersionOf(header),
    walId: header.walId,
    state: header.claimedBy === undefined ? "unclaimed" : "claimed",
    clusterId: header.claimedBy?.clusterId ?? null,
    nodeId: header.claimedBy?.nodeId ?? null,
    walEpoch: header.walEpoch,
    generation: header.generation,
    capacityBlocks: header.capacityBlocks,
    capacityBytes: header.capacityBlocks * WAL_BLOCK_BYTES,
    dataStartBlock: header.dataStartBlock,
    maxInFlightBytes: header.maxInFlightBytes,
    metadataSlot: header.metadataSlot?.slot ?? null,
    metadataSlotHash: header.metadataSlot?.hash ?? null,
  };
}

function done(args: WalCommandArguments, fields: Fields, exitCode: 0 | 1): CommandResult {
  return { exitCode, stdout: args.output === "json" ? `${JSON.stringify(fields)}\n` : renderTable(fields), stderr: "" };
}

/** Prints one "name value" line for each field, and one line for each item of a list. */
function renderTable(fields: Fields): string {
  const rows: [string, string][] = [];
  for (const [name, value] of Object.entries(fields)) {
    if (typeof value !== "object" || value === null) rows.push([name, value === null ? "-" : String(value)]);
    else if (value.length === 0) rows.push([name, "none"]);
    else
      for (const item of value)
        rows.push([
          name,
          Object.entries(item)
            .map(([key, each]) => `${key}=${String(each)}`)
            .join(" "),
        ]);
  }
  const width = Math.max(...rows.map(([name]) => name.length));
  return rows.map(([name, value]) => `${name.padEnd(width)}  ${value}\n`).join("");
}
