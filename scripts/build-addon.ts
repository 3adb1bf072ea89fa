/**
 * Builds the Rust addons with one run of cargo, into build/native/weir.bin and parquet.bin.
 *
 *   bun scripts/build-addon.ts [--target linux-x64|linux-arm64]   portable addons, as in a release
 *   bun scripts/build-addon.ts --local broker|both                local addons, which compile faster and are for this machine alone
 *
 * The linker of portable addons is zig's, through cargo-zigbuild, both from PyPI and kept in build/toolchain: it links against an old glibc, whatever this
 * machine has, and for either architecture. Where Python or PyPI cannot be had, plain cargo builds for this machine alone, with a notice.
 *
 * Rust's standard library for another architecture fits only the compiler that built it. If the installed Rust lacks it, micromamba gets both
 * from conda-forge, also into build/toolchain. Without micromamba, rustup adds the library to the installed Rust.
 */
import { copyFileSync, existsSync, mkdirSync, readFileSync, realpathSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { compareVersions, glibcLimit, readGlibcFloor } from "./check-glibc.ts";
import { architectures, hasRustLibrary, host } from "./lib/architectures.ts";
import { describeLocalBuild, listCargoOptions } from "./lib/cargo.mjs";
import { mustRun, runMain, ScriptFailure, tryCapture } from "./lib/process.ts";

/** Older than the promise (check-glibc.ts), and new enough for every call the addon makes (statx, pwritev2). */
const linkedGlibc = "2.28";
const zigPackages = ["ziglang==0.17.1", "cargo-zigbuild==0.24.0"];
/**
 * At its first link, zig would compile two runtime libraries. `-O2` omits that of the sanitizer, and `-rtlib=none` the arithmetic helpers,
 * which Rust brings itself. With `-z defs`, a symbol that is missing fails the link, and not the start of a broker.
 */
const zigLinkFlags = ["-O2", "-rtlib=none", "-Wl,-z,defs"];
/** The newest that conda-forge has. It is older than the crates' `rust-version`, so they must not use newer features yet. */
const condaRustVersion = "1.94.0";
/** Without links, because cargo compiles everything again when the linker's path changes. */
const toolchainHome = existsSync("build/toolchain") ? realpathSync("build/toolchain") : resolve("build/toolchain");
const zigHome = join(toolchainHome, "zig");
const zigBinary = join(zigHome, "ziglang", "zig");
const zigbuildBinary = join(zigHome, "bin", "cargo-zigbuild");
/** Written after zig's packages are in place; names their versions. */
const zigStamp = join(zigHome, "complete");
const outputFolder = "build/native";
/** By the name of the output: the library as cargo names it. */
const libraries = { "weir.bin": "libweir_native.so", "parquet.bin": "libweir_parquet.so" };

const usage = `usage: bun scripts/build-addon.ts [--target ${Object.keys(architectures).join("|")} | --local broker|both]`;

/** True when zig and cargo-zigbuild are in build/toolchain, fetched now if need be. */
function ensureZig(): boolean {
  const wanted = zigPackages.join(" ");
  if (existsSync(zigStamp) && readFileSync(zigStamp, "utf8") === wanted) return true;
  console.error("weir: getting zig and cargo-zigbuild from PyPI (once)");
  if (!installZig()) return false;
  writeFileSync(zigStamp, wanted);
  return true;
}

/** With the machine's own pip, else with one in a virtual environment. */
function installZig(): boolean {
  rmSync(zigHome, { recursive: true, force: true });
  const pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps", "--target", zigHome, ...zigPackages];
  const present = (): boolean => existsSync(zigBinary) && existsSync(zigbuildBinary);
  if (tryCapture("python3", pip) !== undefined && present()) return true;
  const environment = resolve("build/toolchain/venv");
  if (tryCapture("python3", ["-m", "venv", environment]) === undefined) return false;
  return tryCapture(join(environment, "bin", "python"), pip) !== undefined && present();
}

/** Answers the folder of a Rust that can build for `triple`, or undefined if the installed one can. */
function ensureRust(triple: string): string | undefined {
  if (hasRustLibrary(triple)) return undefined;
  const home = join(toolchainHome, `rust-${condaRustVersion}`);
  if (existsSync(join(home, "complete"))) return home;
  if (tryCapture("micromamba", ["--version"]) !== undefined) return installCondaRust(home);
  if (tryCapture("rustup", ["target", "add", triple]) !== undefined) return undefined;
  throw new ScriptFailure(`Rust has no standard library for ${triple}; run "rustup target add ${triple}", or install micromamba`);
}

/** The packages' dependencies are left out. They are a C compiler and its libraries, which this machine has. */
function installCondaRust(home: string): string {
  console.error(`weir: getting Rust ${condaRustVersion} from conda-forge (once)`);
  rmSync(home, { recursive: true, force: true });
  const packages = ["rust", ...Object.values(architectures).map(({ triple }) => `rust-std-${triple}`)].map(
    (name) => `${name}=${condaRustVersion}`,
  );
  const options = ["--yes", "--quiet", "--no-deps", "--prefix", home, "--override-channels", "--channel", "conda-forge"];
  mustRun("micromamba", ["create", ...options, ...packages], { purpose: "getting Rust for another architecture" });
  writeFileSync(join(home, "complete"), "");
  return home;
}

function describeZig(triple: string): Record<string, string> {
  const rustFlags = `CARGO_TARGET_${triple.toUpperCase().replaceAll("-", "_")}_RUSTFLAGS`;
  return {
    CARGO_ZIGBUILD_ZIG_PATH: zigBinary,
    // cargo-zigbuild asks for debug information, which takes a quarter of the C compiler's time and is stripped afterwards.
    CFLAGS: `-g0 ${process.env.CFLAGS ?? ""}`,
    [rustFlags]: [...zigLinkFlags.map((flag) => `-Clink-arg=${flag}`), process.env[rustFlags] ?? ""].join(" "),
  };
}

function build(triple: string, withZig: boolean, rustHome: string | undefined): void {
  const homes = [...(withZig ? [zigHome] : []), ...(rustHome === undefined ? [] : [rustHome])];
  const command = withZig ? ["zigbuild", "--target", `${triple}.${linkedGlibc}`] : ["build", "--target", triple];
  const ofCondaRust = rustHome === undefined ? [] : ["--ignore-rust-version"];
  mustRun("cargo", [...command, "--release", "--workspace", ...ofCondaRust, ...listCargoOptions()], {
    purpose: "building the native addons",
    environment: {
      PATH: [...homes.map((home) => join(home, "bin")), process.env.PATH].join(delimiter),
      ...(withZig ? describeZig(triple) : {}),
    },
  });
}

/** Where zig linked, the floor is a promise; elsewhere it is this machine's, and only said. */
function checkFloor(file: string, withZig: boolean): string {
  const floor = readGlibcFloor(readFileSync(file)) ?? "0";
  if (compareVersions(floor, glibcLimit) <= 0) return floor;
  const message = `${file} needs GLIBC_${floor}, above the promised ${glibcLimit}`;
  if (withZig) throw new ScriptFailure(message);
  console.error(`weir: ${message}: it runs here, but do not give it to others`);
  return floor;
}

function install(built: string, name: string): void {
  const output = `${outputFolder}/${name}`;
  mkdirSync(outputFolder, { recursive: true });
  copyFileSync(built, `${output}.new`);
  renameSync(`${output}.new`, output);
}

function buildPortable(triple: string): void {
  const withZig = ensureZig();
  if (!withZig) {
    const why = "zig cannot be had from PyPI (python3 with pip or venv, and a network, are needed)";
    if (triple !== architectures[host]?.triple) throw new ScriptFailure(`${why}; without it the addon is built for ${host} alone`);
    console.error(`weir: ${why}; building with plain cargo for this machine's glibc`);
  }
  build(triple, withZig, ensureRust(triple));
  for (const [name, library] of Object.entries(libraries)) {
    const built = `native/target/${triple}/release/${library}`;
    const floor = checkFloor(built, withZig);
    install(built, name);
    console.error(`weir: ${outputFolder}/${name} needs GLIBC_${floor} (${triple}${withZig ? ", linked by zig" : ""})`);
  }
}

function buildLocal(scope: "broker" | "both"): void {
  const { args, environment } = describeLocalBuild(scope);
  mustRun("cargo", args, { purpose: "building the native addons", environment });
  for (const [name, library] of Object.entries(libraries)) {
    if (scope === "both" || name === "weir.bin") install(`native/target/local/${library}`, name);
  }
}

await runMain(() => {
  const args = process.argv.slice(2);
  const [flag, value = ""] = args.length === 0 ? ["--target", host] : args;
  const triple = architectures[value]?.triple;
  if (args.length > 2) throw new ScriptFailure(usage);
  if (flag === "--target" && triple !== undefined) buildPortable(triple);
  else if (flag === "--local" && (value === "broker" || value === "both")) buildLocal(value);
  else throw new ScriptFailure(usage);
  return 0;
});
