/** Kubernetes' programs, which .ci/install installs, and the chart as `helm template` renders it. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { RELEASES } from "../../support/releases.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";

export const CHART = join(repositoryRoot, "packaging", "helm", "weir");
export const LAST_VERSION = RELEASES.at(-1)!.version;
/** The file comes from `git archive --format=tar.gz --prefix=weir/ COMMIT:packaging/helm/weir`. */
export const getReleasedChart = (version: string): string => join(repositoryRoot, "test", "fixtures", `chart-${version}.tgz`);
export const KUBERNETES_BIN = join(repositoryRoot, "build", "kubernetes", "bin");
export const hasKubernetes = existsSync(join(KUBERNETES_BIN, "helm"));
export const noKubernetes = "needs build/kubernetes (see .ci/install)";

// biome-ignore lint/suspicious/noExplicitAny: objects of Kubernetes are checked by its API server, not by types.
export type Manifest = Readonly<Record<string, any>>;
export type Values = Readonly<Record<string, unknown>>;

export const REQUIRED_VALUES = { image: { repository: "localhost/weir" }, objectStore: { url: "s3://bucket/weir?region=eu-central-1" } };

/** Of the release `weir` in the namespace `streams`. Rejects with Helm's error. */
export async function renderChart(values: Values, release = "weir", chart = CHART): Promise<Manifest[]> {
  const command = [join(KUBERNETES_BIN, "helm"), "template", release, chart, "--namespace=streams", "--values=-"];
  const text = await mustRunTool(command, { stdin: JSON.stringify({ ...REQUIRED_VALUES, ...values }) });
  return (Bun.YAML.parse(text) as (Manifest | null)[]).filter((manifest) => manifest !== null);
}

/** The properties file of a pod. */
export const getProperties = (pod: Manifest): string => pod.metadata.annotations["weir/settings"];
