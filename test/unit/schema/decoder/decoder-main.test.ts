/** The decoder as a real process, with the limits that the kernel sets. */
import { expect, test } from "bun:test";
import { closeSync, openSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { getPriority } from "node:os";
import { join } from "node:path";
import { readProcess } from "../../../../src/machine/process-place.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { openStandIn } from "./stand-in-decoder.ts";
import { source, toPayloads } from "./stand-in-format.ts";

const TIMEOUT_MS = 300_000;
const startParent = (...args: string[]) =>
  Bun.spawn([process.execPath, join(import.meta.dir, "stand-in-decoder.ts"), ...args], { env: { SECRET: "of the test" } });
const hasEnded = (processId: number): boolean => /[ZX]/.test(readProcess(processId)?.state ?? "X");
const failure = (call: Promise<unknown>): Promise<unknown> => call.catch((error) => error);

async function waitFor(condition: () => boolean): Promise<void> {
  while (!condition()) await Bun.sleep(5);
}

test(
  "the process has low priority, a filter in each thread, and no variable or descriptor of its parent",
  async () => {
    using folder = new TemporaryFolder("decoder");
    const descriptor = openSync(join(folder.path, "wal"), "w");
    using standIn = openStandIn();
    const place = `/proc/${await standIn.print("pid")}`;
    closeSync(descriptor);
    expect(readFileSync(`${place}/environ`, "utf8")).toBe("MIMALLOC_ARENA_RESERVE=32MiB\0");
    expect(readFileSync(`${place}/oom_score_adj`, "utf8")).toBe("1000\n");
    const targets = readdirSync(`${place}/fd`).map((name) => readlinkSync(`${place}/fd/${name}`).replace(/^socket:.*/, "socket"));
    expect(targets.filter((target) => !target.startsWith("anon_inode:"))).toEqual(["socket", "socket", "/dev/null"]);
    for (const thread of readdirSync(`${place}/task`)) {
      expect(readFileSync(`${place}/task/${thread}/status`, "utf8")).toMatch(/NoNewPrivs:\s+1\nSeccomp:\s+2\n/);
      expect(getPriority(Number(thread))).toBeGreaterThanOrEqual(10);
    }
    expect(standIn.logger.events).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "it cannot reach files, sockets, programs or its parent, but works and says so once where the filter is refused",
  async () => {
    using folder = new TemporaryFolder("decoder");
    using listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => {} } });
    const path = join(folder.path, "credentials");
    writeFileSync(path, "secret");
    const order = `try ${JSON.stringify({ path, port: listener.port })}`;
    const run = async (mode: string) =>
      (await startParent(mode, order).stdout.text())
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line));
    // The output ends only if the decoder does not keep its parent alive.
    const [[confined, confinedLog], [free, freeLog]] = await Promise.all([run(""), run("no-seccomp")]);
    const names = ["file", "parentEnvironment", "socket", "exec", "spawn", "signal", "threadSignal", "outliveParent", "trace"];
    expect(confined).toEqual(Object.fromEntries(names.map((name) => [name, "EPERM"])));
    expect(confinedLog).toEqual([]);
    // Without root, Yama may forbid tracing by itself.
    const trace = process.getuid?.() === 0 ? "done" : expect.any(String);
    expect(free).toEqual({ ...Object.fromEntries(names.map((name) => [name, "done"])), exec: "ENOENT", trace });
    expect(freeLog).toEqual([expect.stringMatching(/^decoder.unconfined .*seccomp filter was rejected \(EPERM\)/)]);
  },
  TIMEOUT_MS,
);

test(
  "a busy process ends when its parent is killed",
  async () => {
    const parent = startParent("", "pid", "loop");
    const childId = Number(Buffer.from((await parent.stdout.getReader().read()).value!));
    const readTicks = (): number => Number(readFileSync(`/proc/${childId}/stat`, "utf8").split(" ")[13]);
    const ticks = readTicks();
    await waitFor(() => readTicks() > ticks + 2);
    parent.kill("SIGKILL");
    await waitFor(() => hasEnded(childId));
  },
  TIMEOUT_MS,
);

test(
  "an endless record, a stack overflow and stray output harm only their own job",
  async () => {
    using standIn = openStandIn({ timeoutMs: 100 });
    const firstId = Number(await standIn.print("pid"));
    expect(await failure(standIn.print("recurse"))).toMatchObject({ code: "schema-invalid", message: expect.stringMatching(/too deeply/) });
    const [records, babble, last] = await Promise.all([
      standIn.decoder.decode(source("s"), toPayloads("a", "loop", "b")),
      failure(standIn.print("babble")),
      standIn.print("repeat 5000000"),
    ]);
    const problem = "Decoding the record needs more than 100 ms of processor time (schema.decoder.timeout.ms).";
    expect(records).toEqual([{ value: "a" }, { problem }, { value: "b" }]);
    expect(babble).toMatchObject({ code: "decoder-unavailable", retryable: true });
    expect(last.length).toBe(5_000_000);
    await waitFor(() => hasEnded(firstId));
  },
  TIMEOUT_MS,
);

test(
  "the kernel enforces the memory limit while the parent does not look",
  async () => {
    using standIn = openStandIn({ clock: new ManualClock() });
    const message = "Parsing the schema needs more than 128 MiB of memory (schema.decoder.memory.bytes).";
    expect(await failure(standIn.print("keep 200"))).toMatchObject({ code: "schema-too-costly", message });
    expect(await failure(standIn.print("allocate"))).toMatchObject({ code: "schema-too-costly", message });
    // The second one fits only into a new process.
    expect([await standIn.print("keep 70"), await standIn.print("keep 71")]).toEqual(["1", "1"]);
  },
  TIMEOUT_MS,
);

test(
  "a looping process ends by itself while the parent does not look",
  async () => {
    using standIn = openStandIn({ clock: new ManualClock(), timeoutMs: 5 });
    expect(await failure(standIn.print("loop"))).toMatchObject({ message: "The schema decoder has ended (SIGVTALRM)." });
  },
  TIMEOUT_MS,
);
