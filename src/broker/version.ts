/** The version, commit and platform of this executable. */
import packageJson from "../../package.json" with { type: "json" };

/**
 * The git commit of this build, which `scripts/build.ts` defines at compile time. It is undefined when the program runs from the source
 * files.
 */
declare const BUILD_COMMIT: string | undefined;

export const VERSION: string = packageJson.version;
/**
 * The git commit that this executable was built from, such as "1a2b3c4d" or "1a2b3c4d-dirty". `scripts/lib/commit.ts` lists all formats.
 */
export const COMMIT: string = typeof BUILD_COMMIT === "string" ? BUILD_COMMIT : "unknown";
/** The Apache Kafka release whose protocol, defaults and behaviour this version follows. */
export const KAFKA_VERSION = "4.4.0";

export function describeVersion(): string {
  return `weir ${VERSION} (Kafka ${KAFKA_VERSION} protocol, Bun ${Bun.version}, ${process.platform}-${process.arch}, commit ${COMMIT})`;
}
