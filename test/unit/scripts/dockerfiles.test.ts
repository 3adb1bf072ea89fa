/** What can be checked of the Dockerfiles and the image's tags without a build. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { BUILT_FROM } from "../../../scripts/lib/commit.ts";
import { RELEASE_RUST } from "../../../scripts/lib/release-rules.ts";
import { mustRunTool, repositoryRoot, runTool } from "../../support/tools.ts";

const read = (path: string): string => readFileSync(join(repositoryRoot, path), "utf8");
const [FROM_SOURCE, FROM_EXECUTABLE] = [read("Dockerfile"), read("packaging/docker/Dockerfile")];

test("the Dockerfiles differ only in where the executable comes from", () => {
  const readLayout = (text: string): string => text.slice(text.search(/^FROM \S+ AS files$/m));
  expect(readLayout(FROM_EXECUTABLE)).toContain("ENTRYPOINT");
  expect(readLayout(FROM_SOURCE).replaceAll("--from=build /source/dist/", "dist/")).toBe(readLayout(FROM_EXECUTABLE));
});

test("the compilers have exact versions and run on the builder's architecture, and Rust is the one of CI", () => {
  const stages = FROM_SOURCE.match(/^FROM .*/gm)!.slice(0, -2);
  expect(stages.filter((line) => !/^FROM --platform=\$\{BUILDPLATFORM:-linux\} \w+:\d+\.\d+\.\d+-\S*bookworm/.test(line))).toEqual([]);
  const workflows = ["gate", "nightly", "pull-request", "release"].map((name) => read(`.github/workflows/${name}.yml`));
  const named = [stages.join(), ...workflows].map((text) => /(?:rust:|RUSTUP_TOOLCHAIN: )([\d.]+)/.exec(text)?.[1]);
  expect(named).toEqual(named.map(() => RELEASE_RUST));
});

test("the workflow runs every job of the release gate", () => {
  const jobs = /^GATE=\((.+)\)$/m.exec(read(".ci/jobs"))![1]!.split(" ");
  expect(read(".github/workflows/gate.yml")).toContain(`name: [${jobs.join(", ")}]`);
});

test.each([
  [".dockerignore", FROM_SOURCE, [...BUILT_FROM, ".git", "LICENSE"]],
  [".dockerignore", FROM_EXECUTABLE, []],
  ["packaging/docker/Dockerfile.dockerignore", FROM_EXECUTABLE, []],
])("%s admits all that the build reads (%#)", (path, dockerfile, more) => {
  const admitted = [...read(path).matchAll(/^!(.+)/gm)].map(([, name]) => name);
  const copied = [...dockerfile.matchAll(/^COPY (?!--from|\. )(.+) \S+$/gm)].flatMap(([, names = ""]) => names.split(" "));
  expect(copied).toContain("packaging/docker/make-tree");
  expect([...copied, ...more].filter((name) => !admitted.some((prefix) => `${name}/`.startsWith(`${prefix}/`)))).toEqual([]);
});

interface Workflow {
  readonly jobs: Readonly<Record<string, { readonly if?: string; readonly steps: readonly { readonly run?: string }[] }>>;
}

const tagging = (Bun.YAML.parse(read(".github/workflows/release.yml")) as Workflow).jobs["image-tags"]!;
const RELEASE = { GITHUB_REPOSITORY: "Some-Owner/Weir", GITHUB_REF_NAME: "v1.2.3", GITHUB_SHA: "0123abcd" };
/** `gh` is the body of its stand-in. */
const tagImage = (gh: string): string[] => ["bash", "-ec", `docker() { echo "$@"; }; gh() { ${gh}; }\n${tagging.steps.at(-1)!.run}`];

test.each([
  ["v1.2.3", ["1.2.3", "latest"]],
  ["v1.3.0", ["1.2.3"]],
  ["", ["1.2.3"]],
])("if the latest release is %j, publishing v1.2.3 gives the image the tags %j", async (latest, tags) => {
  expect(tagging.if).toBe("github.event_name == 'release'");
  const image = "ghcr.io/some-owner/weir";
  expect(await mustRunTool(tagImage(`echo ${latest}`), { environment: RELEASE })).toBe(
    tags.map((tag) => `buildx imagetools create --tag ${image}:${tag} ${image}:sha-0123abcd\n`).join(""),
  );
});

test("the release fails if GitHub does not say which release is the latest", async () => {
  expect((await runTool(tagImage("return 4"), { environment: RELEASE })).exitCode).toBe(4);
});
