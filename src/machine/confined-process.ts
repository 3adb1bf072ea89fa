/**
 * The parent's side of a child process that handles untrusted input. The child gets two pipes and nothing else of its parent. It never
 * keeps its parent alive. `confinement.ts` is the child's side.
 */
import { tryReadFile } from "../base/system/try-read-file.ts";

export interface ConfinedProcess {
  /** Writes to the child's stdin. It never throws, and the bytes are dropped if the child has ended. */
  write(chunks: readonly Uint8Array[]): void;
  /** Returns the CPU time of the child's main thread, in steps of 10 ms, or undefined if the system does not report it. */
  readProcessorMs(): number | undefined;
  /** Returns the child's resident memory without the executable, or 0 if the system does not report it. */
  readMemoryBytes(): number;
  kill(): void;
}

/**
 * A sandboxed child process whose input is too large to copy in one piece. The parent sends it in parts, and waits for the pipe after each.
 */
export interface StreamingProcess extends Omit<ConfinedProcess, "write"> {
  /** Resolves when the pipe has taken the bytes, or is closed. Never rejects. */
  send(bytes: Uint8Array): Promise<void>;
  /** Makes the child run only on otherwise idle cores. Returns false if that failed, and it runs as before. */
  useIdleCores(): boolean;
}

export interface ProcessListener {
  /** Receives each chunk of the child's stdout. It must not throw. */
  onOutput(chunk: Uint8Array): void;
  /** Called after all output. `how` is the name of a signal, or "exit code N". */
  onEnd(how: string): void;
}

/**
 * The only environment variable that the child gets. It makes the runtime's allocator reserve less memory at the start than its default of
 * 1 GiB. RLIMIT_DATA counts reserved memory, so a limit below 1 GiB would otherwise have no effect.
 */
const ENVIRONMENT = { MIMALLOC_ARENA_RESERVE: "32MiB" };
/** The signals with which the runtime crashes when the kernel refuses it memory. */
export const CRASHES = ["SIGABRT", "SIGSEGV", "SIGILL", "SIGTRAP", "SIGBUS"];
/** The unit of the CPU times in /proc, in milliseconds. USER_HZ is 100 on x64 and arm64. */
const TICK_MS = 10;
const MAX_REUSED_BYTES = 2 * 1024 ** 2;

/** Throws if the process cannot be started. */
export function startConfinedProcess(command: readonly string[], listener: ProcessListener): ConfinedProcess & StreamingProcess {
  // The child gets no stderr, so that it cannot forge log lines. The runtime closes all other descriptors. The child stays in this
  // process's session, so that its higher nice value has an effect: with Linux autogroups, nice values count only within a session.
  const child = Bun.spawn([...command], { argv0: "weir", cwd: "/", env: ENVIRONMENT, stdio: ["pipe", "pipe", "ignore"] });
  const kill = (): void => child.kill("SIGKILL");
  const follow = async (): Promise<void> => {
    try {
      for await (const chunk of child.stdout) listener.onOutput(chunk);
    } catch {
      kill();
    }
    await child.exited;
    listener.onEnd(child.signalCode === null ? `exit code ${child.exitCode}` : String(child.signalCode));
  };
  // `unref` must come first, because a stream that is already being read would keep this process alive.
  child.unref();
  void follow();
  const send = async (bytes: Uint8Array): Promise<void> => {
    try {
      await Promise.all([child.stdin.write(bytes), child.stdin.flush()]);
    } catch {
      kill();
    }
  };
  // One buffer is reused for all requests, which is safe because the pipe copies what it cannot take at once. A new buffer for each
  // would keep the garbage collector busy.
  let reused = Buffer.alloc(0);
  const join = (chunks: readonly Uint8Array[]): Uint8Array => {
    const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    if (length > MAX_REUSED_BYTES) return Buffer.concat(chunks);
    if (length > reused.length) reused = Buffer.alloc(Math.min(2 * length, MAX_REUSED_BYTES));
    let at = 0;
    for (const chunk of chunks) {
      reused.set(chunk, at);
      at += chunk.length;
    }
    return reused.subarray(0, length);
  };
  return {
    send,
    useIdleCores: () => {
      const { moveToIdleClass }: typeof import("./idle-class.ts") = require("./idle-class.ts");
      return child.exitCode === null && child.signalCode === null && moveToIdleClass(child.pid);
    },
    write: (chunks) => void send(join(chunks)),
    readProcessorMs: () => {
      const text = tryReadFile(`/proc/${child.pid}/task/${child.pid}/stat`);
      const fields = text?.slice(text.lastIndexOf(")") + 2).split(" ");
      return fields === undefined ? undefined : (Number(fields[11]) + Number(fields[12])) * TICK_MS;
    },
    readMemoryBytes: () => {
      const status = tryReadFile(`/proc/${child.pid}/status`) ?? "";
      return getStatusBytes(status, "RssAnon") + getStatusBytes(status, "RssShmem");
    },
    kill,
  };
}

/** Returns a size from /proc/PID/status in bytes, or 0 if its line is missing. */
export function getStatusBytes(status: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s*(\\d+) kB`, "m").exec(status)?.[1] ?? 0) * 1024;
}
