/**
 * Brings a Rust addon into the process without writing a file: its bytes lie in the executable (or in build/native/ when running from
 * source), go into a memfd, and are loaded from /proc/self/fd. So a temporary directory that is missing, read-only or mounted noexec does
 * no harm.
 */
import { dlopen, FFIType } from "bun:ffi";
import { closeSync, existsSync, readFileSync, writeSync } from "node:fs";
import { assert } from "../base/assert.ts";
import { messageOf, Trouble } from "../base/trouble.ts";

/**
 * The flags of memfd_create(2). Kernels with vm.memfd_noexec=2 require MFD_NOEXEC_SEAL. That flag removes the file's execute bits, but the
 * file can still be mapped as executable.
 */
const MFD_CLOEXEC = 0x1;
const MFD_NOEXEC_SEAL = 0x8;

/**
 * The folder through which each addon's memfd is loaded. Both paths name the same folder, but are spelled differently on purpose. dlopen
 * caches libraries by path, and the two addons can get the same descriptor number. With equal paths, loading the second addon would return
 * the first.
 */
const DESCRIPTOR_FOLDERS = { "weir.bin": "/proc/self/fd", "parquet.bin": "/proc/self/fd/." } as const;

/** `scripts/build.ts` defines it for the executable of a first `npm start`. That one contains no addons, and reads them from this folder. */
declare const BUILD_ADDON_FOLDER: string | undefined;

const loadedNames = new Map<string, string>();

/**
 * Loads a Rust addon, and returns its exports. `findPath` returns the addon's path, and throws if it was not built. On failure this throws
 * the error "addon-missing" or "addon-unloadable".
 */
export function loadLibrary(name: keyof typeof DESCRIPTOR_FOLDERS, findPath: () => string): unknown {
  let path: string;
  try {
    path = tryGetExternalPath(name) ?? findPath();
  } catch (cause) {
    const message = `the native addon build/native/${name} is missing`;
    throw new Trouble({ code: "addon-missing", message, retryable: false, remedy: "run npm run build", cause });
  }
  let descriptor = -1;
  try {
    const bytes = readFileSync(path);
    descriptor = createMemoryFile("weir-addon");
    for (let written = 0; written < bytes.length;) written += writeSync(descriptor, bytes, written);
    loadedNames.set(name, `${DESCRIPTOR_FOLDERS[name]}/${descriptor}`);
    return joinLibrary(getLibraryName(name));
  } catch (cause) {
    const message = `the native addon cannot be loaded: ${messageOf(cause)}`;
    const remedy = "Weir needs Linux with glibc 2.34 or later, and /proc mounted";
    throw new Trouble({ code: "addon-unloadable", message, retryable: false, remedy, cause });
  } finally {
    if (descriptor >= 0) closeSync(descriptor);
  }
}

/** Whether this is the executable of a first `npm start`, and the addon has not been compiled yet. */
export function isLibraryPending(name: keyof typeof DESCRIPTOR_FOLDERS): boolean {
  const path = tryGetExternalPath(name);
  return path !== undefined && !existsSync(path);
}

function tryGetExternalPath(name: string): string | undefined {
  return typeof BUILD_ADDON_FOLDER === "string" ? `${BUILD_ADDON_FOLDER}/${name}` : undefined;
}

/**
 * Returns the path from which this thread has loaded a library. The file is closed by now, but dlopen still finds the library by that path.
 */
export function getLibraryName(name: keyof typeof DESCRIPTOR_FOLDERS): string {
  const loadedName = loadedNames.get(name);
  assert(loadedName !== undefined, "the library is loaded", name);
  return loadedName;
}

/**
 * Opens a native library and returns its exports. `loadedName` is the path under which this process loads the library. Each thread must
 * call this to get its own exports.
 */
export function joinLibrary(loadedName: string): unknown {
  const library: { exports: unknown } = { exports: {} };
  process.dlopen(library, loadedName);
  return library.exports;
}

/** Creates an anonymous file in memory, and returns its descriptor. */
export function createMemoryFile(label: string): number {
  const libc = dlopen("libc.so.6", { memfd_create: { args: [FFIType.cstring, FFIType.u32], returns: FFIType.i32 } });
  const name = Buffer.from(`${label}\0`);
  for (const flags of [MFD_CLOEXEC, MFD_CLOEXEC | MFD_NOEXEC_SEAL]) {
    const descriptor = libc.symbols.memfd_create(name, flags);
    if (descriptor >= 0) return descriptor;
  }
  throw new Error("memfd_create was denied");
}
