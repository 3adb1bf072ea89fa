/** A real idempotent producer writes to a copy, and goes on across its promotion. */
import { expect } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, fetchAll } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const python = join(repositoryRoot, "build", "venv", "bin", "python");
const program = join(repositoryRoot, "test", "conformance", "support", "clients", "python", "numbered_producer.py");

testIf(hasWeir && existsSync(python), hasWeir ? "needs build/venv" : weirMissing)(
  "no record of an idempotent producer is lost, repeated or reordered across a promotion",
  async () => {
    using sourceFolder = new TemporaryFolder("link-source");
    using folder = new TemporaryFolder("link-copy");
    await using source = await WeirProcess.start({ folder: sourceFolder.path });
    await using weir = await WeirProcess.start({ folder: folder.path });
    using atSource = await KafkaConnection.open(source.kafkaPort);
    using atCopy = await KafkaConnection.open(weir.kafkaPort);
    const link = (...args: string[]) => mustRunTool([weirExecutable, "link", ...args, "--bootstrap-server", weir.bootstrap]);
    expect((await createTopicRaw(atSource, "orders")).errorCode).toBe(0);
    await link("create", "old", "--from", source.bootstrap, "--forward");
    await link("status", "old", "--wait");

    await using producer = Bun.spawn([python, program, weir.bootstrap, "orders"], { stdin: "pipe", stdout: "pipe" });
    let output = "";
    for await (const chunk of producer.stdout.pipeThrough(new TextDecoderStream())) {
      const wasFlowing = output.includes("\n");
      output += chunk;
      if (wasFlowing || !output.includes("\n")) continue;
      await link("promote", "old", "--all", "--force");
      await producer.stdin.end();
    }

    const offsets: unknown[] = JSON.parse(output.split("\n")[1]!);
    const numbers = offsets.map((_, number) => number);
    const read = async (connection: KafkaConnection) => (await fetchAll(connection, "orders", 0)).map(({ value }) => Number(value));
    expect(offsets).toEqual(numbers);
    expect(await read(atCopy)).toEqual(numbers);
    const forwarded = await read(atSource);
    expect(forwarded).toEqual(numbers.slice(0, forwarded.length));
    expect(forwarded.length).toBeWithin(1, numbers.length);
    expect(await weir.readMetric("weir_link_forwarded_bytes_total")).toBeGreaterThan(0);
  },
  300_000,
);
