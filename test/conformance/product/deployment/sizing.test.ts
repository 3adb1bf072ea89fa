/** The template, the chart's examples and the pages state no `broker.capacity` above what their machines' sustained bandwidth carries. */
import { describe, expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DEFAULT_INPUTS } from "../../../../scripts/lib/monthly-cost.ts";
import { parseProperties } from "../../../../src/config/sources/properties.ts";
import { renderUserData, template } from "../../../chaos/deployment/aws-template.ts";
import { getCarriedWork, getMachine, getSustainedBytesPerSecond } from "../../../chaos/deployment/bandwidth.ts";
import {
  CHART,
  getProperties,
  hasKubernetes,
  type Manifest,
  noKubernetes,
  renderChart,
  type Values,
} from "../../../chaos/deployment/helm.ts";
import { readPage } from "../../../support/manual.ts";
import { runTool, testIf } from "../../../support/tools.ts";

const toWholeMb = (bytes: number): number => Math.floor(bytes / 1e6);

describe("the template", () => {
  const { Parameters, Resources } = template;
  const defaultTypes: string[] = Parameters.InstanceTypes.Default.split(",");
  const userData = renderUserData({
    ...{ "AWS::Region": "us-east-1", "AWS::StackName": "s", Bucket: "data" },
    ...{ PackageBucket: "p", PackageKey: "k", PackageSha256: "0" },
  });

  /** Runs that function of the user data. `answer` is the body of the stand-in for the AWS CLI. */
  async function findCapacity(type: string, answer = `echo ${getMachine(type).mbitsPerSecond / 1000}`) {
    const script = `set -euo pipefail
      cloud-init() { [ "$*" = "query ds.meta_data.instance_type" ] && echo ${type}; }
      aws() { [ "$1 $2 $3 $4" = "ec2 describe-instance-types --instance-types ${type}" ] && ${answer}; }
      ${/^find_capacity\(\) \{$.*?^\}$/ms.exec(userData)?.[0]}
      capacity=$(find_capacity)
      echo "$capacity"`;
    const { exitCode, stdout, stderr } = await runTool(["bash", "--norc", "-c", script]);
    expect(exitCode, stderr).toBe(0);
    return { capacity: Number(stdout), stderr };
  }

  // A stack that is updated keeps the types that it was created with.
  test.each([...defaultTypes, "m6i.large", "c7a.large", "m6i.xlarge", "m6in.xlarge"])("%s gets what its network carries", async (type) => {
    expect(await findCapacity(type)).toEqual({ capacity: toWholeMb(getCarriedWork(type)) * 1e6, stderr: "" });
  });

  test("a faster network does not raise the capacity above the default", async () => {
    expect((await findCapacity("m6in.2xlarge")).capacity).toBe(500e6);
    expect(await findCapacity("m6in.2xlarge", "echo 50")).toEqual({ capacity: 500e6, stderr: "" });
  });

  test.each(["return 254", "echo None", "echo 0.0", "echo"])(
    "if the AWS CLI does `%s`, the broker starts with a warning",
    async (answer) => {
      const { capacity, stderr } = await findCapacity("c6in.large", answer);
      expect(stderr).toContain("bandwidth is unknown");
      expect(capacity).toBe(toWholeMb(Math.min(...defaultTypes.map(getCarriedWork))) * 1e6);
    },
  );

  test("the default types are network-optimized, and the default volume keeps up with them", async () => {
    for (const type of defaultTypes) expect(getCarriedWork(type)).toBe(getCarriedWork("c6in.large"));
    expect((await findCapacity("c6in.large")).capacity).toBeLessThanOrEqual(Parameters.VolumeThroughput.Default * 2 ** 20);
  });

  test("an instance may ask for its bandwidth, and the operator's settings come after the result", () => {
    const { Statement } = Resources.Role.Properties.Policies[0].PolicyDocument;
    expect(Statement).toContainEqual(expect.objectContaining({ Effect: "Allow", Action: "ec2:DescribeInstanceTypes", Resource: "*" }));
    expect(userData).toMatch(/^capacity=\$\(find_capacity\)\ncat > settings .*^broker\.capacity=\$capacity$.* - >> settings/ms);
  });
});

describe("the chart's examples", () => {
  const folder = join(CHART, "..", "examples");
  const files = readdirSync(folder).filter((name) => !name.endsWith("-storage-class.yaml"));
  const examples = [
    ...files.map((name) => [name, readFileSync(join(folder, name), "utf8")] as const),
    ["On AWS", /^## On AWS$.*?^```yaml\n(.*?)^```$/ms.exec(readPage("kubernetes.md"))?.[1] ?? ""] as const,
  ];

  for (const [name, text] of examples) {
    testIf(hasKubernetes, noKubernetes)(`${name} gives each broker a node whose network carries its capacity`, async () => {
      const manifests = await renderChart(Bun.YAML.parse(text) as Values);
      const properties = getProperties(manifests.find(({ apiVersion }) => apiVersion === "apps/v1")!.spec.template);
      const capacity = parseProperties(properties, name).find(({ key }) => key === "broker.capacity")?.value;
      expect(capacity).toMatch(/^\d+$/);
      const workloads: Manifest[] = manifests.filter(({ apiVersion }) => apiVersion === "apps/v1");
      expect(workloads).not.toBeEmpty();
      for (const { spec } of workloads) {
        const { nodeSelector, containers } = spec.template.spec;
        const type = nodeSelector["node.kubernetes.io/instance-type"];
        expect(Number(capacity)).toBeLessThanOrEqual(getCarriedWork(type));
        const milliCores = Number(/^(\d+)m$/.exec(containers[0].resources.requests.cpu)?.[1]);
        expect(2 * milliCores).toBeGreaterThan(1000 * getMachine(type).cores);
      }
    });
  }
});

describe("the pages", () => {
  test("the pool of volumes has a capacity that its type carries", () => {
    const [, capacity, type = ""] =
      /broker\.capacity=(\d+)$.*?"InstanceType": "(.*?)"/ms.exec(readPage("../packaging/aws/README.md")) ?? [];
    expect(Number(capacity)).toBeLessThanOrEqual(getCarriedWork(type));
  });

  test("the table of types follows the rule, and has the machines of the cost model", () => {
    const rows = [...readPage("scaling.md").matchAll(/^\| `(\w+\.x?large)` \| (.*) \|$/gm)];
    const figures = Object.fromEntries(rows.map(([, type = "", cells = ""]) => [type, cells.split(" | ").map(Number)]));
    for (const [type, [cores, sustained, capacity, , brokers]] of Object.entries<number[]>(figures)) {
      const carried = toWholeMb(getCarriedWork(type));
      expect([cores, sustained, capacity]).toEqual([getMachine(type).cores, Math.round(getSustainedBytesPerSecond(type) / 1e6), carried]);
      expect(brokers).toBe(Math.ceil(315 / (0.6 * carried)));
    }
    for (const [type, input] of [
      ["m6i.xlarge", "machine"],
      ["m6in.xlarge", "optimized"],
    ] as const) {
      const [cores, sustained, , price] = figures[type] ?? [];
      expect([cores, sustained]).toEqual([DEFAULT_INPUTS["machine-cores"], DEFAULT_INPUTS[`${input}-network`]]);
      expect(price).toBeCloseTo(DEFAULT_INPUTS[`${input}-price`], 3);
    }
  });
});
