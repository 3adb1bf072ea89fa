/** Runs the program on packets as the kernel does: offsets below SKF_NET_OFF's end lie in the IP header, all others in the TCP header. */
import { expect, test } from "bun:test";
import { canonicalAddress } from "../../../../src/base/ip-address.ts";
import { buildSourceFilter } from "../../../../src/server/bans/source-filter.ts";

interface Packet {
  readonly source: readonly number[];
  readonly flags: number;
}

const SYN = 0x02;
const [ACK, SYN_ACK, FIN_ACK, RST, SYN_ECN] = [0x10, 0x12, 0x11, 0x04, 0xc2] as const;

function isKept(program: Uint8Array, { source, flags }: Packet): boolean {
  const isIpv4 = source.length === 4;
  const ip = Buffer.alloc(isIpv4 ? 20 : 40);
  ip[0] = isIpv4 ? 0x45 : 0x60;
  ip.set(source, isIpv4 ? 12 : 8);
  const tcp = Buffer.alloc(20);
  tcp[13] = flags;
  const code = Buffer.from(program);
  let accumulator = 0;
  for (let at = 0; ; at++) {
    const [ifEqual = 0, ifNot = 0] = code.subarray(8 * at + 2);
    const value = code.readUInt32LE(8 * at + 4);
    const [bytes, offset] = value >= 0x80000000 ? [ip, (value + 0x100000) % 2 ** 32] : [tcp, value];
    const instruction = code.readUInt16LE(8 * at);
    if (instruction === 0x20) accumulator = bytes.readUInt32BE(offset);
    else if (instruction === 0x30) accumulator = bytes.readUInt8(offset);
    else if (instruction === 0x54) accumulator = (accumulator & value) >>> 0;
    else if (instruction === 0x05) at += value;
    else if (instruction === 0x15) at += accumulator === value ? ifEqual : ifNot;
    else if (instruction === 0x06) return value !== 0;
    else throw new Error(`instruction ${instruction}`);
  }
}

const SOURCES: Readonly<Record<string, readonly number[]>> = {
  "10.0.0.1": [10, 0, 0, 1],
  "203.0.113.255": [203, 0, 113, 255],
  "::1": [...Array<number>(15).fill(0), 1],
  "2001:db8::8a2e:370:7334": [0x20, 0x01, 0x0d, 0xb8, 0, 0, 0, 0, 0, 0, 0x8a, 0x2e, 0x03, 0x70, 0x73, 0x34],
  "fe80:1:2:3:4:5:6:7": [0xfe, 0x80, 0, 1, 0, 2, 0, 3, 0, 4, 0, 5, 0, 6, 0, 7],
};
const hosts = Object.keys(SOURCES);

test("what opens a connection is dropped if it comes from one of the addresses, and from no other", () => {
  expect(hosts.map(canonicalAddress)).toEqual(hosts);
  for (const banned of [[], ...hosts.map((host) => [host]), hosts, hosts.toReversed()]) {
    const program = buildSourceFilter(banned);
    for (const [host, source] of Object.entries(SOURCES)) {
      expect([banned, host, isKept(program, { source, flags: SYN })]).toEqual([banned, host, !banned.includes(host)]);
    }
  }
});

test("one bit makes it another address", () => {
  const program = buildSourceFilter(hosts);
  for (const source of Object.values(SOURCES)) {
    for (let bit = 0; bit < 8 * source.length; bit++) {
      const other = source.map((byte, index) => (index === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte));
      expect(isKept(program, { source: other, flags: SYN })).toBe(true);
    }
  }
});

test("connections that are open stay as they are", () => {
  const program = buildSourceFilter(hosts);
  for (const source of Object.values(SOURCES)) {
    expect([ACK, SYN_ACK, FIN_ACK, RST].map((flags) => isKept(program, { source, flags }))).toEqual([true, true, true, true]);
    expect(isKept(program, { source, flags: SYN_ECN })).toBe(false);
  }
});

test("what is no address is left out", () => {
  const program = buildSourceFilter(["", "localhost", "fe80::1%eth0", "1:2:3", "10.0.0.1"]);
  expect(program).toEqual(buildSourceFilter(["10.0.0.1"]));
});
