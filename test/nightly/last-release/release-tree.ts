/** A release's source and tests in a temporary folder, with another executable as its dist/weir. Nothing of the release is built. */
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Release } from "../../../src/cluster/releases.ts";
import type { AllowedSkip } from "../../allowed-skips.ts";
import { extractRelease } from "../../support/release-source.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { addNewRows, REFERENCE_PAGES } from "./reference-pages.ts";

const INSTALL = ".ci/install";

export class ReleaseTree implements Disposable {
  /** It lies below build/, because some tests mount another file system over the temporary folder. */
  readonly path = mkdtempSync(join(repositoryRoot, "build", "release-tree-"));
  readonly executable: string;

  private constructor(executable: string) {
    this.executable = executable;
  }

  static async make(release: Release, executable: string): Promise<ReleaseTree> {
    const version = /^weir (\S+)/.exec(await mustRunTool([executable, "version"]))?.[1];
    if (version === undefined) throw new Error(`${executable} does not print a version of Weir`);
    const tree = new ReleaseTree(executable);
    try {
      await extractRelease(release, tree.path);
      tree.#linkPrograms();
      tree.#describeExecutable(version);
      if (Bun.semver.satisfies(release.version, "<=0.4.0")) {
        tree.#awaitAssertion();
        tree.#separateBackup();
      }
      if (Bun.semver.satisfies(release.version, "<=0.6.0")) tree.#askForRelaysByZone();
      return tree;
    } catch (error) {
      tree[Symbol.dispose]();
      throw error;
    }
  }

  /** The tests that the release's own CI did not run. */
  async readAllowedSkips(): Promise<readonly AllowedSkip[]> {
    return (await import(join(this.path, "test", "allowed-skips.ts"))).ALLOWED_SKIPS;
  }

  /** The tree shares the checkout's addon and installed programs. What its tests compile for themselves stays apart. */
  #linkPrograms(): void {
    const installed = /^keep_in_cache (.+)$/m.exec(readFileSync(join(repositoryRoot, INSTALL), "utf8"))?.[1]?.split(" ");
    if (installed === undefined) throw new Error(`${INSTALL} has no line that begins with keep_in_cache`);
    const shared = readdirSync(join(repositoryRoot, "build")).filter((name) => name === "native" || installed.includes(name));
    for (const folder of ["build", "dist"]) mkdirSync(join(this.path, folder));
    for (const path of ["node_modules", ...shared.map((name) => `build/${name}`)])
      symlinkSync(join(repositoryRoot, path), join(this.path, path));
    symlinkSync(this.executable, join(this.path, "dist", "weir"));
    // Tests skip a program whose version is not the one that this file pins.
    copyFileSync(join(repositoryRoot, INSTALL), join(this.path, INSTALL));
  }

  /** Some tests compare the executable with the tree's version or with its generated pages. */
  #describeExecutable(version: string): void {
    this.#edit("package.json", (text) => JSON.stringify({ ...JSON.parse(text), version }, undefined, 2));
    for (const page of REFERENCE_PAGES) this.#edit(page, (text) => addNewRows(text, readFileSync(join(repositoryRoot, page), "utf8")));
  }

  /** Up to release 0.4.0, one test relies on a runtime in which `resolves` blocks. Without `await`, it kills its broker too early. */
  #awaitAssertion(): void {
    this.#edit("test/conformance/product/executable.test.ts", (text) => text.replace(/^ +(?=expect\(.*\)\.resolves)/m, "$&await "));
  }

  /**
   * The stand-in for S3 has one bucket under all names. So release 0.4.0's test of production.md keeps its backup in the cluster's bucket,
   * which the checklist rightly reports. The backup gets a server of its own.
   */
  #separateBackup(): void {
    const server = '(name === "BACKUP-BUCKET" ? [...this.#hosts.fastBuckets.values()][0] : bucket)';
    this.#edit("test/long/cluster/production-page.test.ts", (text) =>
      text.replace("fastBuckets: false", "fastBuckets: true").replace(/(?<=&endpoint=\$\{)bucket(?=\.endpoint)/, server),
    );
  }

  /**
   * Up to release 0.6.0, a helper waits until a new relayed topic lists a replica in every zone. That list was a wrong result, and no test
   * is about it. The helper now asks as Java's consumer of each zone, and waits until a leader or a replica is in that zone.
   */
  #askForRelaysByZone(): void {
    const imports = 'import { apiVersionsApi, newApiVersionsRequest } from "../../../src/protocol/messages/api-versions.ts";';
    const condition = `
        await asked.request(apiVersionsApi, 3, newApiVersionsRequest({ clientSoftwareName: "apache-kafka-java", clientSoftwareVersion: "4" }));
        for (const { rack } of brokers) {
          asked.clientId = "consumer,zone=" + rack;
          const partitions = (await readMetadata(asked, [name])).topics[0]?.partitions ?? [];
          const isInZone = (id) => brokers.some((broker) => broker.nodeId === id && broker.rack === rack);
          const served = partitions.filter(({ leaderId, replicaNodes }) => (relay === "all" ? [leaderId] : replicaNodes).some(isInZone));
          if (served.length < owners.length) return false;
        }
        return true;`;
    this.#edit(
      "test/conformance/support/zoned-brokers.ts",
      (text) => `${imports}\n${text.replace(/return known\?\.partitions\.filter\(.*replicaNodes\.length === zones.*;/, condition)}`,
    );
  }

  #edit(path: string, change: (text: string) => string): void {
    const file = join(this.path, path);
    if (existsSync(file)) writeFileSync(file, change(readFileSync(file, "utf8")));
  }

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}
