// Watches: native scripts/build-addon.ts scripts/build.ts scripts/lib/bun-runtime.ts scripts/lib/cargo.mjs scripts/package.ts
/**
 * The executable for arm64, as scripts/package.ts builds it, under QEMU's user mode. The first run fetches the compiler and QEMU.
 *
 * The kernel is this machine's and cannot start an arm64 program. So nothing here needs a child process of the broker, as tables and schemas do.
 */
import { afterAll, beforeAll, expect } from "bun:test";
import { join } from "node:path";
import { version } from "../../../package.json";
import { installQemu, QEMU } from "../../support/qemu-arm64.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, mustRunTool, repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable } from "../../support/weir-process.ts";

const BUILD_TIMEOUT_MS = 45 * 60_000;
const EMULATION_TIMEOUT_MS = 20 * 60_000;
const CODECS = ["none", "gzip", "snappy", "lz4", "zstd"];

const canRun = hasWeir && process.arch === "x64" && ["cargo", "micromamba", "apt-get"].every(hasTool);
const testOnArm = testIf(canRun, "needs dist/weir, Debian on x64, cargo and micromamba");
const out = new TemporaryFolder("arm64-packages");
const executable = join(out.path, `weir-${version}-linux-arm64.bin`);

beforeAll(async () => {
  if (!canRun) return;
  await installQemu(BUILD_TIMEOUT_MS);
  const script = [process.execPath, join(repositoryRoot, "scripts", "package.ts")];
  await mustRunTool([...script, "--target", "linux-arm64", "--out", out.path, "--level", "1"], { timeoutMs: BUILD_TIMEOUT_MS });
}, BUILD_TIMEOUT_MS);
afterAll(() => out[Symbol.dispose]());

const [onArm, onX64] = [[...QEMU, executable], [weirExecutable]];
/** Long enough for the wide loops of the checksum. */
const makeLines = (label: string): string => Array.from({ length: 100 }, (_, at) => `${label} ${at} ${"abc".repeat(at)}\n`).join("");

function runClient(program: readonly string[], weir: WeirProcess, args: readonly string[], stdin = ""): Promise<string> {
  return mustRunTool([...program, ...args, "--bootstrap-server", weir.bootstrap], { stdin, timeoutMs: EMULATION_TIMEOUT_MS });
}

const readAll = (program: readonly string[], weir: WeirProcess): Promise<string> =>
  runClient(program, weir, ["consume", "orders", "--from", "beginning", "--until-end"]);

testOnArm(
  "a broker on arm64 keeps acknowledged records of every codec through kill -9, and a broker on x64 opens its data",
  async () => {
    using folder = new TemporaryFolder("arm64");
    // Nothing is uploaded before the kill, so the records return from the WAL.
    const options = { folder: folder.path, settings: { "upload.interval.ms": "3600000" }, readyTimeoutMs: EMULATION_TIMEOUT_MS };
    const emulated = { ...options, wrapper: QEMU, executable };

    await using killed = await WeirProcess.start(emulated);
    await runClient(onX64, killed, ["topic", "create", "orders", "--partitions", "1"]);
    for (const codec of CODECS) await runClient(onX64, killed, ["produce", "orders", "--compression", codec], makeLines(codec));
    await runClient(onArm, killed, ["produce", "orders", "--compression", "lz4"], makeLines("arm64"));
    await killed.kill();
    expect(killed.child.signalCode).toBe("SIGKILL");

    const expected = [...CODECS, "arm64"].map(makeLines).join("");
    await using recovered = await WeirProcess.start(emulated);
    expect(recovered.log()).toMatch(/ wal\.recovered .* entries=[1-9]/);
    expect(await readAll(onArm, recovered)).toBe(expected);
    expect(await recovered.stop(EMULATION_TIMEOUT_MS), recovered.logTail()).toBe(0);

    await using moved = await WeirProcess.start(options);
    expect(await readAll(onX64, moved)).toBe(expected);
  },
  EMULATION_TIMEOUT_MS,
);
