/** Files that exist only in memory (memfd_create(2)). They need no writable folder, and nothing remains of them after a crash. */
import { dlopen, FFIType } from "bun:ffi";

const MFD_CLOEXEC = 1;
/** Kernels with vm.memfd_noexec=2 require this flag, and older kernels reject it. */
const MFD_NOEXEC_SEAL = 8;

/** Returns the descriptor of a new, empty file, or undefined if the system refuses one. */
export function tryCreateMemoryFile(name: string, { survivesExec }: { readonly survivesExec: boolean }): number | undefined {
  const { memfd_create: create } = dlopen("libc.so.6", {
    memfd_create: { args: [FFIType.ptr, FFIType.u32], returns: FFIType.i32 },
  }).symbols;
  const [text, flags] = [Buffer.from(`${name}\0`), survivesExec ? 0 : MFD_CLOEXEC];
  const plain = create(text, flags);
  const descriptor = plain >= 0 ? plain : create(text, flags | MFD_NOEXEC_SEAL);
  return descriptor >= 0 ? descriptor : undefined;
}
