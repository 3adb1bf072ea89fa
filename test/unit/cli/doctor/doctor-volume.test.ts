import { describe, expect, test } from "bun:test";
import { askForVolume, measureVolume } from "../../../../src/cli/doctor/doctor-volume.ts";
import { buildConfig } from "../../../../src/cli/read-config.ts";
import { readVolumeTotal } from "../../../../src/config/machine-share.ts";
import { ManualClock } from "../../support/manual-clock.ts";

/** A volume that takes `iops` writes a second, with a budget for each 100 ms. */
async function measure(iops: number, ...overrides: string[]) {
  const clock = new ManualClock();
  let [period, used] = [0, 0];
  const write = (): Promise<void> => {
    if (clock.monotonicMs() >= (period + 1) * 100 || used === iops / 10) [period, used] = [period + 1, 0];
    used += 1;
    return clock.sleep(Math.max(0, period * 100 - clock.monotonicMs()) + 0.2);
  };
  const statedIops = readVolumeTotal(buildConfig(new Map(), ["wal=file:/var/wal", ...overrides]), "wal.volume.iops");
  const row = measureVolume({ write, depth: 4, clock, statedIops });
  await clock.advance(1000);
  return row;
}

describe("a volume without a broker", () => {
  test("is fine with gp3's limit or none", async () => {
    expect(await measure(3000)).toMatchObject({ verdict: "ok", detail: "the volume throttles at 3000 IOPS" });
    expect(await measure(1e6)).toMatchObject({ verdict: "ok", detail: expect.stringContaining("small writes a second") });
  });

  test("gets a warning for a lower limit, and for a setting above the limit", async () => {
    expect(await measure(1000)).toMatchObject({ verdict: "warning", detail: "the volume throttles at 1000 IOPS" });
    expect(await measure(3000, "wal.volume.iops=6000")).toMatchObject({ verdict: "warning", remedy: "correct or remove wal.volume.iops" });
  });

  test("is compared with the limits of all its WAL files together, and the remedy names the setting that they come from", async () => {
    const measureFour = (setting: string) => measure(3000, "machine.brokers=4", setting);
    expect((await measureFour("machine.volume.iops=3000")).verdict).toBe("ok");
    expect((await measureFour("machine.volume.iops=6000")).remedy).toBe("correct or remove machine.volume.iops");
    expect((await measureFour("wal.volume.iops=3000")).detail).toEndWith("wal.volume.iops is 3000 for each of 4 WAL files");
  });
});

describe("a running broker", () => {
  const listener = { host: "::1", port: 8080, tls: undefined };
  const answering = (limited: number) => async () =>
    `# HELP weir_wal_volume_limited 1 if\nweir_wal_volume_limited ${limited}\nweir_wal_volume_limit_iops 500\nweir_wal_volume_limit_bytes_per_second 0\n`;

  test("says whether its volume limits it", async () => {
    expect(await askForVolume(listener, answering(0))).toMatchObject({ verdict: "ok", detail: expect.stringContaining("has not limited") });
    expect(await askForVolume(listener, answering(1))).toMatchObject({ verdict: "warning", detail: expect.stringContaining("500 IOPS") });
  });

  test("that cannot be asked is not checked", async () => {
    const refused = await askForVolume(listener, () => Promise.reject(new Error("status 401")));
    expect(refused).toMatchObject({
      verdict: "unknown",
      detail: expect.stringContaining("not checked (cannot read http://[::1]:8080/metrics: status 401)"),
    });
    expect(await askForVolume(undefined, answering(0))).toMatchObject({ detail: expect.stringContaining("not checked") });
    expect(await askForVolume(listener, async () => "weir_connections 1\n")).toMatchObject({
      detail: expect.stringContaining("not checked"),
    });
  });
});
