/**
 * IP addresses and networks. Every place that compares or counts the address of a client gets its text from here, so that all agree on what
 * one address is.
 *
 * - Case, leading zeros, `::` and brackets make no difference.
 * - An IPv4 address within IPv6 (`::ffff:127.0.0.1`) is that IPv4 address. A listener for both families reports its IPv4 clients in this
 *   form.
 * - A zone (`%eth0`) is dropped, because its name differs from one broker's machine to the next.
 */

/** An IP network, given by an address and a prefix length. An IPv6 network never contains an IPv4 address, and vice versa. */
export interface IpNetwork {
  /** The address, in 4 or 16 bytes. Bits after the prefix may be set, and are ignored. */
  readonly bytes: Uint8Array;
  readonly prefixBits: number;
}

const IPV4 = /^\d{1,3}(\.\d{1,3}){3}$/;
/**
 * A fast path for canonical IPv4 addresses. The address of each new connection is checked several times, and usually has this form already.
 */
const CANONICAL_IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){3}(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)$/;
const IPV6 = /^([0-9a-f.]*:[0-9a-f:.]*)(?:%[^%/\s]+)?$/i;
const MAPPED_PREFIX = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff);
const MAX_INT = 0x7fffffff;

/** Returns the 4 bytes of an IPv4 address or the 16 of an IPv6 address, or undefined if the text is not an address. */
export function tryParseAddress(text: string): Uint8Array | undefined {
  if (IPV4.test(text)) {
    const parts = text.split(".").map(Number);
    return parts.every((part) => part <= 255) ? Uint8Array.from(parts) : undefined;
  }
  const bare = IPV6.exec(text.replace(/^\[(.*)\]$/, "$1"))?.[1];
  const short = bare === undefined ? undefined : tryShortenIpv6(bare);
  if (short === undefined) return undefined;
  const [head = [], tail = []] = short.split("::").map((part) => (part === "" ? [] : part.split(":")));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill("0"), ...tail].map((group) => Number.parseInt(group, 16));
  const bytes = Uint8Array.from(groups.flatMap((group) => [group >> 8, group & 0xff]));
  return MAPPED_PREFIX.every((byte, at) => bytes[at] === byte) ? bytes.slice(MAPPED_PREFIX.length) : bytes;
}

/**
 * Returns the canonical text of an address: `127.0.0.1`, or IPv6 in the short form of RFC 5952. Returns undefined if the text is not an
 * address.
 */
export function canonicalAddress(text: string): string | undefined {
  if (CANONICAL_IPV4.test(text)) return text;
  const bytes = tryParseAddress(text);
  if (bytes === undefined) return undefined;
  return bytes.length === 4 ? bytes.join(".") : tryShortenIpv6(joinGroups(bytes));
}

/**
 * Like `canonicalAddress`, but also accepts `localhost`. It is for the addresses in limits and quotas. Kafka resolves any host name there,
 * and Weir resolves no other.
 */
export function canonicalAddressOrLocalhost(text: string): string | undefined {
  return text.toLowerCase() === "localhost" ? "127.0.0.1" : canonicalAddress(text);
}

/** Formats an IP address as Java and Kafka do, which write all eight groups of an IPv6 address. Any other text is returned unchanged. */
export function toJavaAddress(text: string): string {
  const bytes = tryParseAddress(text);
  if (bytes === undefined) return text;
  return bytes.length === 4 ? bytes.join(".") : joinGroups(bytes);
}

/** Formats the address and port of a connection's other end, such as `127.0.0.1:50000` or `[::1]:50000`. */
export function formatRemote(address: string, port: number): string {
  return formatHostAndPort(canonicalAddress(address) ?? address, port);
}

/** Formats "HOST:PORT", with brackets around an IPv6 address. */
export function formatHostAndPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Returns the IP address from a text of the form `ADDRESS:PORT`, in its canonical spelling. */
export function hostOf(remote: string): string {
  const host = remote.slice(0, remote.lastIndexOf(":"));
  return canonicalAddress(host) ?? host;
}

/**
 * Parses a network in CIDR notation, such as `10.0.0.0/8` or `2001:db8::/32`. It accepts the same texts, and gives the same error messages,
 * as Kafka 4.4 (KIP-1276).
 */
export function parseNetwork(text: string): IpNetwork | { readonly error: string } {
  const [, address = "", prefix = ""] = /^([^/]*)\/(.*)$/s.exec(text) ?? [];
  const unreadable = `Could not parse [${text}]`;
  const bytes = tryParseAddress(address);
  const prefixBits = Number(prefix);
  if (!text.includes(":")) {
    if (!IPV4.test(address) || !/^\d{1,2}$/.test(prefix)) return { error: unreadable };
    if (bytes === undefined) return { error: `Value [${address.split(".").find((part) => Number(part) > 255)}] not in range [0,255]` };
    return prefixBits > 32 ? { error: `Value [${prefixBits}] not in range [0,32]` } : { bytes, prefixBits };
  }
  if (!/^[+-]?\d+$/.test(prefix) || Math.abs(prefixBits) > MAX_INT) return { error: `${unreadable} - invalid prefix length` };
  if (prefixBits < 0 || prefixBits > 128) return { error: `${unreadable} - prefix length must be between 0 and 128` };
  if (bytes === undefined) return { error: `Could not parse [${address}]` };
  return bytes.length === 4 ? { error: `Could not parse [${address}] - not an IPv6 address` } : { bytes, prefixBits };
}

/** Returns whether the network contains `address`, which is a result of `tryParseAddress`. */
export function isInNetwork(address: Uint8Array, { bytes, prefixBits }: IpNetwork): boolean {
  if (address.length !== bytes.length) return false;
  for (let at = 0; 8 * at < prefixBits; at++) {
    const ignoredBits = Math.max(0, 8 * (at + 1) - prefixBits);
    if ((address[at]! ^ bytes[at]!) >> ignoredBits !== 0) return false;
  }
  return true;
}

/** The runtime's URL parser checks an IPv6 address and writes its short form. */
function tryShortenIpv6(text: string): string | undefined {
  return URL.parse(`http://[${text}]/`)?.hostname.slice(1, -1);
}

function joinGroups(bytes: Uint8Array): string {
  return Array.from({ length: 8 }, (_, group) => ((bytes[2 * group]! << 8) | bytes[2 * group + 1]!).toString(16)).join(":");
}
