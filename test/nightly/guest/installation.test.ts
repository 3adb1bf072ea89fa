// Watches: packaging/systemd packaging/debian docs/production.md docs/upgrade.md src/cli/service src/cli/doctor/doctor-user.ts src/machine/systemd
/**
 * The pages on installation and upgrade under the real systemd and udev. The tests are the life of one machine, and each continues where
 * the one before has ended. The machine has the page's address and volume, so only the bucket's URL is replaced.
 */
import { afterAll, expect } from "bun:test";
import { basename, join } from "node:path";
import { version } from "../../../package.json";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { FakeS3, refusal } from "../../support/fake-s3.ts";
import { GUEST_TEST_TIMEOUT_MS, Guest, type GuestDisk, guestMissing, hasGuest, SERVER_ADDRESS } from "../../support/guest/guest.ts";
import { findLastRelease, makePackage } from "../../support/guest/packages.ts";
import { findBlock, PATIENT } from "../../support/guest/pages.ts";
import { readPage, readSection } from "../../support/manual.ts";
import { RELEASES } from "../../support/releases.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const VOLUME: GuestDisk = { kind: "nvme", serial: "vol0123456789abcdef0", sizeMiB: 512 };
const OTHER: GuestDisk = { kind: "nvme", serial: "vol0fedcba9876543210", sizeMiB: 64 };
const pathOf = ({ serial }: GuestDisk): string => `/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${serial}`;
const DEB = `weir_${version}_amd64.deb`;
const PAGE_BUCKET = "s3://BUCKET/PREFIX?region=eu-central-1";
const PAGE_WAL = "wal=file:/var/lib/weir/wal?size=4GiB";
/** The page sends a single broker with a volume to wal.md for this line. */
const VOLUME_WAL = "wal=block:$DEVICE";
const DROP_INS = "/etc/systemd/system/weir.service.d";
const CONFIG = "/etc/weir/weir.properties";

const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync(), GUEST_TEST_TIMEOUT_MS);
let guest: Guest;
let bucket: FakeS3;
let host = "10.0.0.7";
let acknowledged: string[] = [];

const test = (title: string, body: () => Promise<void>): void =>
  testIf(hasGuest && hasWeir, hasGuest ? weirMissing : guestMissing)(
    title,
    () =>
      body().catch(async (error: unknown) => {
        console.error((await guest?.run("journalctl --unit weir --lines 30 --no-pager", { timeoutMs: 60_000 }))?.stdout);
        throw error;
      }),
    GUEST_TEST_TIMEOUT_MS,
  );

const getStoreUrl = (prefix: string): string =>
  `s3://bucket/${prefix}?region=eu-central-1&endpoint=http://${SERVER_ADDRESS}:${new URL(bucket.endpoint).port}&pathStyle=true`;

/** Stops at the first command that fails. Nobody answers a question, unless `stdin` does. */
const type = (commands: string, stdin = ""): Promise<string> => guest.mustRun(`set -e; cd /srv\n${commands}`, { stdin });
const show = async (property: string): Promise<string> => (await type(`systemctl show weir --value --property ${property}`)).trim();
const awaitProperty = (property: string, pattern: RegExp): Promise<number> =>
  waitUntil(`${property} matches ${pattern}`, async () => pattern.test(await show(property)), { limitMs: 600_000, everyMs: 3_000 });
const readJournal = (options = ""): Promise<string> => type(`journalctl --sync; journalctl --unit weir --output cat ${options}`);

function setBucketAvailable(isAvailable: boolean): void {
  bucket.intercept = () => (isAvailable ? undefined : refusal(503, "ServiceUnavailable"));
}

async function produce(value: string): Promise<void> {
  await type(`echo ${value} | kcat -P -b ${host}:9092 -t kept -p 0 ${PATIENT} -X acks=all -X enable.idempotence=true`);
  acknowledged.push(value);
}

async function expectAllRecords(): Promise<void> {
  expect((await type(`kcat -C -b ${host}:9092 -t kept -p 0 ${PATIENT} -e -q`)).split("\n")).toEqual([...acknowledged, ""]);
}

/** `harm` gets the broker's process id. */
async function expectReturnAfter(harm: (processId: string) => Promise<unknown>): Promise<void> {
  const processId = await show("MainPID");
  await harm(processId);
  await awaitProperty("MainPID", new RegExp(`^(?!(?:0|${processId})$)`));
  await awaitProperty("ActiveState", /^active$/);
  await expectAllRecords();
}

test("every command of the installation page succeeds on a new machine", async () => {
  using folder = new TemporaryFolder("package");
  await makePackage(folder.path);
  bucket = stack.use(new FakeS3());
  guest = stack.use(await Guest.create({ disks: [VOLUME, OTHER], servers: [Number(new URL(bucket.endpoint).port)] }));
  for (const name of [DEB, "SHA256SUMS"]) await guest.copy(join(folder.path, name), `/srv/${name}`);
  await type(`echo Address=${host}/32 >> /etc/systemd/network/wired.network; networkctl reload; udevadm settle`);

  const blocks = readSection("production.md", "## One broker").matchAll(/^```sh\n(.*?)^```$/gms);
  const steps = [...blocks].map(([, text]) => text).join("");
  expect(steps).toContain(PAGE_BUCKET);
  expect(steps).toContain(PAGE_WAL);
  expect(readPage("wal.md")).toContain(VOLUME_WAL);
  const output = await type(steps.replace(PAGE_BUCKET, () => getStoreUrl("first")).replace(PAGE_WAL, () => VOLUME_WAL));
  expect(output).toMatch(/^user +ok +the checks run as the user weir,/m);
  expect(output).toContain('Status: "serving"');
  expect(output).toMatch(/\nok\n?$/);
  expect(await type(`stat -c '%U:%G %a' ${CONFIG}; find /var/lib/weir -user root`)).toBe("root:weir 640\n");
  await produce("installed");
});

test("a repeated set-up leaves the running broker alone, and another volume's file system is refused", async () => {
  const processId = await show("MainPID");
  expect((await type(`weir wal setup --force ${pathOf(VOLUME)}`)).match(/^keep /gm)).toHaveLength(3);
  const refused = await guest.run(`mkfs.ext4 -q ${pathOf(OTHER)} && weir wal setup --force ${pathOf(OTHER)}`);
  expect([refused.exitCode, refused.stderr]).toEqual([2, expect.stringContaining("it holds ext")]);
  expect(await show("MainPID")).toBe(processId);
});

test("the page's commands start the backup's timer, and make the first point in the unit's sandbox", async () => {
  const commands = findBlock("production.md", "/etc/default/weir-backup")
    .replace(/s3:\/\/DATA-BUCKET[^"]*/, () => getStoreUrl("first"))
    .replace(/s3:\/\/BACKUP-BUCKET[^"]*/, () => getStoreUrl("backup"));
  try {
    await type(commands);
    expect(await type("systemctl is-enabled weir-backup.timer; systemctl is-active weir-backup.timer")).toBe("enabled\nactive\n");
    expect(await type("journalctl --sync; journalctl --unit weir-backup --output cat")).toMatch(/^point 1 of /m);
    await type(`weir backup list '${getStoreUrl("backup")}' --max-age 2h`);
  } finally {
    await guest.run("systemctl disable --now weir-backup.timer");
  }
});

test("the doctor has the service's variables, and a start outside the sandbox fails with a remedy that works", async () => {
  // From here on, records reach the bucket only by a drain or a recovery.
  await type(`printf '%s\\n' 'WEIR_UPLOAD_INTERVAL_MS="3600000"' WEIR_DRAIN_TIMEOUT_MS=600000 WEIR_NO_SUCH_KEY=1 > /etc/default/weir`);
  const { stdout } = await guest.run(`AWS_PROFILE=of-root weir doctor --config ${CONFIG}`);
  expect(stdout).toContain("WEIR_NO_SUCH_KEY");
  expect(stdout).toMatch(/^environment +ok .*does not have your .*AWS_PROFILE/m);
  // The credentials are in the manager's DefaultEnvironment=.
  expect(stdout).toMatch(/^permission put +ok/m);
  await type(`install -d -o weir /data/weir; echo audit.log=/data/weir/audit.log >> ${CONFIG}`);
  expect((await guest.run("systemctl restart weir")).exitCode).toBe(1);
  expect(await readJournal("--priority err")).toContain("add ReadWritePaths=/data/weir with `systemctl edit weir`");
  await type(`${findBlock("production.md", "ReadWritePaths=")}systemctl restart weir`);
  const warnings = await readJournal("--priority warning..warning");
  expect(warnings).toMatch(/^\d\S+ WARN config\.warning .*WEIR_NO_SUCH_KEY/m);
  expect(warnings).not.toContain(" INFO ");
});

test("the status shows a drain and a start that wait for the bucket, and both outlast the unit's time limits", async () => {
  await produce("drained");
  await type(`printf '[Service]\\nTimeoutStopSec=15\\nTimeoutStartSec=60\\n' > ${DROP_INS}/short.conf; systemctl daemon-reload`);
  try {
    setBucketAvailable(false);
    await type("systemctl stop --no-block weir");
    await awaitProperty("StatusText", /^stopping: the broker is draining/);
    await type("sleep 20");
    setBucketAvailable(true);
    await awaitProperty("ActiveState", /^(?:inactive|failed)$/);
    expect(await show("Result")).toBe("success");

    setBucketAvailable(false);
    const started = guest.run("systemctl start weir");
    await awaitProperty("StatusText", /^starting: .* is retried/);
    await type("sleep 60");
    expect(await show("SubState")).toBe("start");
    setBucketAvailable(true);
    expect((await started).exitCode).toBe(0);
  } finally {
    setBucketAvailable(true);
    await type(`rm ${DROP_INS}/short.conf; systemctl daemon-reload`);
  }
});

test("the broker returns after the OOM killer", async () => {
  await produce("before-oom");
  await expectReturnAfter((processId) => type(`echo 1000 > /proc/${processId}/oom_score_adj; echo f > /proc/sysrq-trigger`));
  expect(await type("dmesg")).toMatch(/Out of memory: Killed process \d+ \(weir\)/);
});

test("the watchdog leaves a busy broker alone, and restarts one that hangs", async () => {
  await produce("before-hang");
  const processId = await show("MainPID");
  expect(await show("WatchdogUSec")).toBe("1min");
  const flood = `yes | kcat -P -b ${host}:9092 -t flood ${PATIENT} -X acks=0 -X batch.num.messages=1 -X queue.buffering.max.messages=1000`;
  expect((await guest.run(`timeout -k 5 75 sh -c '${flood}'`)).exitCode).toBe(124);
  expect(await show("MainPID")).toBe(processId);
  await expectReturnAfter(() => type(`kill -STOP ${processId}`));
  expect((await readJournal()).match(/Watchdog timeout/g)).toHaveLength(1);
});

test("the broker stops when its volume is detached, and starts when it returns", async () => {
  await produce("before-detach");
  await expectReturnAfter(async () => {
    await guest.detach(VOLUME.serial);
    await awaitProperty("MainPID", /^0$/);
    await guest.attach(VOLUME.serial);
  });
});

test("poweroff drains while the network is there, and the broker starts by itself with renamed disks", async () => {
  await produce("before-poweroff");
  const formerName = await type(`realpath ${pathOf(VOLUME)}`);
  const requestCount = bucket.requests.length;
  await guest.run("systemctl poweroff");
  await guest.awaitOff();
  expect(bucket.requests.slice(requestCount).some(({ method, key }) => method === "PUT" && key.includes("/data/"))).toBe(true);

  await guest.boot({ disks: [OTHER, VOLUME] });
  await awaitProperty("ActiveState", /^active$/);
  expect(await type(`realpath ${pathOf(VOLUME)}`)).not.toBe(formerName);
  expect(await type(`stat -L -c '%U %a' ${pathOf(VOLUME)} ${pathOf(OTHER)}`)).toBe("weir 600\nroot 660\n");
  expect((await readJournal("--boot -1")).match(/ broker\.stopped .*/g)?.at(-1)).toContain("all records are in the object store tookMs=");
  await expectAllRecords();
});

test("a removal drains and keeps the configuration, and a purge keeps the data", async () => {
  expect(readPage("production.md")).toMatch(/`apt-get remove weir`.*`apt-get purge weir`/);
  await type(`apt-get remove weir; test -e ${CONFIG}; ! pgrep -x weir`, "y\n");
  expect((await readJournal()).match(/ broker\.(?:started|stopped) .*/g)?.at(-1)).toContain("all records are in the object store tookMs=");
  expect(await type("find /etc/systemd/system -name weir.service")).toBe("");
  await type(`touch /var/lib/weir/data; apt-get purge weir; test ! -e /etc/weir; test -e /var/lib/weir/data`, "y\n");
});

test("the last release is upgraded as the page says, with an edited configuration and a drop-in, and is rolled back", async () => {
  const earlier = await findLastRelease();
  await guest.copy(earlier, `/srv/${basename(earlier)}`);
  host = "127.0.0.1";
  acknowledged = [];
  await type(`apt-get install ./${basename(earlier)}
    weir wal format --force ${pathOf(VOLUME)}
    printf '%s\\n' wal=block:${pathOf(VOLUME)} 'object.store=${getStoreUrl("second")}' > ${CONFIG}
    systemctl enable --now weir`);
  const expectServing = async (wanted: string): Promise<void> => {
    const isReady = async (): Promise<boolean> => (await guest.run("curl -sf 127.0.0.1:8080/readyz")).exitCode === 0;
    await waitUntil("the broker is ready", isReady, { limitMs: 600_000, everyMs: 3_000 });
    expect((await readJournal()).match(/ broker\.started Weir \S+/g)?.at(-1)).toEndWith(wanted);
    await produce(wanted);
    await expectAllRecords();
  };
  await expectServing(RELEASES.at(-1)!.version);

  const upgrade = findBlock("upgrade.md", "weir_VERSION_amd64.deb");
  expect(await type(upgrade.replace("VERSION", version))).toMatch(/\nok\n?$/);
  await expectServing(version);

  expect(readPage("upgrade.md")).toContain("`--allow-downgrades`");
  await type(upgrade.split("\n")[0]!.replace("./weir_VERSION_amd64.deb", `--allow-downgrades ./${basename(earlier)}`), "y\n");
  await expectServing(RELEASES.at(-1)!.version);
});

test("the last release's executable keeps serving under the new unit", async () => {
  await guest.copy(join(repositoryRoot, "packaging/systemd/weir.service"), "/etc/systemd/system/weir.service");
  const processId = await show("MainPID");
  await type("systemctl daemon-reload; systemctl restart --no-block weir");
  await awaitProperty("MainPID", new RegExp(`^(?!(?:0|${processId})$)`));
  const restarted = await show("MainPID");
  await awaitProperty("ActiveState", /^active$/);
  // That is longer than the watchdog's time, which begins when the broker has reported its start.
  await type("sleep 70");
  await expectAllRecords();
  expect([await show("MainPID"), await show("SubState")]).toEqual([restarted, "running"]);
});
