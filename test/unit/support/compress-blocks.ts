/** `Jobs.zstdCompressBlocks` without threads, for worlds in which a seed decides everything. */
export function compressBlocks(bytes: Uint8Array, spans: Uint32Array, level: number, maxShare: number): void {
  for (let at = 0; at < spans.length; at += 2) {
    const block = bytes.subarray(spans[at], spans[at]! + spans[at + 1]!);
    const frame = Bun.zstdCompressSync(block, { level });
    if (frame.length >= maxShare * block.length) continue;
    block.set(frame);
    spans[at + 1] = frame.length;
  }
}
