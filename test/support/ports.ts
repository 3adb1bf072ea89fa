/**
 * TCP ports of 127.0.0.1 for servers that bind them later. Nobody else takes such a port in the meantime:
 *
 * - They lie below 32,768, where Linux begins to choose ports for outgoing connections and for port 0.
 * - Each process has its own block. It listens on the block's first port until it ends, so no other process can claim that block.
 * - A process goes round its block, and skips the ports that are in use.
 */
const FIRST_PORT = 10_000;
const BLOCK_PORTS = 500;
const BLOCKS = 45;

let claim: Bun.TCPSocketListener | undefined;
let lastOffset = 0;

function tryListen(port: number): Bun.TCPSocketListener | undefined {
  try {
    return Bun.listen({ hostname: "127.0.0.1", port, socket: { data() {} } });
  } catch (error) {
    if ((error as { code?: string }).code === "EADDRINUSE") return undefined;
    throw error;
  }
}

/** The search begins anywhere, because the servers of a process that has just ended may still run. */
function claimBlock(): Bun.TCPSocketListener {
  const start = Math.floor(Math.random() * BLOCKS);
  for (let index = 0; index < BLOCKS; index++) {
    const listener = tryListen(FIRST_PORT + ((start + index) % BLOCKS) * BLOCK_PORTS);
    if (listener === undefined) continue;
    listener.unref();
    return listener;
  }
  throw new Error(`other processes have all ${BLOCKS} blocks of ports`);
}

/** The first of `count` free ports in a row. */
export function getFreePortRun(count: number): number {
  claim ??= claimBlock();
  const blockPort = claim.port;
  for (let tried = 0, found = 0; tried < BLOCK_PORTS + count; tried++) {
    lastOffset = (lastOffset + 1) % BLOCK_PORTS;
    const probe = tryListen(blockPort + lastOffset);
    probe?.stop(true);
    found = probe === undefined ? 0 : found + 1;
    if (found === count) return blockPort + lastOffset - count + 1;
  }
  throw new Error(`no ${count} free ports in a row from ${blockPort} on`);
}

export function getFreePorts(count: number): number[] {
  return Array.from({ length: count }, () => getFreePortRun(1));
}
