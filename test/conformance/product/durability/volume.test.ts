/** The executable on a volume that the kernel throttles: how many writes it sends, and what it tells the operator. */
import { expect } from "bun:test";
import { buildRawLoad } from "../../../bench/raw-load.ts";
import { canLimitVolumes, GP3, LimitedVolume, noLimitedVolumes } from "../../../support/limited-volume.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { hasTool, mustRunTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable } from "../../../support/weir-process.ts";

const take = testIf(hasWeir && canLimitVolumes && hasTool("go"), `${noLimitedVolumes}, and go`);

take("small requests gather below 1,000 writes a second; a volume that is too slow shows in log, metrics and doctor", async () => {
  const rawload = await buildRawLoad();
  using folder = new TemporaryFolder("volume");
  using volume = new LimitedVolume(2 ** 28);
  await mustRunTool([weirExecutable, "wal", "format", volume.path]);
  const wal = `block:${volume.path}`;
  await using weir = await WeirProcess.start({ folder: folder.path, settings: { wal }, wrapper: volume.wrapper });
  await mustRunTool([weirExecutable, "topic", "create", "load", "--bootstrap-server", weir.bootstrap]);
  const load = (options: string): Promise<string> => mustRunTool([rawload, "-addr", weir.bootstrap, ...options.split(" ")]);

  volume.limit(GP3);
  const before = volume.readTotals().operations;
  await load("-conns 4 -rate 5000 -seconds 3");
  // Less than a quarter of the requests. A busy machine only makes the commits larger.
  expect(volume.readTotals().operations - before).toBeLessThan(3600);

  volume.limit({ ...GP3, bytesPerSecond: 10e6 });
  await load("-conns 2 -records 100 -seconds 2");
  await weir.waitForLog("wal.volume-limited");
  expect(await weir.readMetric("weir_wal_volume_limited")).toBe(1);
  const settings = [
    `wal=${wal}`,
    "object.store=memory:",
    `listeners=PLAINTEXT://${weir.bootstrap}`,
    `http.listener=127.0.0.1:${weir.httpPort}`,
  ];
  const { stdout } = await runTool([
    weirExecutable,
    "doctor",
    "--output",
    "json",
    ...settings.flatMap((setting) => ["--override", setting]),
  ]);
  expect(JSON.parse(stdout)).toContainEqual(expect.objectContaining({ check: "volume limits", verdict: "warning" }));
});
