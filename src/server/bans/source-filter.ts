/**
 * A classic BPF socket filter that drops the SYN packets of banned addresses, so this process never sees them. The client's kernel retries
 * after a second. Accepted connections inherit the filter, which lets all their packets through.
 *
 * | instructions      | what they do                                                              |
 * |-------------------|---------------------------------------------------------------------------|
 * | 4                 | keep what does not open a connection: anything but SYN without ACK        |
 * | 4                 | IPv4 or IPv6? A socket for both gets IPv4 packets as they are             |
 * | 2 + 2 an address  | IPv4: load the source, compare it with each                               |
 * | 1 + 9 an address  | IPv6: the same by words of four bytes                                     |
 */
import { canonicalAddress, tryParseAddress } from "../../base/ip-address.ts";

/** The classic BPF opcodes (linux/bpf_common.h): load 4 bytes, load 1 byte, bitwise AND, jump, jump if equal, and return. */
const [LD_W, LD_B, AND, JA, JEQ, RET] = [0x20, 0x30, 0x54, 0x05, 0x15, 0x06] as const;
/**
 * SKF_NET_OFF of Linux's socket filters. An offset that is added to this value counts from the start of the IP header. Other offsets count
 * from the TCP header.
 */
const IP_HEADER = -0x100000;
const TCP_FLAGS_AT = 13;
const [SYN, ACK] = [0x02, 0x10] as const;
const IPV4_SOURCE_AT = IP_HEADER + 12;
const IPV6_SOURCE_AT = IP_HEADER + 8;
const KEEP = 0xffffffff;
const DROP = 0;

/**
 * One BPF instruction, as in Linux's `struct sock_filter`. It has the opcode, the numbers of instructions to skip if a comparison is equal
 * and if it is not, and the operand.
 */
type Instruction = readonly [code: number, ifEqual: number, ifNot: number, value: number];
const INSTRUCTION_BYTES = 8;

const keep: Instruction = [RET, 0, 0, KEEP];
const drop: Instruction = [RET, 0, 0, DROP];

/** Builds the filter. `hosts` must be in the form of `canonicalAddress`, and any other text is skipped. */
export function buildSourceFilter(hosts: readonly string[]): Uint8Array {
  const sources = hosts.filter((host) => canonicalAddress(host) === host).map(wordsOf);
  const ipv4 = sources.filter((words) => words.length === 1).flatMap(([word = 0]): Instruction[] => [[JEQ, 0, 1, word], drop]);
  const ipv6 = sources.filter((words) => words.length === 4).flatMap((words) => [...words.flatMap(compareWord), drop]);
  const ofIpv4: readonly Instruction[] = [[LD_W, 0, 0, IPV4_SOURCE_AT], ...ipv4, keep];
  return encode([
    [LD_B, 0, 0, TCP_FLAGS_AT],
    [AND, 0, 0, SYN | ACK],
    [JEQ, 1, 0, SYN],
    keep,
    [LD_B, 0, 0, IP_HEADER],
    [AND, 0, 0, 0xf0],
    [JEQ, 1, 0, 0x40],
    [JA, 0, 0, ofIpv4.length],
    ...ofIpv4,
    ...ipv6,
    keep,
  ]);
}

/** Compares one word of an IPv6 address. On a mismatch, it skips the remaining words and the `drop` after them. */
const compareWord = (word: number, index: number): readonly Instruction[] => [
  [LD_W, 0, 0, IPV6_SOURCE_AT + 4 * index],
  [JEQ, 0, 2 * (3 - index) + 1, word],
];

/** Returns the 32-bit words of an address, one for IPv4 and four for IPv6. */
function wordsOf(host: string): readonly number[] {
  const bytes = Buffer.from(tryParseAddress(host) ?? []);
  return Array.from({ length: bytes.length / 4 }, (_, word) => bytes.readUInt32BE(4 * word));
}

function encode(instructions: readonly Instruction[]): Uint8Array {
  const bytes = new Uint8Array(instructions.length * INSTRUCTION_BYTES);
  const view = new DataView(bytes.buffer);
  for (const [index, [code, ifEqual, ifNot, value]] of instructions.entries()) {
    const at = index * INSTRUCTION_BYTES;
    view.setUint16(at, code, true);
    view.setUint8(at + 2, ifEqual);
    view.setUint8(at + 3, ifNot);
    view.setUint32(at + 4, value, true);
  }
  return bytes;
}
