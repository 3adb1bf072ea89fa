/** Asks the kernel and the DNS resolver how this machine would reach another one. Nothing is sent to that other machine. */
import { networkInterfaces } from "node:os";
import type { Environment } from "../base/system/process-environment.ts";
import { tryFindProxy } from "../base/system/proxy.ts";
import { tryReadFile } from "../base/system/try-read-file.ts";

export interface Routes {
  /** The host of the proxy that requests to `url` go through. */
  tryFindProxy(url: URL): string | undefined;
  /**
   * Returns the addresses that the system's resolver has for `host` now. Connecting by name could use addresses up to 30 s old, because the
   * runtime caches them.
   */
  resolve(host: string): Promise<readonly string[]>;
  /**
   * Returns the local address of the route to a name or an address. Returns undefined if the name does not resolve, or if there is no
   * route.
   */
  tryFindSource(host: string): Promise<string | undefined>;
  /** The address of the interface with the default route, or else of the first interface that has one. Never a loopback address. */
  tryFindMainAddress(): string | undefined;
}

const LINK_LOCAL = /^(169\.254\.|fe[89ab])/i;
/** A UDP socket needs a port to connect to. Nothing is sent to it. */
const DISCARD_PORT = 9;

/** Lists the addresses at which other machines may reach this one, with the names of their interfaces. IPv4 comes first. */
export function listInterfaceAddresses(): readonly { readonly name: string; readonly address: string }[] {
  return Object.entries(networkInterfaces())
    .flatMap(([name, addresses = []]) => addresses.map((address) => ({ ...address, name })))
    .filter(({ internal, address }) => !internal && !LINK_LOCAL.test(address))
    .sort((left, right) => left.family.localeCompare(right.family));
}

/** The implementation of `Routes` for this machine. It prefers IPv4 to IPv6 everywhere, because more clients can reach it. */
export class SystemRoutes implements Routes {
  readonly #environment: Environment;

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  tryFindProxy(url: URL): string | undefined {
    return tryFindProxy(this.#environment, url);
  }

  async resolve(host: string): Promise<readonly string[]> {
    return (await lookUp(host)).map(({ address }) => address);
  }

  async tryFindSource(host: string): Promise<string | undefined> {
    for (const { address, family } of await lookUp(host)) {
      const source = await tryAskKernel(address, family);
      if (source !== undefined && !LINK_LOCAL.test(source)) return source;
    }
    return undefined;
  }

  tryFindMainAddress(): string | undefined {
    const usable = listInterfaceAddresses();
    const onDefaultRoute = listDefaultInterfaces().flatMap((name) => usable.filter((each) => each.name === name));
    return (onDefaultRoute[0] ?? usable[0])?.address;
  }
}

async function lookUp(host: string): Promise<readonly Bun.DNSLookup[]> {
  const found = await Bun.dns.lookup(host.replace(/^\[(.*)\]$/, "$1"), { backend: "system" }).catch(() => []);
  return found.sort((left, right) => left.family - right.family);
}

/** Connecting a UDP socket only makes the kernel choose the route and the local address. It fails if there is no route. */
async function tryAskKernel(address: string, family: 4 | 6): Promise<string | undefined> {
  try {
    const socket = await Bun.udpSocket({ hostname: family === 4 ? "0.0.0.0" : "::", connect: { hostname: address, port: DISCARD_PORT } });
    const source = socket.address.address;
    socket.close();
    return source;
  } catch {
    return undefined;
  }
}

/** The interfaces that have a default route, in the kernel's order: those of IPv4 first, and lower metrics first. */
function listDefaultInterfaces(): readonly string[] {
  const ipv4 = readTable("/proc/net/route").filter((row) => row[1] === "00000000" && row[7] === "00000000");
  const ipv6 = readTable("/proc/net/ipv6_route").filter((row) => row[1] === "00");
  return [...ipv4.map((row) => row[0] ?? ""), ...ipv6.map((row) => row[9] ?? "")];
}

/** Reads a routing table of /proc as rows of fields. It is empty if the file is missing, as for IPv6 on a kernel without it. */
function readTable(path: string): readonly (readonly string[])[] {
  const lines = tryReadFile(path)?.split("\n") ?? [];
  return lines.map((line) => line.trim().split(/\s+/));
}
