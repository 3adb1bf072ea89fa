/** What a setting names may appear after the service has started. The start then ends with a code after which the packaged unit repeats it. */
import { expect } from "bun:test";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, type WeirOptions, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const test = testIf(hasWeir, weirMissing);
const UNIT = readFileSync(join(repositoryRoot, "packaging/systemd/weir.service"), "utf8");
const FINAL_CODES = [0, .../^RestartPreventExitStatus=(.*)$/m.exec(UNIT)![1]!.split(" ").map(Number)];

async function startInVain(options: WeirOptions): Promise<{ readonly isRestarted: boolean; readonly code: string | undefined }> {
  await using weir = WeirProcess.spawn(options);
  const exitCode = await weir.waitExit();
  return { isRestarted: !FINAL_CODES.includes(exitCode), code: /^weir: .*\(([a-z-]+)\)\n$/.exec(weir.errorOutput())?.[1] };
}

const TLS = { listeners: "SSL://127.0.0.1:0", "ssl.keystore.type": "PEM" };
const LATE: readonly (readonly [what: string, Omit<WeirOptions, "folder">, code: string])[] = [
  ["the volume of a mirror", { settings: { wal: "mirror:block:/dev/disk/by-id/weir-late,bucket:" } }, "wal-device-missing"],
  ["a key store", { settings: { ...TLS, "ssl.keystore.location": "secrets/broker.pem" } }, "tls-bad-certificate"],
  ["the folder of the audit log", { settings: { "audit.log": "logs/audit.log" } }, "config-bad-value"],
];

for (const [what, options, code] of LATE) {
  test(`a start without ${what} names it, and is repeated`, async () => {
    using folder = new TemporaryFolder("late");
    expect(await startInVain({ ...options, folder: folder.path })).toEqual({ isRestarted: true, code });
  });
}

test("a start is repeated while the secret of a provider or the folder of the bucket is not mounted", async () => {
  using folder = new TemporaryFolder("late");
  const inFolder = (path: string): string => join(folder.path, path);
  const options = { folder: folder.path, settings: { "config.providers": "dir", "broker.rack": `\${dir:${inFolder("secrets")}:rack}` } };
  expect(await startInVain(options)).toEqual({ isRestarted: true, code: "config-provider-failed" });

  mkdirSync(inFolder("secrets"));
  writeFileSync(inFolder("secrets/rack"), "a");
  expect(await (await WeirProcess.start(options)).stop()).toBe(0);

  renameSync(inFolder("store"), inFolder("unmounted"));
  expect(await startInVain(options)).toEqual({ isRestarted: true, code: "cluster-missing" });
});

test("a ring above 4 GiB is a wrong setting, which no restart fixes", async () => {
  using folder = new TemporaryFolder("late");
  const options = { folder: folder.path, settings: { "ring.capacity.bytes": "6GiB" } };
  expect(await startInVain(options)).toEqual({ isRestarted: false, code: "config-bad-value" });
});
