/** The user data of the CloudFormation template on empty machines. The AWS CLI, cloud-init, systemd, udev and S3 are stand-ins. */
import { expect } from "bun:test";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { renderUserData, template } from "../../chaos/deployment/aws-template.ts";
import type { Host } from "../../chaos/hosts/host.ts";
import { CLUSTER_PREFIX, Hosts, whyNoHosts } from "../../chaos/hosts/hosts.ts";
import { DISK } from "../../chaos/hosts/machine.ts";
import { prepareEmptyMachine, whyNoEmptyMachine } from "../../conformance/docs/empty-machine.ts";
import { canUseLoopDevices, LoopDevice, noLoopDevices } from "../../support/loop-device.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";

const TIMEOUT_MS = 280_000;
const PACKAGE = "weir-0.8.0-linux-x64";
/** In place of the launch template's /dev/sdf and /dev/sdg, because the machines share /dev with the real one. */
const VOLUMES = ["/run/sdf", "/run/sdg"];
const ZONE_BUCKETS = {
  ...{ ZoneIdA: "euc1-az1", ZoneBucketA: "one", "ZoneBucketA.AvailabilityZoneName": "zone-a" },
  ...{ ZoneIdB: "euc1-az2", ZoneBucketB: "two", "ZoneBucketB.AvailabilityZoneName": "zone-b" },
};

const whyNot = whyNoHosts() ?? whyNoEmptyMachine() ?? (canUseLoopDevices ? undefined : noLoopDevices);
const machineTest = testIf(whyNot === undefined, whyNot ?? "");

/** Each call goes into the file `calls`. The stand-in of `empty-machine.ts` starts the broker. */
const listStandIns = (host: Host): Record<string, string> => ({
  aws: `case "$1 $2" in
    "s3 cp") if [ "$5" = - ]; then cat "${DISK}/\${4#s3://}"; else cp "${DISK}/\${4#s3://}" "$5"; fi ;;
    "ec2 describe-tags") echo GroupB ;;
    "ec2 describe-subnets") printf 'zone-%s\\t10.0.%d.0/24\\n' "\${4##*-}" "0x\${4##*-}" ;;
    "ec2 describe-instance-types") [ "$4" = m6i.xlarge ] && case $6 in *InGbps) echo 1.562 ;; *InMBps) echo 156.25 ;; esac ;;
  esac`,
  "cloud-init": `case $2 in v1.instance_id) echo i-0123 ;; v1.availability_zone) echo ${host.zone} ;;
    ds.meta_data.instance_type) echo m6i.xlarge ;; *) exit 1 ;; esac`,
  systemctl: `case "$*" in "enable --now --no-block weir") exec /usr/bin/systemctl enable --now weir ;; is-failed*) exit 1 ;; esac`,
  journalctl: "",
  udevadm: `[ "$1" != trigger ] || chown "$(sed -n 's/.*SYMLINK=="'"\${3##*/}"'", OWNER="\\([a-z]*\\)".*/\\1/p' /etc/udev/rules.d/*weir.rules)" "$3"`,
});

/** The layout is that of `scripts/package.ts`. Its `weir` only calls the executable, which would take seconds to compress. */
async function writePackage(folder: string): Promise<string> {
  mkdirSync(join(folder, PACKAGE), { recursive: true });
  writeFileSync(join(folder, PACKAGE, "weir"), `#!/bin/sh\nexec ${DISK}/files/weir "$@"\n`);
  copyFileSync(join(repositoryRoot, "packaging", "systemd", "weir.service"), join(folder, PACKAGE, "weir.service"));
  await mustRunTool(["tar", "-czf", `${PACKAGE}.tar.gz`, PACKAGE], { cwd: folder });
  return Bun.SHA256.hash(readFileSync(join(folder, `${PACKAGE}.tar.gz`)), "hex");
}

const runOn = (host: Host, command: string) => host.run(["bash", "--norc", "-ec", `PATH=${DISK}/bin:$PATH; ${command}`]);
const readCalls = (host: Host): string => readFileSync(join(host.diskPath, "calls"), "utf8");

interface Instance {
  readonly references?: Readonly<Record<string, string>>;
  readonly volumes?: readonly LoopDevice[];
  /** Further lines of the file that `SettingsKey` names. */
  readonly settings?: string;
}

async function launch(hosts: Hosts, { references = {}, volumes = [], settings = "" }: Instance = {}) {
  const host = await hosts.add();
  await prepareEmptyMachine(host);
  mkdirSync(join(host.diskPath, "bin"));
  for (const [name, body] of Object.entries(listStandIns(host))) {
    writeFileSync(join(host.diskPath, "bin", name), `#!/bin/sh\necho "${name} $*" >> ${DISK}/calls\n${body}\n`, { mode: 0o755 });
  }
  const packages = join(host.diskPath, "packages");
  const checksum = await writePackage(packages);
  writeFileSync(join(packages, "settings"), `object.store=${hosts.bucket.urlOf(CLUSTER_PREFIX)}\ncloud=none\n${settings}`);
  for (const [index, { path }] of volumes.entries()) await runOn(host, `mknod -m 0600 ${VOLUMES[index]} b $(stat -c '0x%t 0x%T' ${path})`);
  const userData = renderUserData({
    ...{ "AWS::Region": "eu-central-1", "AWS::StackName": "streams", Bucket: "data", PackageBucket: "packages", SettingsKey: "settings" },
    ...{ PackageKey: `${PACKAGE}.tar.gz`, PackageSha256: checksum, ZoneRelay: "all", ZoneSubnets: "auto" },
    ...{ SubnetA: "subnet-a", SubnetB: "subnet-b", SubnetC: "subnet-c", ...references },
  });
  writeFileSync(join(host.diskPath, "user-data"), userData.replace("/dev/sd", "/run/sd"), { mode: 0o755 });
  // No test may ask a cloud's metadata service, whatever becomes of the settings.
  return { host, ...(await runOn(host, `echo WEIR_CLOUD=none >> /etc/default/weir; ${DISK}/user-data`)) };
}

machineTest(
  "two instances, of which one has a volume and zone buckets, become a cluster, report their start, and publish the figure that the groups track",
  async () => {
    using folder = new TemporaryFolder("volume");
    using volume = LoopDevice.tryCreate(folder.path, 256 * 1024 ** 2) ?? expect.unreachable(noLoopDevices);
    await using hosts = await Hosts.create({ wal: "s3" });
    const settings = `zone.buckets=${["zone-a", "zone-b"].map((zone) => `${zone}=${hosts.bucket.urlOf(zone)}`).join(",")}\n`;
    const [first, second] = await Promise.all([launch(hosts), launch(hosts, { references: ZONE_BUCKETS, volumes: [volume], settings })]);
    for (const { host, exitCode, stderr } of [first, second]) {
      expect(exitCode, stderr).toBe(0);
      expect(readCalls(host)).toEndWith(
        "signal-resource --stack-name streams --logical-resource-id GroupB --unique-id i-0123 --status SUCCESS\n",
      );
    }
    const { host } = first;
    const brokers = async (): Promise<string> => (await runOn(host, "weir cluster brokers --wide")).stdout;
    await waitUntil("both zones have a broker", async () => (await brokers()).match(/:9092 +zone-[ab] .* s3:/g)?.length === 2);
    await waitUntil("the second one writes to a zone bucket", async () =>
      /^weir_wal_side_fast 1$/m.test((await runOn(second.host, "curl --silent 127.0.0.1:8080/metrics")).stdout),
    );
    const written = (await runOn(second.host, "cat /etc/weir/weir.properties")).stdout;
    expect(written).toContain(`\nwal=mirror:block:${VOLUMES[0]},express:\n`);
    expect(written).toContain("\nzone.subnets=zone-a=10.0.10.0/24,zone-b=10.0.11.0/24,zone-c=10.0.12.0/24\n");
    expect(written).toContain("\nzone.buckets=zone-a=s3://one/weir?region=eu-central-1,zone-b=s3://two/weir?region=eu-central-1\n");
    expect((await runOn(host, "cat /etc/weir/weir.properties")).stdout).toStartWith("object.store=s3://data/weir?region=eu-central-1\n");
    expect((await runOn(host, "grep ^wal= /etc/weir/weir.properties")).stdout).toBe("wal=s3:\n");
    expect((await runOn(host, "weir config describe broker 1")).stdout).toMatch(/^zone\.relay\.ports +19100-19199 /m);
    expect((await runOn(host, "curl --silent 127.0.0.1:8080/metrics")).stdout).toMatch(/^weir_broker_capacity_bytes_per_second 65000000$/m);

    const { Namespace, MetricName, Dimensions } =
      template.Resources.ScalingA.Properties.TargetTrackingConfiguration.CustomizedMetricSpecification;
    const publish = "$(sed -n s/^ExecStart=//p /etc/systemd/system/weir-publish-use.service)";
    await waitUntil(
      "the use is published",
      async () => (await runOn(host, publish)).exitCode === 0 && readCalls(host).includes("put-metric-data"),
    );
    const flags = `--namespace ${Namespace} --metric-name ${MetricName} --dimensions ${Dimensions[0].Name}=streams`;
    expect(readCalls(host)).toMatch(new RegExp(`put-metric-data --region eu-central-1 ${flags} --value \\d[\\d.e-]*\n$`));
    if (hasTool("systemd-analyze")) {
      expect(await runOn(host, "systemd-analyze verify /etc/systemd/system/weir-publish-use.{timer,service}")).toMatchObject({
        exitCode: 0,
      });
    }
  },
  TIMEOUT_MS,
);

machineTest(
  "two instances run two brokers each, with a volume for each broker and its WAL replica on the other instance",
  async () => {
    using cleanup = new DisposableStack();
    const folder = cleanup.use(new TemporaryFolder("volumes")).path;
    const createVolume = (name: string) => cleanup.use(LoopDevice.tryCreate(folder, 1024 ** 3, name) ?? expect.unreachable(noLoopDevices));
    await using hosts = await Hosts.create({ wal: "s3" });
    const references = { Wal: "auto", BrokersPerInstance: "2" };
    const instances = await Promise.all([
      launch(hosts, { references, volumes: ["a", "b"].map(createVolume) }),
      launch(hosts, { references, volumes: ["c", "d"].map(createVolume), settings: "broker.capacity = 90000000\n" }),
    ]);
    const capacities: string[] = [];
    for (const { host, exitCode, stderr } of instances) {
      expect(exitCode, stderr).toBe(0);
      expect(readCalls(host)).toEndWith("--status SUCCESS\n");
      expect((await runOn(host, "curl --silent '127.0.0.1:808[0-1]/readyz'")).stdout.match(/^ok$/gm)).toHaveLength(2);
      expect((await runOn(host, "cat /etc/weir/weir.properties")).stdout).toContain("\nmachine.volume.bytes.per.second=156000000\n");
      const { stdout } = await runOn(host, "curl --silent '127.0.0.1:808[0-1]/metrics'");
      capacities.push(...(stdout.match(/(?<=^weir_broker_capacity_bytes_per_second ).*/gm) ?? []));
    }
    // The brokers divide the 65 MB/s of their instance. The operator's capacity wins, although it is higher.
    expect(capacities).toEqual(["32500000", "32500000", "90000000", "90000000"]);

    const [{ host }] = instances;
    const rows = instances.flatMap(({ host: { address } }) =>
      VOLUMES.map((volume, index) => new RegExp(`${address}:${9092 + index} .* serving +\\S*block:${volume}\\b.* on broker .* zone `)),
    );
    await waitUntil("each WAL survives the loss of its zone", async () => {
      const { stdout } = await runOn(host, "weir cluster brokers --wide");
      return rows.every((row) => row.test(stdout));
    });
    await waitUntil(
      "the use is published",
      async () => (await runOn(host, "/usr/bin/weir-publish-use")).exitCode === 0 && readCalls(host).includes("put-metric-data"),
    );
  },
  TIMEOUT_MS,
);

machineTest(
  "an instance with a wrong package installs nothing, reports that, and switches itself off",
  async () => {
    await using hosts = await Hosts.create({ wal: "s3" });
    const { host, exitCode } = await launch(hosts, { references: { PackageSha256: "0".repeat(64) } });
    expect(exitCode).not.toBe(0);
    expect(readCalls(host)).toEndWith("--status FAILURE\nsystemctl poweroff\n");
    expect((await runOn(host, "test -e /etc/systemd/system/weir.service")).exitCode).toBe(1);
  },
  TIMEOUT_MS,
);
