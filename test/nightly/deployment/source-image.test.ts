// Watches: Dockerfile .dockerignore packaging/docker/make-tree scripts/bootstrap.mjs scripts/build-addon.ts scripts/build.ts scripts/lib/cargo.mjs scripts/write-licenses.ts test/support/source-image.ts
/** `docker build .` in a fresh clone, with buildah in place of Docker. It builds the last commit, without uncommitted changes. */
import { expect } from "bun:test";
import { createContainer } from "../../chaos/deployment/container.ts";
import { IMAGE_LICENSES, whyNoImage } from "../../chaos/deployment/image.ts";
import { Hosts } from "../../chaos/hosts/hosts.ts";
import { buildImageFromSource } from "../../support/source-image.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, mustRunTool, testIf } from "../../support/tools.ts";

const BUILD_TIMEOUT_MS = 40 * 60_000;
const whyNot = whyNoImage() ?? (["mmdebstrap", "kcat", "curl"].every(hasTool) ? undefined : "needs mmdebstrap, kcat and curl");

testIf(whyNot === undefined, whyNot ?? "")(
  "a fresh clone builds an image that names its commit, and serves a client and the console",
  async () => {
    using folder = new TemporaryFolder("source-image");
    const commit = (await mustRunTool(["git", "rev-parse", "HEAD"])).slice(0, 8);
    const image = await buildImageFromSource(folder.path, BUILD_TIMEOUT_MS);
    expect(await Bun.file(`${image.root}/${IMAGE_LICENSES}`).text()).toContain("(crates.io): ");

    await using hosts = await Hosts.create({ wal: "s3", bucketLatencyMs: 0 });
    const host = await hosts.add();
    const { stdout: version } = await host.run([createContainer(host, image, { args: ["version"] })]);
    expect(version).toContain(commit);
    expect(version).not.toContain("dirty");

    await host.start({ executable: createContainer(host, image, { args: ["local", "--override", "wal=file:wal?size=64MiB"] }) });
    const kcat = ["kcat", "-b", "127.0.0.1:9092", "-t", "greetings"];
    expect(await host.run([...kcat, "-P", "-z", "zstd"], { stdin: "one\n" })).toMatchObject({ exitCode: 0 });
    expect(await host.run([...kcat, "-C", "-e", "-q"])).toMatchObject({ exitCode: 0, stdout: "one\n" });
    expect((await host.run(["curl", "-fsS", "--compressed", "127.0.0.1:8080/"])).stdout).toContain("/assets/main-");
    expect(await host.stop()).toBe(0);
  },
  BUILD_TIMEOUT_MS + 300_000,
);
