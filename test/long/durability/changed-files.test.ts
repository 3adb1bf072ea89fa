/** Files change under running brokers, and the processes that those brokers start later must not notice. */
import { describe, expect } from "bun:test";
import { createPrivateKey } from "node:crypto";
import { chmodSync, copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { until } from "../../chaos/broker-pair.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { FakeS3 } from "../../support/fake-s3.ts";
import { MetadataService } from "../../support/metadata-service.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, type WeirOptions, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const test = (name: string, run: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, run, 120_000);
const VALUES = ["0", "1", "2", "3"];

/** An executable, a properties file, a file of a provider and a working directory, none of which holds data. */
class Installation implements Disposable {
  readonly #folder = new TemporaryFolder("changed-files");
  readonly executable = this.pathOf("weir");
  readonly properties = this.pathOf("weir.properties");
  readonly provided = this.pathOf("provided.properties");
  readonly home = this.pathOf("home");

  constructor() {
    copyFileSync(weirExecutable, this.executable);
    mkdirSync(this.home);
    writeFileSync(this.provided, "rack=a\npassword=first-secret\n");
    const lines = ["config.providers=file", `broker.rack=\${file:${this.provided}:rack}`, "cluster.brokers=many"];
    writeFileSync(this.properties, `${lines.join("\n")}\ntakeover.standby.enable=false\n`);
  }

  pathOf(name: string): string {
    return join(this.#folder.path, name);
  }

  start(nodeId: number, { settings, args = [], ...more }: Partial<WeirOptions> = {}): Promise<WeirProcess> {
    const places = { wal: `file:${this.pathOf(`wal${nodeId}`)}?size=64MiB`, "object.store": `file:${this.pathOf("store")}` };
    return WeirProcess.start({
      ...{ folder: this.home, executable: this.executable, args: ["--config", this.properties, ...args], ...more },
      settings: { "node.id": `${nodeId}`, ...places, ...settings },
    });
  }

  [Symbol.dispose](): void {
    this.#folder[Symbol.dispose]();
  }
}

const changes: Readonly<Record<string, (installation: Installation) => void>> = {
  "a typo in the properties file": ({ properties }) => writeFileSync(properties, "cluster.brokers=mayn\n"),
  "the removal of a provider's file": ({ provided }) => rmSync(provided),
  "the replacement of the executable": ({ executable }) => {
    rmSync(executable);
    writeFileSync(executable, "#!/bin/sh\nexit 3\n", { mode: 0o755 });
  },
  "the removal of the working directory": ({ home }) => rmSync(home, { recursive: true }),
};

function changeEverything(installation: Installation): void {
  for (const change of Object.values(changes)) change(installation);
  rmSync(installation.executable);
}

function run({ bootstrap }: WeirProcess, words: readonly string[], stdin = ""): Promise<string> {
  return mustRunTool([weirExecutable, ...words, "--bootstrap-server", bootstrap], { stdin });
}

async function writeToBoth(broker: WeirProcess): Promise<void> {
  await run(broker, ["topic", "create", "t", "--partitions", `${VALUES.length}`]);
  await Promise.all(VALUES.map((value) => run(broker, ["produce", "t", "--partition", value], `${value}\n`)));
}

async function expectAllRecords(broker: WeirProcess): Promise<void> {
  expect((await run(broker, ["consume", "t", "--from", "beginning", "--until-end"])).trim().split("\n").sort()).toEqual(VALUES);
}

function listChildren({ pid }: WeirProcess): readonly { readonly pid: number; readonly name: string; readonly words: string }[] {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ");
  const read = (child: string, file: string): string => readFileSync(`/proc/${child}/${file}`, "utf8");
  return children.map((child) => ({ pid: Number(child), name: read(child, "comm").trim(), words: read(child, "cmdline") }));
}

function waitStarts(weir: WeirProcess, count: number): Promise<true> {
  return until(`${count} brokers have started`, async () => weir.log().split(" broker.started ").length > count || undefined);
}

function killSecond(supervisor: WeirProcess): void {
  process.kill(listChildren(supervisor).find(({ words }) => words.includes("\0node.id=2\0"))!.pid, "SIGKILL");
}

describe("a takeover", () => {
  for (const [name, change] of Object.entries(changes)) {
    test(`succeeds after ${name}`, async () => {
      using installation = new Installation();
      await using survivor = await installation.start(1);
      await using victim = await installation.start(2);
      await writeToBoth(survivor);
      change(installation);
      await victim.kill();
      await survivor.waitForLog("takeover.done");
      await expectAllRecords(survivor);
      expect(survivor.log()).not.toContain("takeover.failed");
    });
  }

  test("succeeds after the removal of the files with the bucket's keys, region and certificate authority", async () => {
    using installation = new Installation();
    const authority = new TestAuthority();
    await using s3 = new FakeS3(authority.issue("s3"));
    const files = {
      AWS_SHARED_CREDENTIALS_FILE: "[default]\naws_access_key_id=id\naws_secret_access_key=secret\n",
      AWS_CONFIG_FILE: "[default]\nregion=eu-west-1\n",
      AWS_CA_BUNDLE: authority.cert,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(installation.pathOf(name), text);
    const paths = Object.fromEntries(Object.keys(files).map((name) => [name, installation.pathOf(name)]));
    const others = { AWS_EC2_METADATA_DISABLED: "true", AWS_ENDPOINT_URL: s3.endpoint };
    const wrapper = ["env", ...["AWS_ACCESS_KEY_ID", "AWS_REGION", "AWS_PROFILE"].flatMap((name) => ["-u", name])];
    const options = { wrapper, environment: { ...paths, ...others }, settings: { "object.store": "s3://bucket/weir?pathStyle=true" } };
    await using survivor = await installation.start(1, options);
    await using victim = await installation.start(2, options);
    await writeToBoth(survivor);
    for (const path of Object.values(paths)) rmSync(path);
    await victim.kill();
    await survivor.waitForLog("takeover.done");
    await expectAllRecords(survivor);
  });

  test("whose process cannot be started is reported and repeated, and its broker goes on", async () => {
    using installation = new Installation();
    await using survivor = await installation.start(1);
    await using victim = await installation.start(2);
    await writeToBoth(survivor);
    chmodSync(installation.executable, 0o644);
    await victim.kill();
    await survivor.waitForLog("code=process-not-started");
    chmodSync(installation.executable, 0o755);
    await survivor.waitForLog("takeover.done");
    await expectAllRecords(survivor);
  });
});

describe("a broker of brokers=2", () => {
  const startTwo = async (installation: Installation, more: Partial<WeirOptions> = {}): Promise<WeirProcess> => {
    const ports = getFreePortRun(4);
    const weir = await installation.start(1, {
      kafkaPort: ports,
      httpPort: ports + 2,
      ...more,
      settings: { brokers: "2", ...more.settings },
    });
    await waitStarts(weir, 2);
    return weir;
  };

  test("is started again after all its files have changed, and shows no secret in its arguments", async () => {
    using installation = new Installation();
    const passwordFile = installation.pathOf("password");
    writeFileSync(passwordFile, "alice-secret");
    const salted = Buffer.alloc(32, "secret").toString("base64");
    const users = [
      `SCRAM-SHA-512=[name=alice,password-file=${passwordFile}]`,
      `SCRAM-SHA-256=[name=bob,salt=c2FsdA==,saltedpassword=${salted}]`,
    ];
    await using weir = await startTwo(installation, {
      args: users.flatMap((user) => ["--add-scram", user]),
      settings: { "ssl.key.password": "key-secret" },
    });
    await writeToBoth(weir);
    changeEverything(installation);
    rmSync(passwordFile);
    killSecond(weir);
    await waitStarts(weir, 3);
    await expectAllRecords(weir);
    const children = listChildren(weir);
    expect(children.map(({ name }) => name)).toEqual(["weir", "weir"]);
    for (const { words } of children) expect(words).not.toMatch(/secret|saltedpassword/);
    expect(await weir.stop()).toBe(0);
  });

  test("whose process cannot be started is tried again, and the other one goes on", async () => {
    using installation = new Installation();
    await using weir = await startTwo(installation);
    chmodSync(installation.executable, 0o644);
    killSecond(weir);
    await weir.waitForLog("(process-not-started)");
    expect(await weir.isReady()).toBe(true);
    expect(await weir.isReady("machine")).toBe(false);
    chmodSync(installation.executable, 0o755);
    await waitStarts(weir, 3);
  });

  test("is started again with a key that was renewed together with its password", async () => {
    using installation = new Installation();
    const [authority, keyStore, tlsPort] = [new TestAuthority(), installation.pathOf("broker.pem"), getFreePortRun(4)];
    const issue = (name: string, passphrase: string): void => {
      const { cert, key } = authority.issue(name);
      writeFileSync(keyStore, cert + createPrivateKey(key).export({ type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase }));
      writeFileSync(installation.provided, `rack=${name}\npassword=${passphrase}\n`);
    };
    issue("first", "first-secret");
    const keys = { "ssl.keystore.location": keyStore, "ssl.key.password": `\${file:${installation.provided}:password}` };
    await using weir = await startTwo(installation, {
      settings: { listeners: `SSL://127.0.0.1:${tlsPort},PLAINTEXT://127.0.0.1:${tlsPort + 2}`, ...keys },
    });
    issue("second", "second-secret");
    killSecond(weir);
    await waitStarts(weir, 3);
    const name = Promise.withResolvers<unknown>();
    const socket = connect({ host: "127.0.0.1", port: tlsPort + 1, ca: authority.cert }, () =>
      name.resolve(socket.getPeerCertificate().subject.CN),
    );
    socket.on("error", name.reject);
    expect(await name.promise.finally(() => socket.destroy())).toBe("second");
    const brokers = await mustRunTool([weirExecutable, "cluster", "brokers", "--bootstrap-server", `127.0.0.1:${tlsPort + 2}`]);
    expect(brokers.match(/ (first|second) /g)).toEqual([" first ", " first "]);
  });
});

test("a broker that leaves after a notice is held after all its files have changed", async () => {
  using installation = new Installation();
  await using service = new MetadataService();
  await using weir = await installation.start(1, { settings: { cloud: "aws", "cloud.metadata.url": service.url } });
  changeEverything(installation);
  service.give("spot", 10);
  await weir.waitForLog("broker.held");
  expect(readFileSync(`/proc/${weir.pid}/comm`, "utf8")).toBe("weir\n");
  expect(await weir.stop()).toBe(0);
});

test("a broker whose WAL file is deleted uploads its records, and asks to be started again", async () => {
  using installation = new Installation();
  await using first = await installation.start(1, { settings: { "upload.interval.ms": "600000" } });
  await writeToBoth(first);
  rmSync(installation.pathOf("wal1"));
  await first.waitForLog("wal.deleted");
  expect(await first.waitExit()).toBe(1);
  await using second = await installation.start(1);
  await expectAllRecords(second);
});

test("a broker whose WAL file is deleted during its start asks to be started again", async () => {
  using folder = new TemporaryFolder("changed-files");
  await using s3 = new FakeS3();
  const path = join(folder.path, "wal");
  // When the broker writes the first slot of the metadata log, it has opened its WAL. It cannot serve before it has the response.
  s3.intercept = ({ method, key }) => {
    if (method === "PUT" && /\/meta\/log\/0*1$/.test(key)) rmSync(path, { force: true });
    return undefined;
  };
  await using weir = WeirProcess.spawn({
    folder: folder.path,
    settings: {
      wal: `file:${path}?size=64MiB`,
      "object.store": `s3://bucket/p?region=eu-west-1&endpoint=${s3.endpoint}&pathStyle=true`,
    },
    environment: { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" },
  });
  await weir.waitForLog("wal.deleted");
  expect(await weir.waitExit()).toBe(1);
});
