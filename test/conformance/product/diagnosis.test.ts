/** An operator changes the log level of a running broker, and takes a CPU profile of it. */
import { expect } from "bun:test";
import { join } from "node:path";
import type { CpuProfile } from "../../../src/cli/remote/profile/cpu-profile.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const run = testIf(hasWeir, weirMissing);
const command = (weir: WeirProcess, ...args: string[]): Promise<string> =>
  mustRunTool([weirExecutable, ...args, "--bootstrap-server", `127.0.0.1:${weir.kafkaPort}`]);

run("logger.level changes at run time, and survives a restart", async () => {
  using folder = new TemporaryFolder("log-level");
  {
    await using weir = await WeirProcess.start({ folder: folder.path });
    await command(weir, "config", "set", "broker", "all", "logger.level=error");
    await weir.waitForLog('"User:ANONYMOUS" changed the log level from info to error');
    await command(weir, "topic", "create", "unlogged");
    await command(weir, "config", "set", "broker", "1", "logger.level=debug");
    await weir.waitForLog("changed the log level from error to debug");
    expect(weir.log()).not.toContain("unlogged");
    expect(await command(weir, "config", "describe", "broker", "1")).toMatch(/^logger\.level +debug +dynamic broker$/m);
    expect(await command(weir, "config", "describe", "broker", "all")).toMatch(/^logger\.level +error +dynamic default$/m);
    await weir.stop();
  }
  await using weir = await WeirProcess.start({ folder: folder.path });
  await weir.waitForLog("changed the log level from info to debug");
});

run("a profile has the names, files and lines of the source", async () => {
  using folder = new TemporaryFolder("profile");
  await using weir = await WeirProcess.start({ folder: folder.path });
  using connection = await KafkaConnection.open(weir.kafkaPort);
  await createTopicRaw(connection, "t");
  const file = join(folder.path, "broker.cpuprofile");
  let isOver = false;
  const printed = command(weir, "cluster", "profile", "--broker", "1", "--seconds", "2", "--file", file).finally(() => {
    isOver = true;
  });
  while (!isOver) await produceValues(connection, "t", 0, ["one"]);
  expect(await printed).toMatch(/ src\/\S+\.ts:\d+$/m);
  const { nodes }: CpuProfile = await Bun.file(file).json();
  const frames = nodes.map(({ callFrame }) => callFrame).filter(({ url, functionName }) => url.startsWith("src/") && functionName !== "");
  let declared = 0;
  for (const { url, lineNumber, functionName } of frames) {
    const lines = (await Bun.file(join(repositoryRoot, url)).text()).split("\n");
    if (functionName.length > 3 && lines[lineNumber]?.includes(`function ${functionName}`)) declared++;
  }
  // A minifier keeps the names of methods, but renames each function that is declared with `function`.
  expect(declared).toBeGreaterThan(0);
});
