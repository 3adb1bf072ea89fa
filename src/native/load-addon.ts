/**
 * Loads the main Rust addon, which every broker needs. The Parquet addon is loaded separately.
 *
 * `addon.ts` is the interface for other modules. `raw-addon.ts` declares the library's exports. `native-device.ts` wraps the library's I/O
 * queues in promises.
 */
import { FFIType, linkSymbols } from "bun:ffi";
import { AssertionFailure } from "../base/assert.ts";
import { SystemClock } from "../base/system/system-clock.ts";
import type { Addon } from "./addon.ts";
import { getLibraryName, joinLibrary, loadLibrary } from "./load-library.ts";
import { openNativeDevice } from "./native-device.ts";
import type { RawAddon } from "./raw-addon.ts";

/**
 * The largest block of a segment object that is decompressed synchronously. Up to this size, decompressing costs the event loop no more
 * than handing the block to a thread.
 */
const SMALL_BLOCK_BYTES = 16 * 1024;

let loaded: Addon | undefined;
let loadedRaw: RawAddon | undefined;

/** The addon, loaded once per process. Throws Trouble "addon-missing" or "addon-unloadable". */
export function loadAddon(): Addon {
  loaded ??= makeAddon(loadRawAddon());
  return loaded;
}

/** Returns the library name that another thread passes to `joinAddon`. */
export function getAddonName(): string {
  loadRawAddon();
  return getLibraryName("weir.bin");
}

/**
 * Attaches an additional thread to the addon that the process has already loaded, so that both share the library and its background
 * threads. Call it on that thread before its first `loadAddon`.
 */
export function joinAddon(name: string): Addon {
  loadedRaw = joinLibrary(name) as RawAddon;
  return loadAddon();
}

/** Returns the library's raw exports. Only files in `native/` may call it. */
export function loadRawAddon(): RawAddon {
  loadedRaw ??= loadLibrary("weir.bin", findPath) as RawAddon;
  return loadedRaw;
}

function findPath(): string {
  const file: typeof import("./addon-file.ts") = require("./addon-file.ts");
  return file.addonPath;
}

function makeAddon(raw: RawAddon): Addon {
  return {
    ...raw,
    version: raw.version(),
    crc32c: linkCrc32c(raw),
    crc64Nvme: (bytes, seed = "0") => raw.crc64Nvme(bytes, seed),
    openDevice: (options) => openNativeDevice(raw, options, new SystemClock()),
    unpackBlock: (stored, isZstd, target) =>
      Math.max(stored.length, target.length) <= SMALL_BLOCK_BYTES
        ? Promise.resolve(raw.unpackBlockNow(stored, isZstd, target))
        : raw.unpackBlock(stored, isZstd, target),
  };
}

/**
 * Returns the addon's CRC32C function, called through bun:ffi. Such a call costs about a tenth of one through N-API. bun:ffi does not check
 * its arguments, so the returned function checks the bounds itself.
 */
function linkCrc32c(raw: RawAddon): Addon["crc32c"] {
  const [address] = raw.functionAddresses();
  if (address === undefined) throw new AssertionFailure("the addon exports no address of crc32c");
  const signature = [FFIType.ptr, FFIType.u64_fast, FFIType.u64_fast, FFIType.u32] as const;
  const { symbols } = linkSymbols({ crc32c: { ptr: address as never, args: signature, returns: FFIType.u32 } });
  return (bytes, start, end, seed = 0) => {
    if (!(start >= 0 && start <= end && end <= bytes.length)) {
      throw new AssertionFailure(`crc32c of [${start}, ${end}) in ${bytes.length} bytes`);
    }
    return start === end ? seed : symbols.crc32c(bytes, start, end - start, seed);
  };
}
