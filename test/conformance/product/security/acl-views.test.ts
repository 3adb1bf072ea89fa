/** On the executable: ACLs for networks and addresses, and what `weir` concludes and shows when ACLs hide topics or settings. */
import { afterAll, expect } from "bun:test";
import { join } from "node:path";
import { STANDARD_AUTHORIZER } from "../../../../src/config/security/authorizer-settings.ts";
import { getFreePorts } from "../../../support/ports.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../../support/weir-process.ts";

const TIMEOUT_MS = 300_000;
const folder = new TemporaryFolder("acl-views");
const brokers: WeirProcess[] = [];
let started: Promise<void> | undefined;

/** Everybody is User:ANONYMOUS, and may use every resource that has no ACL. */
async function startBrokers(): Promise<void> {
  for (const nodeId of [1, 2]) {
    const settings = {
      "node.id": `${nodeId}`,
      "cluster.brokers": "many",
      wal: `file:${join(folder.path, `wal-${nodeId}`)}?size=64MiB`,
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "allow.everyone.if.no.acl.found": "true",
    };
    brokers.push(await WeirProcess.start({ folder: folder.path, settings }));
  }
}

afterAll(async () => {
  for (const broker of brokers) await broker.kill();
  folder[Symbol.dispose]();
});

async function weir(command: string, stdin = "") {
  started ??= startBrokers();
  await started;
  return runTool([weirExecutable, ...command.split(" "), "--bootstrap-server", brokers[0]!.bootstrap], { stdin });
}

async function must(command: string, stdin = ""): Promise<string> {
  const { exitCode, stdout, stderr } = await weir(command, stdin);
  expect(exitCode, stderr).toBe(0);
  return stdout;
}

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, TIMEOUT_MS);

check("drain, brokers and cost do not take the visible topics for all", async () => {
  await must("topic create secret --partitions 3");
  await must("topic create open --partitions 2");
  await must("cluster move secret open --to 2");
  await must("acl add --deny-principal User:* --topic secret");
  const drained = await weir("cluster drain 2");
  expect(drained).toMatchObject({ exitCode: 1, stdout: "" });
  expect(drained.stderr).toContain("broker 2 still has 3 partitions of topics that ACLs hide from this user; 2 partitions moved");
  expect(JSON.parse(await must("cluster brokers --output json"))).toMatchObject([{ partitions: 2 }, { partitions: 3 }]);
  const { topics } = JSON.parse(await must("cluster cost --output json")) as { topics: { name: string }[] };
  expect(topics.map(({ name }) => name).sort()).toEqual(["(hidden by ACLs)", "open"]);
});

check("a fork does not show the settings of a source that the user may only read", async () => {
  await must("topic create source --config retention.ms=987654321");
  await must("acl add --allow-principal User:* --operation Read --topic source");
  const forked = await weir("topic fork source fork");
  expect(JSON.parse(await must("config describe topic fork --output json")).configs).toContainEqual(
    expect.objectContaining({ name: "retention.ms", value: "-1" }),
  );
  expect(forked).toMatchObject({ exitCode: 0, stderr: expect.stringContaining("has none of the settings of source") });
});

check("a topic that the user may only create is not said to have -1 partitions", async () => {
  await must("acl add --allow-principal User:* --operation Create --topic blind");
  expect(await must("topic create blind")).toBe("created topic blind\n");
});

check("a DENY for a network keeps its clients out, and a host that cannot match is refused or reported", async () => {
  await must("topic create fenced");
  await must("acl add --allow-principal User:* --deny-principal User:* --deny-host 127.0.0.0/8 --deny-host ::/0 --topic fenced");
  expect(await must("topic list")).not.toContain("fenced");
  await must("acl remove --deny-principal User:* --deny-host 127.0.0.0/8 --topic fenced");
  expect(await must("topic list")).toContain("fenced");
  expect(await weir("acl add --deny-principal User:* --deny-host 10.0.0.0/33 --topic fenced")).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining("Invalid CIDR notation '10.0.0.0/33': Value [33] not in range [0,32]"),
  });
  expect((await weir("acl add --deny-principal User:* --deny-host db1 --topic fenced --as-typed")).exitCode).toBe(0);
  expect((await weir("acl list --topic fenced")).stderr).toContain("apply to no client");
  expect((await weir("acl add --allow-principal User:* --deny-host 127.0.0.1 --topic fenced")).exitCode).toBe(2);
});

check("a DENY that would protect nothing is refused, and no ACL of its command is stored", async () => {
  for (const words of ["User:eve --deny-host db1 --topic pay", "User:eve --topic pay*", "User:eve,bob --topic pay"])
    expect(await weir(`acl add --allow-principal User:unstored --deny-principal ${words}`)).toMatchObject({
      exitCode: 2,
      stderr: expect.stringMatching(/--as-typed.*\(acl-mistyped\)/),
    });
  expect(await must("acl list")).not.toContain("unstored");
});

check("an ACL for an IPv4 address applies to /metrics on an IPv6 socket", async () => {
  using own = new TemporaryFolder("acl-http");
  const [httpPort = 0, kafkaPort = 0] = getFreePorts(2);
  // Such a socket reports its clients as a listener for both families does, and is on loopback only.
  const settings = { "authorizer.class.name": STANDARD_AUTHORIZER, "http.listener": `[::ffff:127.0.0.1]:${httpPort}` };
  const options = { folder: own.path, httpPort, kafkaPort };
  await using first = await WeirProcess.start({ ...options, settings: { ...settings, "super.users": "User:ANONYMOUS" } });
  const words = "acl add --allow-principal User:ANONYMOUS --allow-host 127.0.0.1 --operation Describe --cluster".split(" ");
  expect((await runTool([weirExecutable, ...words, "--bootstrap-server", first.bootstrap])).exitCode).toBe(0);
  await first.stop();
  await using second = await WeirProcess.start({ ...options, settings });
  expect((await fetch(`http://127.0.0.1:${second.httpPort}/metrics`)).status).toBe(200);
});
