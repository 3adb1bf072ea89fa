/** Rules of the CloudFormation template that cfn-lint does not know. `test/long/deployment/aws-user-data.test.ts` runs its user data. */
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseZoneBuckets } from "../../../../src/config/zones/zone-buckets.ts";
import { parseZoneSubnets } from "../../../../src/config/zones/zone-settings.ts";
import { evaluate, renderUserData, template } from "../../../chaos/deployment/aws-template.ts";
import type { Manifest } from "../../../chaos/deployment/helm.ts";
import { readPage, readRecommendedRelays } from "../../../support/manual.ts";
import { mustRunTool, repositoryRoot, runTool } from "../../../support/tools.ts";

const { Resources, Parameters } = template;
const SUBNETS = { SubnetA: "subnet-a", SubnetB: "subnet-b", SubnetC: "subnet-c" };

test("the groups differ only in their subnet, and an update takes them one after the other", () => {
  const describeZone = (zone: string): string =>
    JSON.stringify([{ ...Resources[`Group${zone}`], DependsOn: undefined }, Resources[`Scaling${zone}`]])
      .replace(`"Subnet${zone}"`, "subnet")
      .replace(`"Group${zone}"`, "group");
  for (const zone of ["B", "C"]) expect(describeZone(zone)).toBe(describeZone("A"));
  expect([Resources.GroupB.DependsOn, Resources.GroupC.DependsOn]).toEqual(["GroupA", "GroupB"]);
  expect(Resources.GroupA.UpdatePolicy.AutoScalingRollingUpdate).toMatchObject({ MaxBatchSize: 1, WaitOnResourceSignals: true });
});

test("the bucket is never deleted, because a rollback would fail on its objects", () => {
  expect(Resources.Bucket).toMatchObject({ DeletionPolicy: "Retain", UpdateReplacePolicy: "Retain" });
});

test("the role may read the bucket's rules, as `weir doctor` does", () => {
  expect(Resources.Role.Properties.Policies[0].PolicyDocument.Statement).toContainEqual({
    Sid: "WeirDoctor",
    Effect: "Allow",
    Action: ["s3:GetLifecycleConfiguration", "s3:GetBucketVersioning"],
    Resource: { "Fn::GetAtt": ["Bucket", "Arn"] },
  });
});

test("a broker gets 60 s before its instance ends, and an outage of S3 replaces no instance", () => {
  const hook = { LifecycleTransition: "autoscaling:EC2_INSTANCE_TERMINATING", HeartbeatTimeout: 60, DefaultResult: "CONTINUE" };
  expect(Resources.GroupA.Properties).toMatchObject({
    LifecycleHookSpecificationList: [hook],
    HealthCheckType: "EC2",
    CapacityRebalance: true,
  });
  expect(Resources.LaunchTemplate.Properties.LaunchTemplateData.MetadataOptions.HttpTokens).toBe("required");
});

test("S3 is reached through a gateway endpoint, unless the operator states that the subnets have one", () => {
  expect(Resources.GatewayEndpoint).toMatchObject({
    Type: "AWS::EC2::VPCEndpoint",
    Properties: {
      VpcEndpointType: "Gateway",
      ServiceName: { "Fn::Sub": expect.stringMatching(/^com\.amazonaws\..*\.s3$/) },
      RouteTableIds: { "Fn::Split": [",", { Ref: "RouteTableIds" }] },
    },
  });
  expect(template.Conditions[Resources.GatewayEndpoint.Condition]).toEqual({
    "Fn::Not": [{ "Fn::Equals": [{ Ref: "RouteTableIds" }, ""] }],
  });
  expect(Parameters.RouteTableIds).not.toHaveProperty("Default");
  // No broker starts before the endpoint exists.
  expect(Resources.LaunchTemplate.Metadata.WaitsFor["Fn::If"][1]).toEqual({ Ref: "GatewayEndpoint" });
});

test("brokers reach each other on the ports of Kafka and of peers, in the template and on the page", () => {
  const { GroupId, SourceSecurityGroupId, FromPort, ToPort } = Resources.BetweenBrokers.Properties;
  expect([GroupId, SourceSecurityGroupId]).toEqual([{ Ref: "BrokerSecurityGroup" }, { Ref: "BrokerSecurityGroup" }]);
  const read = (path: string): string => readFileSync(join(repositoryRoot, path), "utf8");
  for (const port of [9092, 9192]) {
    expect(port).toBeWithin(FromPort, ToPort + 1);
    expect(read("docs/production.md")).toMatch(new RegExp(`^\\| ${port} \\|[^|]*all other brokers`, "m"));
  }
});

test("the role has the policy that the manual gives a broker", () => {
  const page = readFileSync(join(repositoryRoot, "docs", "production.md"), "utf8");
  const documented: Manifest[] = JSON.parse(/^```json\n(.*?)^```$/ms.exec(page)?.[1] ?? "").Statement;
  const granted: Manifest[] = Resources.Role.Properties.Policies[0].PolicyDocument.Statement;
  for (const { Sid, Action } of documented.filter(({ Sid }) => Sid !== "WeirDoctor"))
    expect(granted.find((statement) => statement.Sid === Sid)?.Action).toEqual(Action);
});

test("no parameter can put shell syntax into the user data, or open the cluster to every address", () => {
  const accepts = (name: string, value: string): boolean => new RegExp(`^(?:${Parameters[name].AllowedPattern})$`).test(value);
  const valid = {
    PackageBucket: "packages",
    PackageKey: "a/weir-0.1.0.tar.gz",
    PackageSha256: "0".repeat(64),
    ZoneIdA: "use1-az4",
    ZoneIdB: "apne1-az1",
    ZoneIdC: "use1-az6",
    SettingsKey: "a/b.properties",
    ZoneSubnets: "eu-central-1a=10.0.1.0/24,eu-central-1b=fd00:2::/64",
  };
  for (const [name, value] of Object.entries(valid)) {
    expect(accepts(name, value)).toBe(true);
    for (const character of " '\"$`;\n") expect(accepts(name, value[0] + character + value.slice(2))).toBe(false);
  }
  expect([accepts("ClientCidr", "10.0.0.0/16"), accepts("ClientCidr", "0.0.0.0/0")]).toEqual([true, false]);
});

describe("BrokersPerInstance", () => {
  const { LaunchTemplate, GroupA } = Resources;
  const FURTHER = ["FurtherKafkaPorts", "FurtherHttpPorts", "FurtherPeerPorts"];

  async function deploy(parameters: Record<string, string>) {
    const references = {
      ...{ "AWS::Region": "us-east-1", "AWS::StackName": "s", Bucket: "data", PackageBucket: "p", PackageKey: "k", PackageSha256: "0" },
      ...{ Wal: "auto", ClientCidr: "clients", BrokerSecurityGroup: "brokers", ...SUBNETS, ...parameters },
    };
    const of = (expression: Manifest) => evaluate(expression, references) as Manifest;
    const rules = FURTHER.filter((name) => of({ Condition: Resources[name].Condition })).map((name) => of(Resources[name].Properties));
    const [, ...volumes] = of(LaunchTemplate.Properties.LaunchTemplateData.BlockDeviceMappings) as Manifest[];
    const { VCpuCount, MemoryMiB } = of(GroupA.Properties.MixedInstancesPolicy.LaunchTemplate.Overrides[0].InstanceRequirements);
    const userData = renderUserData(references);
    const devices = await mustRunTool(["bash", "--norc", "-c", `echo ${/^for device in (.*); do$/m.exec(userData)?.[1]}`]);
    expect(devices.trim()).toBe(volumes.map(({ DeviceName }) => DeviceName).join(" "));
    for (const { Ebs } of volumes) expect(Ebs).toEqual(volumes[0]!.Ebs);
    // EC2 rejects larger user data.
    expect(userData.length).toBeLessThan(16_384);
    return {
      brokers: Number(/^brokers=(\d+)$/m.exec(userData)?.[1]),
      volumes: volumes.length,
      ports: rules.map((rule) => `${rule.FromPort}-${rule.ToPort} from ${rule.CidrIp ?? rule.SourceSecurityGroupId}`),
      needs: [VCpuCount.Min, MemoryMiB.Min],
    };
  }

  test("a stack that does not name it keeps one broker, one volume and its ports", async () => {
    expect(await deploy({})).toEqual({ brokers: 1, volumes: 1, ports: [], needs: [2, 4096] });
  });

  test.each<string>(Parameters.BrokersPerInstance.AllowedValues.slice(1))(
    "%s gives each broker a volume, ports and 2 vCPUs",
    async (value) => {
      const count = Number(value);
      const ports = [`9093-${9091 + count} from clients`, `8081-${8079 + count} from clients`, `9193-${9191 + count} from brokers`];
      const stack = { brokers: count, volumes: count, ports, needs: [2 * count, 4096 * count] };
      expect(await deploy({ BrokersPerInstance: value })).toEqual(stack);
      expect(await deploy({ BrokersPerInstance: value, Wal: "by-zone-ids" })).toEqual({ ...stack, volumes: 0 });
    },
  );

  test("no instance starts before its ports are open", () => {
    expect(LaunchTemplate.Metadata.WaitsForPorts["Fn::If"][1]).toEqual(FURTHER.map((name) => ({ Ref: name })));
  });

  test("several brokers on the default types are refused", () => {
    const { RuleCondition, Assertions } = template.Rules.LargerTypes;
    const isRefused = (parameters: Record<string, string>) =>
      evaluate(RuleCondition, parameters) && !evaluate(Assertions[0].Assert, parameters);
    const stacks = [{}, { BrokersPerInstance: "2" }, { BrokersPerInstance: "2", InstanceTypes: "c6in.xlarge,m6in.xlarge" }];
    expect(stacks.map((parameters) => isRefused(parameters as Record<string, string>))).toEqual([false, true, false]);
  });
});

describe("the zones of clients", () => {
  const STACK = {
    ...{ "AWS::Region": "us-east-1", "AWS::StackName": "s", Bucket: "data", PackageBucket: "p", PackageKey: "k", PackageSha256: "0" },
    ...SUBNETS,
  };
  const PORTS = readRecommendedRelays()["zone.relay.ports"];
  const OF_BROKERS = "us-east-1a=10.0.1.0/24,us-east-1b=10.0.2.0/24,us-east-1c=10.0.3.0/24";
  /** The stand-in for the AWS CLI. It prints nothing for a subnet that does not exist. */
  const EC2 = `[ "$1 $2 $3" = "ec2 describe-subnets --filters" ] && case \${4#Name=subnet-id,Values=} in
    subnet-a) printf 'us-east-1a\\t10.0.1.0/24\\n' ;; subnet-b) printf 'us-east-1b\\t10.0.2.0/24\\n' ;;
    subnet-c) printf 'us-east-1c\\t10.0.3.0/24\\n' ;; subnet-d) printf 'us-east-1a\\t10.0.64.0/20\\n' ;; esac`;

  /** Runs the lines of the user data that write the two settings. Each pause counts as 200 s. */
  async function start(parameters: Record<string, string>, answer = EC2) {
    for (const [name, value] of Object.entries(parameters)) {
      const { AllowedPattern, AllowedValues } = Parameters[name];
      expect(value).toMatch(new RegExp(`^(?:${AllowedPattern ?? AllowedValues.join("|")})$`));
    }
    const userData = renderUserData({ ...STACK, ...parameters });
    const script = [
      "set -euo pipefail",
      `aws() { ${answer}; }`,
      "sleep() { SECONDS=$((SECONDS + 200)); }",
      ...(userData.match(/^\w+\(\) \{$.*?^\}$/gms) ?? []),
      ...(userData.match(/^subnets=.*/m) ?? []),
      ...["cat <<END", ...(userData.match(/^zone\.subnets=.*/m) ?? []), "END"],
      /^if .*zone\.relay\.ports=.*/m.exec(userData)![0].replace(" >> settings", ""),
    ];
    const { exitCode, stdout, stderr } = await runTool(["bash", "--norc", "-c", script.join("\n")]);
    const [, subnets, ports] = /^zone\.subnets=(.*)\n(?:zone\.relay\.ports=(.*)\n)?$/.exec(stdout) ?? [];
    expect(parseZoneSubnets(subnets ?? "")).toHaveProperty("subnets");
    return { exitCode, ports, subnets, stderr };
  }

  test.each<Record<string, string>>([
    {},
    { ZoneRelay: "reads" },
    { ZoneRelay: "all", ZoneSubnets: "us-east-1a=10.9.0.0/16,subnet-a=fd00:2::/64" },
  ])("an update of a stack with %j keeps its relays and subnets, and does not need EC2 for them", async (previous) => {
    const kept = { ports: previous.ZoneRelay && PORTS, subnets: previous.ZoneSubnets ?? "" };
    expect(await start(previous, "false")).toEqual({ exitCode: 0, ...kept, stderr: "" });
  });

  test("a stack that is created as the README says relays the clients in the brokers' subnets", async () => {
    const readme = readFileSync(join(repositoryRoot, "packaging", "aws", "README.md"), "utf8");
    const words = /Create a stack with `(.*?)`/.exec(readme)?.[1]?.split(" ") ?? [];
    const parameters = Object.fromEntries(words.map((word) => word.split("=")));
    expect(await start(parameters)).toEqual({ exitCode: 0, ports: PORTS, subnets: OF_BROKERS, stderr: "" });
    expect(Resources.Role.Properties.Policies[0].PolicyDocument.Statement).toContainEqual(
      expect.objectContaining({ Effect: "Allow", Action: "ec2:DescribeSubnets" }),
    );
  });

  test.each(["clouds.md", "../packaging/aws/README.md"])("the stack of %s has the recommended set-up", async (page) => {
    const parameters = Object.fromEntries(Array.from(readPage(page).matchAll(/\b(Zone\w+)=(\w+)/g), ([, name, value]) => [name, value]));
    expect(await start(parameters)).toMatchObject({ ports: PORTS, subnets: OF_BROKERS });
    expect(renderUserData({ ...STACK, ...parameters })).toContain("\nzone.relay=all\nzone.parcels=false\n");
  });

  test("only a stack with relays opens their ports, to clients and brokers, and before an instance starts", () => {
    const listRules = (ZoneRelay: string) => {
      const references = { ZoneRelay, ClientCidr: "clients", BrokerSecurityGroup: "brokers" };
      const of = (expression: Manifest) => evaluate(expression, references) as Manifest;
      const awaited: Manifest[] = Resources.LaunchTemplate.Metadata.WaitsForRelayPorts["Fn::If"][1];
      return awaited
        .map(({ Ref }) => Resources[Ref])
        .flatMap(({ Condition, Properties }) => (of({ Condition }) ? [of(Properties)] : []))
        .map((rule) => `${rule.FromPort}-${rule.ToPort} from ${rule.CidrIp ?? rule.SourceSecurityGroupId}`);
    };
    const open = [`${PORTS} from clients`, `${PORTS} from brokers`];
    expect(["none", "reads", "all"].map(listRules)).toEqual([[], open, open]);
  });

  test("further subnets are named by their id, or by their zone and network", async () => {
    const { subnets } = await start({ ZoneSubnets: "auto,subnet-d,us-east-1b=10.8.1.0/24" });
    expect(subnets).toBe(`${OF_BROKERS},us-east-1a=10.0.64.0/20,us-east-1b=10.8.1.0/24`);
  });

  test("a deleted subnet does not keep an instance from starting", async () => {
    const warning = expect.stringContaining("subnet-e does not exist");
    expect(await start({ ZoneSubnets: "subnet-e,auto" })).toMatchObject({ exitCode: 0, subnets: OF_BROKERS, stderr: warning });
  });

  test("a failed request is repeated, and no broker starts with a part of the list", async () => {
    expect(await start({ ZoneSubnets: "auto" }, `((SECONDS >= 200)) && ${EC2}`)).toMatchObject({ exitCode: 0, subnets: OF_BROKERS });
    expect(await start({ ZoneSubnets: "auto" }, `[[ $4 != *subnet-b ]] && ${EC2}`)).toMatchObject({
      exitCode: 1,
      subnets: undefined,
      stderr: "EC2 has not described subnet-b\n",
    });
  });
});

describe("zone buckets", () => {
  const BASE = {
    ...{ "AWS::Region": "us-east-1", "AWS::StackName": "s", "AWS::StackId": `arn:stack/s/${"0".repeat(36)}`, VpcId: "vpc-1" },
    ...{ RouteTableIds: "rtb-1,rtb-2", Bucket: "data", PackageBucket: "p", PackageKey: "k", PackageSha256: "0" },
  };
  const IDS = { ZoneIdA: "use1-az4", ZoneIdB: "use1-az5", ZoneIdC: "use1-az6" };
  const ZONE_NAMES: Record<string, string> = { "use1-az4": "us-east-1c", "use1-az5": "us-east-1f", "use1-az6": "us-east-1a" };

  /** A reference to a bucket that the stack does not have throws. */
  function deploy(parameters: Record<string, string>) {
    const references: Record<string, string> = { ...BASE, ...SUBNETS, ...parameters };
    const of = (expression: Manifest) => evaluate(expression, references) as Manifest;
    const create = (name: string) => (of({ Condition: Resources[name].Condition }) ? of(Resources[name].Properties) : undefined);
    const { RuleCondition, Assertions } = template.Rules.ZoneBuckets;
    const refusals = of(RuleCondition) ? Assertions.filter(({ Assert }: Manifest) => !of(Assert)) : [];
    if (refusals.length > 0) throw new Error(refusals[0].AssertDescription);
    const buckets = ["ZoneBucketA", "ZoneBucketB", "ZoneBucketC"].flatMap((name) => {
      const { BucketName, LocationName } = create(name) ?? {};
      if (BucketName === undefined) return [];
      expect(BucketName).toMatch(new RegExp(`^[a-z0-9-]{1,46}--${LocationName}--x-s3$`));
      const attributes = { [`${name}.Arn`]: BucketName, [`${name}.AvailabilityZoneName`]: ZONE_NAMES[LocationName] };
      Object.assign(references, { [name]: BucketName }, attributes);
      return [BucketName];
    });
    const { Statement } = Resources.Role.Properties.Policies[0].PolicyDocument;
    const [permissions] = of(Statement.filter((statement: Manifest) => "Fn::If" in statement)) as Manifest[];
    const volumes = of(Resources.LaunchTemplate.Properties.LaunchTemplateData.BlockDeviceMappings);
    return { buckets, permissions, volumes, endpoint: create("ExpressEndpoint"), userData: renderUserData(references) };
  }

  test("a stack with only the required parameters has none, and no volume", () => {
    const { userData, ...stack } = deploy({ RouteTableIds: "" });
    expect(stack).toMatchObject({ buckets: [], permissions: undefined, endpoint: undefined, volumes: [{ DeviceName: "/dev/xvda" }] });
    expect(userData).toContain("\nfor device in ; do\n");
  });

  test("Wal=auto needs only volumes, and a stack that does not name it keeps express:", () => {
    const { userData, ...stack } = deploy({ Wal: "auto" });
    expect(stack).toMatchObject({ buckets: [], permissions: undefined, endpoint: undefined, volumes: [{}, { DeviceName: "/dev/sdf" }] });
    expect(userData).toContain("\nfor device in /dev/sdf; do\n");
    expect(userData).toContain("if [ -n '' ]; then echo 'zone.buckets=");
    const readWal = (parameters: Record<string, string>) => /wal=mirror:block:"\$devices"(.*);/.exec(deploy(parameters).userData)?.[1];
    expect([readWal({ Wal: "auto" }), readWal({ ...IDS, Wal: "auto" }), readWal(IDS)]).toEqual(["auto:", "auto:", "express:"]);
  });

  test.each([3, 2])("each of %d buckets is listed under the name that its zone has in the account, and may be used", (count) => {
    const { buckets, permissions, volumes, userData } = deploy(Object.fromEntries(Object.entries(IDS).slice(0, count)));
    const listed = parseZoneBuckets(/'zone\.buckets=(.*?)'/.exec(userData)?.[1] ?? "", "user data", "s3://data/weir");
    expect(listed).toHaveLength(count);
    for (const { zone, store } of listed) expect(ZONE_NAMES[/--(.*)--x-s3\/weir\?region=us-east-1$/.exec(store)?.[1] ?? ""]).toBe(zone);
    expect(permissions).toMatchObject({ Action: expect.arrayContaining(["s3express:CreateSession"]), Resource: buckets });
    expect(userData).toContain(`\nfor device in ${volumes[1].DeviceName}; do\n`);
  });

  test("they outlive the stack, and no rule expires their fence objects", () => {
    for (const name of ["ZoneBucketA", "ZoneBucketB", "ZoneBucketC"]) {
      expect(Resources[name]).toMatchObject({ DeletionPolicy: "Retain", UpdateReplacePolicy: "Retain" });
      expect(Resources[name].Properties).not.toHaveProperty("LifecycleConfiguration");
    }
  });

  test("they get a gateway endpoint of their own, also if the subnets have that of S3", () => {
    const endpoint = { VpcEndpointType: "Gateway", ServiceName: "com.amazonaws.us-east-1.s3express" };
    expect(deploy(IDS).endpoint).toMatchObject({ ...endpoint, RouteTableIds: ["rtb-1", "rtb-2"] });
    const withS3 = { ...IDS, RouteTableIds: "" };
    expect(() => deploy(withS3)).toThrow("does not cover S3 Express");
    expect(deploy({ ...withS3, ExpressRouteTableIds: "rtb-3" }).endpoint).toMatchObject({ ...endpoint, RouteTableIds: ["rtb-3"] });
    expect(deploy({ ...withS3, ExpressRouteTableIds: "none" }).endpoint).toBeUndefined();
    expect(Resources.LaunchTemplate.Metadata.AlsoWaitsFor["Fn::If"][1]).toEqual({ Ref: "ExpressEndpoint" });
  });

  test("one zone id, or the same one twice, is refused", () => {
    for (const [name, id] of Object.entries(IDS)) expect(() => deploy({ [name]: id })).toThrow("both needed");
    expect(() => deploy({ ...IDS, ZoneIdC: IDS.ZoneIdA })).toThrow("must differ");
  });
});
