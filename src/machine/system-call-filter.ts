/**
 * Builds a seccomp filter for a process that only computes, and communicates through file descriptors that are already open. The process
 * may also manage its own memory and threads. All other system calls fail with EPERM. Sources: seccomp(2), and the kernel's tables of
 * system calls.
 */

export type Architecture = "x64" | "arm64";

/** A system call's number on x64, and its number on arm64. */
type CallNumbers = readonly [x64: number, arm64: number];

export const HARMLESS_CALLS = {
  read: [0, 63],
  write: [1, 64],
  writev: [20, 66],
  close: [3, 57],
  mmap: [9, 222],
  munmap: [11, 215],
  mprotect: [10, 226],
  mremap: [25, 216],
  madvise: [28, 233],
  brk: [12, 214],
  futex: [202, 98],
  sched_yield: [24, 124],
  sched_getaffinity: [204, 123],
  nanosleep: [35, 101],
  clock_nanosleep: [230, 115],
  clock_gettime: [228, 113],
  clock_getres: [229, 114],
  gettimeofday: [96, 169],
  setitimer: [38, 103],
  getrusage: [98, 165],
  sysinfo: [99, 179],
  getrandom: [318, 278],
  getpid: [39, 172],
  gettid: [186, 178],
  rt_sigaction: [13, 134],
  rt_sigprocmask: [14, 135],
  rt_sigreturn: [15, 139],
  rt_sigsuspend: [130, 133],
  sigaltstack: [131, 132],
  restart_syscall: [219, 128],
  set_robust_list: [273, 99],
  rseq: [334, 293],
  membarrier: [324, 283],
  exit: [60, 93],
  exit_group: [231, 94],
} as const satisfies Record<string, CallNumbers>;

export const OTHER_CALLS = {
  clone: [56, 220],
  clone3: [435, 435],
  tgkill: [234, 131],
  seccomp: [317, 277],
} as const satisfies Record<string, CallNumbers>;

export const getCallNumber = ([x64, arm64]: CallNumbers, architecture: Architecture): number => (architecture === "x64" ? x64 : arm64);

const AUDIT_ARCHITECTURES = { x64: 0xc000_003e, arm64: 0xc000_00b7 } as const;
const CLONE_THREAD = 0x1_0000;

/**
 * The byte offsets of three fields in struct seccomp_data: the system call's number, the architecture, and the lower 32 bits of the first
 * argument.
 */
const [AT_NUMBER, AT_ARCHITECTURE, AT_FIRST_ARGUMENT] = [0, 4, 16];
const [LOAD, JUMP_IF_EQUAL, JUMP_IF_SET, RETURN] = [0x20, 0x15, 0x45, 0x06];
const [ALLOW, FAIL_EPERM, FAIL_ENOSYS] = [0x7fff_0000, 0x5_0001, 0x5_0026];

export const INSTRUCTION_BYTES = 8;
/** One BPF instruction (struct sock_filter). `ifTrue` and `ifFalse` are the numbers of instructions that a jump skips. */
type Instruction = readonly [code: number, ifTrue: number, ifFalse: number, operand: number];

const load = (offset: number): Instruction => [LOAD, 0, 0, offset];
const answer = (verdict: number): Instruction => [RETURN, 0, 0, verdict];
const allowIfArgument = (test: number, operand: number): Instruction[] => [
  load(AT_FIRST_ARGUMENT),
  [test, 0, 1, operand],
  answer(ALLOW),
  answer(FAIL_EPERM),
];

export function buildSystemCallFilter(architecture: Architecture, processId: number): Uint8Array {
  const onCall = (call: CallNumbers, ...body: Instruction[]): Instruction[] => [
    [JUMP_IF_EQUAL, 0, body.length, getCallNumber(call, architecture)],
    ...body,
  ];
  const program: Instruction[] = [
    // Reject calls of another architecture first, because the 32-bit calls of the same kernel have other numbers.
    load(AT_ARCHITECTURE),
    [JUMP_IF_EQUAL, 1, 0, AUDIT_ARCHITECTURES[architecture]],
    answer(FAIL_EPERM),
    load(AT_NUMBER),
    ...Object.values(HARMLESS_CALLS).flatMap((call) => onCall(call, answer(ALLOW))),
    ...onCall(OTHER_CALLS.clone, ...allowIfArgument(JUMP_IF_SET, CLONE_THREAD)),
    // `clone3` fails with ENOSYS, because a filter cannot read its flags. The C library then falls back to `clone`, which is checked above.
    ...onCall(OTHER_CALLS.clone3, answer(FAIL_ENOSYS)),
    // Allow signals to this process's own threads, because the garbage collector uses them to stop threads.
    ...onCall(OTHER_CALLS.tgkill, ...allowIfArgument(JUMP_IF_EQUAL, processId)),
    answer(FAIL_EPERM),
  ];
  const bytes = Buffer.alloc(program.length * INSTRUCTION_BYTES);
  program.forEach(([code, ifTrue, ifFalse, operand], index) => {
    const at = index * INSTRUCTION_BYTES;
    bytes.writeUInt16LE(code, at);
    bytes.writeUInt8(ifTrue, at + 2);
    bytes.writeUInt8(ifFalse, at + 3);
    bytes.writeUInt32LE(operand, at + 4);
  });
  return bytes;
}
