/** Contents for compressed streams, and the real codec. */
import { loadAddon } from "../../../../src/native/load-addon.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

export const TOOLS = { streamCodec: loadAddon(), crc32c: loadAddon().crc32c };

const random = new SeededRandom(1);
/** Both are longer than zstd's window. The text shrinks more than four times. */
export const NOISE = random.fillBytes(new Uint8Array(1 << 20));
export const TEXT = Buffer.from(
  Array.from({ length: 25_000 }, () => `{"customer":${random.nextInt(999)},"event":"page_view","at":"home"}`).join(),
);
