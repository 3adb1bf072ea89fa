/** Runs programs for arm64 on x64, in QEMU's user mode. */
import { join } from "node:path";
import { mustRunTool, repositoryRoot } from "./tools.ts";

const HOME = join(repositoryRoot, "build/toolchain/qemu-arm64");

/** The words before the program in a command line. Call `installQemu` first. */
export const QEMU: readonly string[] = [join(HOME, "usr/bin/qemu-aarch64-static"), "-L", join(HOME, "usr/aarch64-linux-gnu")];

/** Gets QEMU from Debian, unless the checkout has it. */
export async function installQemu(timeoutMs: number): Promise<void> {
  await mustRunTool([join(repositoryRoot, "test/support/setup-qemu-arm64.sh")], { timeoutMs });
}
