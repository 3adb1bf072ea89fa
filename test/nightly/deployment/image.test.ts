// Watches: packaging/docker test/chaos/deployment test/support/testcontainers docs/testing-with-weir.md
/**
 * The container image with certificates, devices and Testcontainers. `chaos/deployment/container.ts` stands in for a container engine.
 * `nightly/guest/docker.test.ts` runs the manual's commands and the compose files under Docker.
 */
import { describe, expect } from "bun:test";
import { existsSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { version } from "../../../package.json";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { type ContainerOptions, createContainer } from "../../chaos/deployment/container.ts";
import { buildImage, IMAGE_LICENSES, whyNoImage } from "../../chaos/deployment/image.ts";
import { publishNames } from "../../chaos/deployment/names.ts";
import type { Host } from "../../chaos/hosts/host.ts";
import { Hosts } from "../../chaos/hosts/hosts.ts";
import { readChildren } from "../../chaos/hosts/namespaces.ts";
import { startService } from "../../chaos/hosts/service.ts";
import { canUseLoopDevices, LoopDevice, noLoopDevices } from "../../support/loop-device.ts";
import { DockerEngine } from "../../support/testcontainers/docker-engine.ts";
import { RECIPES, runRecipe } from "../../support/testcontainers/recipes.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";

const TIMEOUT_MS = 280_000;
const RELAY = "../deployment/relay-server.ts";
const READ_ALL = ["--from", "beginning", "--until-end"];

const whyNot = whyNoImage();
const image = whyNot === undefined ? await buildImage() : undefined!;

function testOnHosts(name: string, body: (hosts: Hosts) => Promise<void>, obstacle = whyNot): void {
  const run = async (): Promise<void> => {
    await using hosts = await Hosts.create({ wal: "s3", bucketLatencyMs: 0 });
    await body(hosts);
  };
  testIf(obstacle === undefined, obstacle ?? "")(name, run, TIMEOUT_MS);
}

const runContainer = (host: Host, options: ContainerOptions, stdin = "") => host.run([createContainer(host, image, options)], { stdin });
/** Of process 1 of the host's container. */
const procOf = (host: Host): string => `/proc/${readChildren(host.pid ?? 0)[0]}`;

async function waitForLog(host: Host, pattern: RegExp): Promise<void> {
  await waitUntil(`the log has ${pattern}`, async () => pattern.test(host.log()) || host.exitCodes.length > 0);
  expect(host.log()).toMatch(pattern);
}

describe("the image", () => {
  testIf(whyNot === undefined, whyNot ?? "")("has the licences of the executable's packages and crates, for every user to read", () => {
    const path = `${image.root}/${IMAGE_LICENSES}`;
    expect(readFileSync(path, "utf8")).toMatch(/\(crates\.io\): .*\(npm\): .*^Bun \S+ \(runtime\)/ms);
    expect(statSync(path).mode & 0o777).toBe(0o644);
  });

  testIf(whyNot === undefined, whyNot ?? "")("has the copyright file of each Debian package from which it has a file", async () => {
    const copied = ["bin/*", "lib*/**/*.so*"].flatMap((pattern) => [...new Bun.Glob(pattern).scanSync(image.root)]);
    expect(copied).toContain("bin/bash");
    // Debian 12 lists some libraries in /lib, and others in /usr/lib.
    const search = 'for file; do dpkg --search "/$file" || dpkg --search "/usr/$file"; done';
    const owners = (await mustRunTool(["sh", "-ec", search, "search", ...copied])).match(/^[^ :]+(?=:)/gm)!;
    expect(owners.length).toBe(copied.length);
    expect(owners.filter((name) => !existsSync(`${image.root}/usr/share/doc/${name}/copyright`))).toEqual([]);
    expect(existsSync(`${image.root}/usr/share/common-licenses/GPL-3`)).toBe(true);
  });

  testOnHosts("serves a record as its own user, drains at SIGTERM, and keeps the record in its volume", async (hosts) => {
    const host = await hosts.add();
    const environment = { WEIR_WAL: "file:wal?size=64MiB", WEIR_HTTP_LISTENER: ":8080", "KAFKA_WITH-DASH": "kept" };
    const executable = createContainer(host, image, { environment });
    await host.start({ executable });
    expect(readFileSync(`${procOf(host)}/status`, "utf8")).toMatch(/^Uid:(\t10001){4}$/m);
    expect(readFileSync(`${procOf(host)}/cmdline`, "utf8")).toBe("/weir\0start\0");
    expect(readFileSync(`${procOf(host)}/environ`, "utf8")).toContain("KAFKA_WITH-DASH=kept");
    expect(await runContainer(host, { args: ["produce", "greetings"] }, "one\n")).toMatchObject({ exitCode: 0 });
    expect((await runContainer(host, { args: ["topic", "list"] })).stdout).toContain("greetings");
    expect(await host.stop()).toBe(0);
    await host.start({ executable });
    expect((await runContainer(host, { args: ["consume", "greetings", ...READ_ALL] })).stdout).toBe("one\n");
    expect((await runContainer(host, { args: ["no-such-command"] })).exitCode).toBe(2);
  });

  testOnHosts("serves others and opens the console with `local`, and only itself without settings", async (hosts) => {
    const host = await hosts.add();
    const fromOutside = (...command: string[]) => hosts.clients.run(command);
    const listTopics = () => fromOutside("curl", "-fsS", `${host.address}:8080/api/v1/topics`);
    const listBrokers = () => fromOutside("kcat", "-L", "-m", "3", "-b", `${host.address}:9092`);
    host.launch({ executable: createContainer(host, image, { args: ["start", "--memory"] }) });
    await waitForLog(host, / broker\.started /);
    expect({ http: (await listTopics()).exitCode, kafka: (await listBrokers()).exitCode }).toEqual({ http: 7, kafka: 1 });
    await host.stop();

    await host.start({ executable: createContainer(host, image, { args: ["local", "--memory"] }) });
    expect(await runContainer(host, { args: ["produce", "greetings"] }, "one\n")).toMatchObject({ exitCode: 0 });
    expect((await listTopics()).stdout).toContain("greetings");
    expect((await fromOutside("curl", "-fsS", `${host.address}:8080/registry/subjects`)).stdout).toBe("[]");
    expect((await fromOutside("kcat", "-L", "-b", `${host.address}:9092`)).stdout).toContain(" at 127.0.0.1:9092");
    expect(await host.stop()).toBe(0);
  });

  testOnHosts("lets the user's variables win over those of `local`", async (hosts) => {
    const host = await hosts.add();
    const environment = { KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://127.0.0.1:19092", WEIR_CONSOLE_ACCESS: "login" };
    await host.start({ executable: createContainer(host, image, { args: ["local", "--memory"], environment }) });
    await waitForLog(host, / broker\.started .* advertised=PLAINTEXT:\/\/127\.0\.0\.1:19092/);
    expect((await hosts.clients.run(["curl", "-fsS", `${host.address}:8080/api/v1/topics`])).stderr).toContain("401");
  });

  testOnHosts("can load the Kerberos library", async (hosts) => {
    const load = 'require("bun:ffi").dlopen("libgssapi_krb5.so.2", { gss_accept_sec_context: {} })';
    const result = await runContainer(await hosts.add(), { args: ["-e", load], environment: { BUN_BE_BUN: "1" } });
    expect(result).toMatchObject({ exitCode: 0, stderr: "" });
  });

  testOnHosts("trusts Amazon's certificate authority without a file, and a private one with AWS_CA_BUNDLE", async (hosts) => {
    const host = await hosts.add();
    const listRoots =
      'for (const pem of tls.getCACertificates("default")) console.log(new (require("node:crypto").X509Certificate)(pem).subject)';
    const roots = await runContainer(host, { args: ["-e", listRoots], environment: { BUN_BE_BUN: "1" } });
    expect(roots.stdout).toContain("CN=Amazon Root CA 1");

    const folder = join(host.diskPath, "certificates");
    mkdirSync(folder);
    const names = ["-subj", "/CN=s3", "-addext", "subjectAltName=DNS:localhost", "-keyout", "key.pem", "-out", "ca.pem"];
    await mustRunTool(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", ...names], {
      cwd: folder,
    });
    await startService(host, RELAY, [`127.0.0.1:9000=${new URL(hosts.bucket.endpoint).host}`, `--certificates=${folder}`]);
    const environment = {
      ...{ AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", WEIR_WAL: "s3:", WEIR_HTTP_LISTENER: ":8080" },
      WEIR_OBJECT_STORE: "s3://bucket/weir?region=us-east-1&endpoint=https://localhost:9000&pathStyle=true",
    };
    expect((await runContainer(host, { environment })).stderr).toContain("AWS_CA_BUNDLE");
    const trusting = { environment: { ...environment, AWS_CA_BUNDLE: "/etc/s3/ca.pem" }, mounts: { "/etc/s3": folder } };
    await host.start({ executable: createContainer(host, image, trusting) });
  });

  testOnHosts(
    "names the setting of the container runtime when its user cannot open a device",
    async (hosts) => {
      const host = await hosts.add();
      using device = LoopDevice.tryCreate(host.diskPath, 64 * 1024 ** 2)!;
      const devices = { "/dev/wal": device.path };
      const format = ["wal", "format", "--if-blank", "/dev/wal"];
      for (const args of [format, ["start", "--override", "wal=block:/dev/wal"]]) {
        const { exitCode, stderr } = await runContainer(host, { args, devices, deviceOwner: "0:0" });
        expect(stderr).toMatch(/device_ownership_from_security_context.*\(wal-device-denied\)/);
        expect(exitCode).toBe(1);
      }
      expect((await runContainer(host, { args: format, devices })).stdout).toMatch(/^formatted +true$/m);
      expect((await runContainer(host, { args: format, devices })).stdout).toMatch(/^formatted +false$/m);
    },
    whyNot ?? (canUseLoopDevices ? undefined : noLoopDevices),
  );

  // The steps of org.testcontainers.kafka.KafkaContainer 2.0.5, with one more listener as `withListener` adds it.
  testOnHosts("starts by the steps of Testcontainers' KafkaContainer", async (hosts) => {
    const host = await hosts.add();
    const starter = "/tmp/testcontainers_start.sh";
    const ones = ["NODE_ID", "OFFSETS_TOPIC_REPLICATION_FACTOR", "OFFSETS_TOPIC_NUM_PARTITIONS"];
    ones.push("TRANSACTION_STATE_LOG_REPLICATION_FACTOR", "TRANSACTION_STATE_LOG_MIN_ISR");
    const environment = {
      ...Object.fromEntries(ones.map((name) => [`KAFKA_${name}`, "1"])),
      CLUSTER_ID: "4L6g3nShT-eMCtK--X86sw",
      KAFKA_LISTENERS: "CONTROLLER://0.0.0.0:9094,PLAINTEXT://0.0.0.0:9092,TC-0://kafka:19092,BROKER://0.0.0.0:9093",
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TC-0:PLAINTEXT",
      KAFKA_INTER_BROKER_LISTENER_NAME: "BROKER",
      KAFKA_PROCESS_ROLES: "broker,controller",
      KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_CONTROLLER_QUORUM_VOTERS: "1@localhost:9094",
      KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: `${2n ** 63n - 1n}`,
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "0",
    };
    publishNames([host, hosts.clients], new Map([["kafka", host.address]]));
    const args = ["sh", "-c", `while [ ! -f ${starter} ]; do sleep 0.1; done; ${starter}`];
    host.launch({ executable: createContainer(host, image, { args, environment }) });

    // The mapped port is known only when the container runs. So the script with the advertised listeners is copied in afterwards.
    await waitUntil("the container runs", async () => readFileSync(`${procOf(host)}/cmdline`, "utf8").startsWith("sh\0"));
    const bootstrap = `localhost:${await host.forward()}`;
    const advertised = `PLAINTEXT://${bootstrap},BROKER://${host.name}:9093,TC-0://kafka:19092`;
    const script = `#!/bin/bash\nexport KAFKA_ADVERTISED_LISTENERS=${advertised}\n/etc/kafka/docker/run \n`;
    writeFileSync(`${procOf(host)}/root${starter}.new`, script, { mode: 0o777 });
    renameSync(`${procOf(host)}/root${starter}.new`, `${procOf(host)}/root${starter}`);
    await waitForLog(host, /Transitioning from RECOVERY to RUNNING/);

    expect(host.log()).toMatch(/ broker\.started .*RECOVERY to RUNNING/s);
    expect(host.log()).not.toContain("not found");
    await mustRunTool([weirExecutable, "produce", "greetings", "--bootstrap-server", bootstrap], { stdin: "one\n" });
    expect(await hosts.weir(["consume", "greetings", ...READ_ALL, "--bootstrap-server", "kafka:19092"])).toBe("one\n");
    expect(statSync(`${procOf(host)}/root/var/lib/weir/weir-data/wal`).size).toBe(256 * 1024 ** 2);
  });

  testOnHosts("ends with the error of a start that fails under Testcontainers, and does not claim to run", async (hosts) => {
    const options = { args: ["sh", "-c", "/etc/kafka/docker/run"], environment: { KAFKA_NUM_PARTITIONS: "many" } };
    const { exitCode, stdout, stderr } = await runContainer(await hosts.add(), options);
    expect({ exitCode, stdout }).toEqual({ exitCode: 2, stdout: "" });
    expect(stderr).toContain("num.partitions");
  });
});

describe("the manual", () => {
  for (const recipe of RECIPES) {
    const run = async (hosts: Hosts): Promise<void> => {
      const [host, { clients }] = [await hosts.add(), hosts];
      await using engine = new DockerEngine({ image, imageName: `weir:${version}`, host, clients });
      const { exitCode, stdout, stderr } = await runRecipe(recipe, clients, engine);
      expect({ exitCode, failures: engine.failures }, `${stdout}${stderr}${host.log()}`).toEqual({ exitCode: 0, failures: [] });
      const mapped = `localhost:${engine.ports.get("9093/tcp")}`;
      expect(stdout).toContain(`consumed one from ${mapped}\n`);
      expect(stdout).toContain(`registered schema 1 at http://localhost:${engine.ports.get("8081/tcp")}\n`);
      // The clients' machine can also reach the container's own address, which a user's machine may not.
      const advertised = / broker\.started .* advertised=(\S+)/.exec(host.log())?.[1]?.split(",");
      expect(advertised?.sort()).toEqual([`BROKER://${host.name}:9092`, `PLAINTEXT://${mapped}`]);
      expect(engine.hasContainer).toBe(false);
    };
    testOnHosts(
      `Testcontainers' Kafka module for ${recipe.name} starts the image, and clients use the mapped ports`,
      run,
      whyNot ?? recipe.missing,
    );
  }
});
