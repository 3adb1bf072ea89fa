/**
 * Brokers as services of a guest. Each is a cluster of its own, and has the package's unit. All their disks have volatile caches.
 *
 * | Name | Disk | WAL | Bucket |
 * | --- | --- | --- | --- |
 * | raw | virtio, with flushes | The device | A folder on another disk, so that its flushes cannot hide a missing one of the WAL |
 * | ext4 | virtio, with flushes | A file | A folder beside the file, as in the package's configuration |
 * | xfs | SCSI, with flushes and FUA | A file | The same |
 */
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Guest, GuestDisk } from "../../support/guest/guest.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { repositoryRoot } from "../../support/tools.ts";

export const SERVICE_NAMES = ["raw", "ext4", "xfs"] as const;
export type ServiceName = (typeof SERVICE_NAMES)[number];
export const WAL_MIB = 16;

export interface Service {
  readonly name: ServiceName;
  /** It has a file system with the bucket. */
  readonly filesDisk: GuestDisk;
  readonly walDisk: GuestDisk;
  readonly port: number;
  readonly httpPort: number;
}

/** What the journal says about a broker's start in this boot. */
export interface Start {
  /** How often the log has gone round the WAL. */
  readonly laps: number;
  /** Commits of the WAL that were not uploaded before the cut. */
  readonly commits: number;
  /** The lines about a failed start or a damaged WAL. */
  readonly troubles: readonly string[];
}

export function planService(name: ServiceName): Service {
  const filesDisk: GuestDisk = { kind: name === "xfs" ? "scsi" : "virtio", serial: name, sizeMiB: 512 };
  const walDisk: GuestDisk = name === "raw" ? { kind: "virtio", serial: "wal", sizeMiB: WAL_MIB } : filesDisk;
  return { name, filesDisk, walDisk, port: getFreePortRun(1), httpPort: getFreePortRun(1) };
}

export function disksOf(services: readonly Service[]): GuestDisk[] {
  return [...new Set(services.flatMap(({ filesDisk, walDisk }) => [filesDisk, walDisk]))];
}

/** The disk on which an executable reaches the guest. */
export function carrierOf(serial: string, executable: string): GuestDisk {
  return { kind: "virtio", serial, sizeMiB: 512, content: executable };
}

/** Starts the brokers, and lets them start at each boot. */
export async function installServices(guest: Guest, services: readonly Service[], carrier: GuestDisk): Promise<void> {
  const script = [
    installExecutable(carrier),
    "useradd --system --user-group weir",
    "install -d -g weir -m 0750 /etc/weir",
    `cat > /opt/weir.service <<'END'\n${readFileSync(join(repositoryRoot, "packaging/systemd/weir.service"), "utf8")}END`,
    ...services.flatMap((service) => [prepareDisks(service), configure(service)]),
    `systemctl enable ${unitsOf(services)}`,
    // Only what Weir writes is under test, so the installation is flushed.
    "sync",
    `systemctl start --no-block ${unitsOf(services)}`,
  ];
  await guest.mustRun("bash -e", { stdin: script.join("\n") });
}

/** Stops the brokers, and starts them with the executable on that disk. */
export async function replaceExecutable(guest: Guest, services: readonly Service[], carrier: GuestDisk): Promise<void> {
  await guest.attach(carrier.serial);
  const units = unitsOf(services);
  const script = [`systemctl stop ${units}`, installExecutable(carrier), "sync", `systemctl start --no-block ${units}`];
  await guest.mustRun("bash -e", { stdin: script.join("\n") });
}

export async function readStarts(guest: Guest, services: readonly Service[]): Promise<Start[]> {
  // A pattern for the units would be looked up in the journals of earlier boots too, and that fails if a cut has damaged one.
  const journal = await guest.mustRun("journalctl --boot --output=with-unit");
  return services.map(({ name }) => {
    const lines = journal.split("\n").filter((line) => line.includes(`weir-${name}.service`));
    const recovery = lines.find((line) => line.includes("wal.recovered")) ?? "";
    const readField = (field: string): number => Number(new RegExp(`${field}\\W+(\\d+)`).exec(recovery)?.[1]);
    return {
      laps: (readField("endLsn") * 4096) / (WAL_MIB * 2 ** 20),
      commits: readField("commits"),
      troubles: lines.filter((line) => /wal\.damaged|Main process exited/.test(line)),
    };
  });
}

function unitsOf(services: readonly Service[]): string {
  return services.map(({ name }) => `weir-${name}`).join(" ");
}

function deviceOf({ kind, serial }: GuestDisk): string {
  return `/dev/disk/by-id/${kind === "scsi" ? "scsi-0QEMU_QEMU_HARDDISK_" : "virtio-"}${serial}`;
}

function installExecutable(carrier: GuestDisk): string {
  const { size } = statSync(carrier.content!);
  return `udevadm wait ${deviceOf(carrier)}
rm -f /usr/bin/weir
dd if=${deviceOf(carrier)} of=/usr/bin/weir bs=4M count=${Math.ceil(size / 2 ** 22)} iflag=direct status=none
truncate --size=${size} /usr/bin/weir
chmod 0755 /usr/bin/weir`;
}

function prepareDisks({ name, filesDisk, walDisk }: Service): string {
  const fileSystem = name === "xfs" ? "xfs" : "ext4";
  const files = `udevadm wait ${deviceOf(filesDisk)} ${deviceOf(walDisk)}
mkfs.${fileSystem} -q ${deviceOf(filesDisk)}
mkdir /var/lib/weir-${name}
echo '${deviceOf(filesDisk)} /var/lib/weir-${name} ${fileSystem} defaults 0 0' >> /etc/fstab`;
  if (walDisk === filesDisk) return files;
  return `${files}
echo 'SUBSYSTEM=="block", ENV{ID_SERIAL}=="${walDisk.serial}", OWNER="weir"' > /etc/udev/rules.d/61-weir.rules
udevadm control --reload
weir wal format ${deviceOf(walDisk)}
udevadm trigger --settle ${deviceOf(walDisk)}`;
}

function configure({ name, filesDisk, walDisk, port, httpPort }: Service): string {
  const folder = `/var/lib/weir-${name}`;
  const deviceUnit = `$(systemd-escape --path --suffix=device ${deviceOf(walDisk)})`;
  return `cat > /etc/weir/${name}.properties <<END
node.id=1
cloud=none
listeners=PLAINTEXT://:${port}
advertised.listeners=PLAINTEXT://127.0.0.1:${port}
http.listener=0.0.0.0:${httpPort}
wal=${walDisk !== filesDisk ? `block:${deviceOf(walDisk)}` : `file:${folder}/wal?size=${WAL_MIB}MiB`}
object.store=file:${folder}/objects
upload.interval.ms=1000
ring.capacity.bytes=32MiB
offsets.topic.num.partitions=2
transaction.state.log.num.partitions=2
END
cp /opt/weir.service /etc/systemd/system/weir-${name}.service
mkdir /etc/systemd/system/weir-${name}.service.d
cat > /etc/systemd/system/weir-${name}.service.d/own.conf <<END
[Unit]
Requires=${deviceUnit}
After=${deviceUnit}
[Service]
ExecStart=
ExecStart=/usr/bin/weir start --config /etc/weir/${name}.properties
StateDirectory=
StateDirectory=weir-${name}
WorkingDirectory=${folder}
TimeoutStartSec=infinity
END`;
}
