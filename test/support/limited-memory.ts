/** A control group that limits the memory of its processes, as a container does. It lies below this process's group, whose limits still apply. */
import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { tryReadFile } from "../../src/base/system/try-read-file.ts";

const ownPath = /^\d+:memory:(.*)$/m.exec(tryReadFile("/proc/self/cgroup") ?? "")?.[1];
const OWN_GROUP = join("/sys/fs/cgroup/memory", ownPath ?? "");

export const canLimitMemory = process.getuid?.() === 0 && existsSync(join(OWN_GROUP, "memory.limit_in_bytes"));
export const noLimitedMemory = "needs root and the memory controller of cgroup v1";

export class LimitedMemory {
  readonly #group = mkdtempSync(join(OWN_GROUP, "weir-"));

  constructor(limitBytes: number) {
    writeFileSync(join(this.#group, "memory.limit_in_bytes"), `${limitBytes}`);
    writeFileSync(join(this.#group, "memory.swappiness"), "0");
  }

  /** Put before a command, to run it within the limit. */
  get wrapper(): readonly string[] {
    return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', join(this.#group, "cgroup.procs")];
  }

  /** How many processes the kernel has killed because the memory was full. */
  countKills(): number {
    return Number(/^oom_kill (\d+)$/m.exec(readFileSync(join(this.#group, "memory.oom_control"), "utf8"))![1]);
  }

  /** The memory of its processes that the kernel cannot drop. */
  readUsedBytes(): number {
    const stat = readFileSync(join(this.#group, "memory.stat"), "utf8");
    return [...stat.matchAll(/^total_(?:rss|shmem) (\d+)$/gm)].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  }

  /** After the processes in the group have ended. */
  [Symbol.dispose](): void {
    rmdirSync(this.#group);
  }
}
