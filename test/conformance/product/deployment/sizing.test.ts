/** The template, the chart's examples and the pages state no capacity above what their machines' sustained bandwidth carries. */
import { describe, expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DEFAULT_INPUTS } from "../../../../scripts/lib/monthly-cost.ts";
import { readCapacity } from "../../../../src/config/machine-share.ts";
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
    ...{ PackageBucket: "p", PackageKey: "k", PackageSha256: "0", SubnetA: "a", SubnetB: "b", SubnetC: "c" },
  });

  /** Runs a function of the user data. `answer` is the body of the stand-in for the AWS CLI. */
  async function call(name: string, type: string, brokers: number, answer: string) {
    const script = `set -euo pipefail
      brokers=${brokers}
      cloud-init() { [ "$*" = "query ds.meta_data.instance_type" ] && echo ${type}; }
      aws() { [ "$1 $2 $3 $4" = "ec2 describe-instance-types --instance-types ${type}" ] && ${answer}; }
      ${userData.match(/^\w+\(\) \{$.*?^\}$/gms)?.join("\n")}
      ${name}`;
    const { exitCode, stdout, stderr } = await runTool(["bash", "--norc", "-c", script]);
    expect(exitCode, stderr).toBe(0);
    return { stdout, stderr };
  }

  async function findCapacity(type: string, answer = `echo ${getMachine(type).mbitsPerSecond / 1000}`, brokers = 1) {
    const { stdout, stderr } = await call("print_capacity", type, brokers, answer);
    const [key, value] = stdout.split("=");
    expect(key).toBe("machine.capacity");
    return { capacity: Number(value), stderr };
  }

  // A stack that is updated keeps the types that it was created with.
  test.each([...defaultTypes, "m6i.large", "c7a.large", "m6i.xlarge", "m6in.xlarge"])("%s gets what its network carries", async (type) => {
    expect(await findCapacity(type)).toEqual({ capacity: toWholeMb(getCarriedWork(type)) * 1e6, stderr: "" });
  });

  test("several brokers divide all that the network carries", async () => {
    expect((await findCapacity("m6in.2xlarge", undefined, 4)).capacity).toBe(toWholeMb(getCarriedWork("m6in.2xlarge")) * 1e6);
    expect((await findCapacity("m6in.2xlarge", "return 254", 4)).capacity).toBe(4 * 130e6);
  });

  test("several volumes get the instance's bandwidth to EBS as their limit, only if it is less than theirs", async () => {
    const findLimit = (answer: string) => call("print_volume_limit", "any", 2, answer);
    expect(await findLimit("echo 156.25")).toEqual({ stdout: "machine.volume.bytes.per.second=156000000\n", stderr: "" });
    expect(await findLimit("echo 390.625")).toEqual({ stdout: "", stderr: "" });
    for (const answer of ["return 254", "echo None"]) {
      expect(await findLimit(answer)).toEqual({ stdout: "", stderr: expect.stringContaining("EBS is unknown") });
    }
  });

  test("the command of the page runs a broker for every two vCPUs", () => {
    const [, brokers, types = ""] = /BrokersPerInstance=(\d+) InstanceTypes=(\S+)/.exec(readPage("clouds.md")) ?? [];
    expect(Number(brokers)).toBeGreaterThan(1);
    for (const type of types.split(",")) expect(getMachine(type).cores).toBe(2 * Number(brokers));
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
    expect(userData).toMatch(/ print_capacity >> settings$.* print_volume_limit >> settings.*^cat own-settings >> settings$/ms);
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

testIf(hasKubernetes, noKubernetes)(
  "the chart lets a large node have one pod for every two vCPUs, and its network carries them",
  async () => {
    const text = /^## Large nodes$.*?^```yaml\n(.*?)^```$/ms.exec(readPage("kubernetes.md"))?.[1] ?? "";
    const manifests = await renderChart(Bun.YAML.parse(text) as Values);
    const { replicas, template: pod } = manifests.find(({ apiVersion }) => apiVersion === "apps/v1")!.spec;
    const { nodeSelector, containers, affinity, topologySpreadConstraints } = pod.spec;
    const type = nodeSelector["node.kubernetes.io/instance-type"];
    const { cores } = getMachine(type);
    const fitting = Math.floor((1000 * cores) / Number.parseInt(containers[0].resources.requests.cpu, 10));
    expect([replicas, fitting]).toEqual([cores / 2, cores / 2]);
    const capacity = parseProperties(getProperties(pod), "the pod").find(({ key }) => key === "broker.capacity")?.value;
    expect(fitting * Number(capacity)).toBeLessThanOrEqual(getCarriedWork(type));
    expect(affinity).toBeUndefined();
    for (const { whenUnsatisfiable } of topologySpreadConstraints) expect(whenUnsatisfiable).toBe("ScheduleAnyway");
  },
);

describe("the pages", () => {
  test.each(["c6in.large", "c6in.xlarge", "c6in.4xlarge"])("the default capacity suits %s", (type) => {
    const ofBroker = readCapacity({ isSet: () => false, getNumber: () => Number.NaN }, 2);
    expect((ofBroker * getMachine(type).cores) / 2 / getCarriedWork(type)).toBeWithin(0.99, 1);
  });

  test("the table of types follows the rule, and has the machines of the cost model", () => {
    const rows = [...readPage("scaling.md").matchAll(/^\| `(\w+\.\d*x?large)` \| (.*) \|$/gm)];
    const figures = Object.fromEntries(rows.map(([, type = "", cells = ""]) => [type, cells.split(" | ").map(Number)]));
    for (const [type, [cores, sustained, capacity, , machines]] of Object.entries<number[]>(figures)) {
      const carried = toWholeMb(getCarriedWork(type));
      expect([cores, sustained, capacity]).toEqual([getMachine(type).cores, Math.round(getSustainedBytesPerSecond(type) / 1e6), carried]);
      expect(machines).toBe(Math.ceil(315 / (0.6 * carried)));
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
