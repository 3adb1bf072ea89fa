// Watches: packaging/aws test/support/volume-pool.ts
/** `weir-attach-volume` against stand-ins for EC2 and systemd (`support/volume-pool.ts`). It has not been run on the real service. */
import { expect } from "bun:test";
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, readlinkSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ec2Error } from "../../support/fake-ec2.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll, produceValues } from "../../support/raw-client.ts";
import { mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";
import { canRunPool, noPool, VolumePool } from "../../support/volume-pool.ts";
import { WeirProcess } from "../../support/weir-process.ts";

const take = (name: string, body: () => Promise<void>): void => testIf(canRunPool, noPool)(name, body, 180_000);
const attachedTo = (instanceId: string) => ({ attachment: { instanceId, deviceName: "/dev/sdw" } });
const hashOf = (path: string): bigint | number => Bun.hash(readFileSync(path));
const writeRandom = (path: string): void => writeFileSync(path, randomBytes(4 * 1024 ** 2), { flag: "r+", flush: true });

function startBroker(pool: VolumePool, instanceId: string): Promise<WeirProcess> {
  const settings = { wal: `block:${pool.linkOf(instanceId)}`, "cluster.brokers": "many", "upload.interval.ms": "600000" };
  return WeirProcess.start({ folder: pool.folder.path, settings });
}

take("a replacement waits for the volume of an instance that is shutting down, creates none, and recovers its records", async () => {
  await using pool = new VolumePool();
  const { ec2 } = pool;
  const volume = pool.add(["weir:new"]);
  writeRandom(volume.path);
  expect(await pool.attach("i-old")).toMatchObject({ exitCode: 0 });
  expect([...volume.tags.keys()]).toEqual(["weir:pool", "weir:in-use"]);
  expect([statSync(volume.path).mode & 0o777, statSync(volume.path).uid]).toEqual([0o600, 65534]);
  expect(readFileSync(join(pool.folder.path, "udev-rule"), "utf8")).toContain('ATTRS{serial}=="vol0a0*", OWNER="nobody"');
  {
    await using old = await startBroker(pool, "i-old");
    using connection = await KafkaConnection.open(old.kafkaPort);
    await createTopicRaw(connection, "kept");
    expect((await produceValues(connection, "kept", 0, ["only in the WAL"])).errorCode).toBe(0);
    await old.kill();
    expect((await pool.release("i-old", 137, old.log())).stderr).toContain("keeps the tag weir:in-use");
  }

  const spare = pool.add();
  ec2.instanceStates.set("i-old", "shutting-down");
  ec2.intercept = ({ action }, apply) => {
    if (action === "DescribeInstances") volume.attachment = undefined;
    return apply();
  };
  expect(await pool.attach("i-new")).toMatchObject({ exitCode: 0, stderr: expect.stringContaining("is shutting down") });
  expect([readlinkSync(pool.linkOf("i-new")), spare.attachment]).toEqual([volume.path, undefined]);
  await using replacement = await startBroker(pool, "i-new");
  using connection = await KafkaConnection.open(replacement.kafkaPort);
  expect((await fetchAll(connection, "kept", 0)).map(({ value }) => value.toString())).toEqual(["only in the WAL"]);

  expect(await replacement.stop()).toBe(0);
  expect(await pool.release("i-new", 0, replacement.log())).toMatchObject({ exitCode: 0 });
  expect([...volume.tags.keys()]).toEqual(["weir:pool"]);

  const policy = readFileSync(join(repositoryRoot, "packaging", "aws", "weir-pool-policy.json"), "utf8");
  expect(new Set(ec2.calls.map(({ action }) => `ec2:${action}`))).toEqual(new Set(policy.match(/(?<=")ec2:\w+/g)));
});

take("a broker that is stopped before it has recovered the WAL exits with 0, and its volume keeps the tag", async () => {
  await using pool = new VolumePool();
  const volume = pool.add(["weir:in-use"], attachedTo("i-1"));
  await mustRunTool(["ln", "-s", volume.path, pool.linkOf("i-1")]);
  await using unavailable = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("", { status: 503 }) });
  await using weir = WeirProcess.spawn({
    folder: pool.folder.path,
    settings: { "object.store": `s3://bucket?endpoint=${unavailable.url.origin}&pathStyle=true` },
    environment: { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" },
  });
  await weir.waitForLog("store.unavailable");
  expect(await weir.stop()).toBe(0);
  expect(await pool.release("i-1", 0, weir.log())).toMatchObject({ exitCode: 0 });
  expect(volume.tags.has("weir:in-use")).toBe(true);
});

take("of two instances that race for one volume, one wins and the other waits", async () => {
  await using pool = new VolumePool();
  const first = pool.add();
  const bothAsked = Promise.withResolvers<void>();
  pool.ec2.intercept = async ({ action }, apply) => {
    if (action === "AttachVolume") {
      if (pool.ec2.count(action) === 2) bothAsked.resolve();
      await bothAsked.promise;
    }
    const answer = apply();
    // The loser has seen that nothing is available.
    if (action === "DescribeVolumes" && pool.ec2.count(action) === 3) pool.add();
    return answer;
  };
  const results = await Promise.all(["i-1", "i-2"].map((id) => pool.attach(id, "--shutdown-wait-seconds", "0")));
  expect(results.map(({ exitCode }) => exitCode)).toEqual([0, 0]);
  const loser = first.attachment?.instanceId === "i-1" ? 1 : 0;
  expect(results[loser]?.stderr).toMatch(/VolumeInUse.*no volume with the tag weir:pool=main is available/s);
  expect(["i-1", "i-2"].map((id) => readlinkSync(pool.linkOf(id)) === first.path)).toEqual([loser !== 0, loser !== 1]);
});

take("an unknown outcome of AttachVolume attaches no second volume, although DescribeVolumes lags", async () => {
  await using pool = new VolumePool();
  const [first, second] = [pool.add(["weir:in-use"]), pool.add()];
  pool.ec2.intercept = ({ action }, apply) => {
    if (action === "DescribeVolumes" && pool.ec2.count(action) === 2) {
      const hidden = pool.ec2.volumes.splice(0, 1);
      const answer = apply();
      pool.ec2.volumes.unshift(...hidden);
      return answer;
    }
    const answer = apply();
    return action === "AttachVolume" && pool.ec2.count(action) === 1 ? ec2Error(500, "InternalError") : answer;
  };
  expect(await pool.attach("i-1")).toMatchObject({ exitCode: 0 });
  expect([readlinkSync(pool.linkOf("i-1")), second.attachment, pool.ec2.count("AttachVolume")]).toEqual([first.path, undefined, 2]);
});

take("volumes with Multi-Attach, from a snapshot, of another zone or pool, or of a running instance are not taken", async () => {
  await using pool = new VolumePool();
  pool.add([], { isMultiAttach: true });
  pool.add(["weir:in-use"], { snapshotId: "snap-1" });
  pool.add([], { zone: "eu-central-1b" });
  pool.add().tags.set("weir:pool", "other");
  pool.add(["weir:in-use"], attachedTo("i-running"));
  pool.ec2.instanceStates.set("i-running", "running");
  const { exitCode, stderr } = await pool.attach("i-1", "--wait-seconds", "0");
  expect([exitCode, pool.ec2.count("AttachVolume")]).toEqual([1, 0]);
  for (const words of ["vol-0a0 is skipped", "vol-0a1 is skipped", "is available in eu-central-1a"]) expect(stderr).toContain(words);
});

take("a volume with foreign data is never formatted", async () => {
  await using pool = new VolumePool();
  const cases = [
    { tags: [], write: writeRandom },
    { tags: ["weir:new", "weir:in-use"], write: writeRandom },
    { tags: ["weir:new"], write: (path: string) => mustRunTool(["mkswap", path]) },
    // Only blkid knows this one.
    { tags: ["weir:new"], write: (path: string) => mustRunTool(["mkfs.minix", path]) },
  ];
  for (const [index, { tags, write }] of cases.entries()) {
    const { path } = pool.add(tags, attachedTo(`i-${index}`));
    await write(path);
    const before = hashOf(path);
    expect(await pool.attach(`i-${index}`)).toMatchObject({ exitCode: 2, stderr: expect.stringContaining("is not formatted") });
    expect([hashOf(path), existsSync(pool.linkOf(`i-${index}`))]).toEqual([before, false]);
  }
});
