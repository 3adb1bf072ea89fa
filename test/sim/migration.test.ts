/** The migration of a cluster of an old format: who performs it, what refuses it, and what a crash leaves. */
import { expect, test } from "bun:test";
import { draftRestoredImage } from "../../src/backup/restore/restored-image.ts";
import type { Trouble } from "../../src/base/trouble.ts";
import { refuseStoredMode } from "../../src/console/rest-proxy/stored-mode.ts";
import { FORMAT_FEATURE, SERVED_FORMAT } from "../../src/metadata/cluster-format.ts";
import { MetadataLog } from "../../src/metadata/log/metadata-log.ts";
import type { MetadataRecord } from "../../src/metadata/records.ts";
import { ScopedStore } from "../../src/objectstore/scoped-store.ts";
import { ConfigResourceType } from "../../src/protocol/config-resource.ts";
import { abandonWal } from "../../src/recovery/abandonment.ts";
import { evacuate } from "../../src/recovery/evacuation.ts";
import { restoreCluster } from "../../src/recovery/restoration.ts";
import { Permission } from "../../src/security/acl.ts";
import { ACLS } from "../../src/security/acl-store.ts";
import { Operation } from "../../src/security/authorizer.ts";
import { CLUSTER_ID, propose } from "../unit/metadata/metadata-harness.ts";
import { topicAcl } from "../unit/support/registry-guards.ts";
import { COMMAND_HOST, NEVER_MS, ScriptedCluster } from "./scripted-cluster.ts";

const OLD_LEVEL = 15;
const IDS = [1, 2, 3];
const GROUP_ACL = ACLS.record(topicAcl("", Operation.READ, "t", { principal: "Group:guests", permission: Permission.DENY }), true);
const WRITTEN = IDS.map(() => ["in the WAL"]);

type CommandLine = Parameters<ScriptedCluster["runCommand"]>[1];

/** Three brokers with a record in each WAL. */
class OldCluster extends ScriptedCluster {
  readonly logged: string[] = [];

  constructor(machines = ["a", "b", "c"]) {
    super({ machines });
    this.brokers.launcher.eventListeners.add((_process, event) => this.logged.push(event));
    this.createTopic(1, "t", IDS.length);
    this.produce("t", "in the WAL");
  }

  /** Makes the metadata look as if brokers that read up to `brokerLevel` ran the cluster at `OLD_LEVEL`. */
  age(brokerLevel: number, ...more: readonly MetadataRecord[]): void {
    const members = this.image.brokers().map(({ nodeId, brokerEpoch }): MetadataRecord => {
      return { type: "broker-member", nodeId, brokerEpoch, member: { ...this.image.getMember(nodeId)!, formatLevel: brokerLevel } };
    });
    expect(
      this.command((_, world) => this.write(world, { type: "feature-level", name: FORMAT_FEATURE, level: OLD_LEVEL }, ...members, ...more)),
    ).toBe("done");
  }

  async write(world: Parameters<CommandLine>[1], ...records: MetadataRecord[]): Promise<void> {
    const { clusterId, controllerNodeId } = this.image;
    const log = await MetadataLog.open(clusterId, false, { ...world, store: new ScopedStore(this.brokers.bucket, clusterId) });
    expect(await propose(log, controllerNodeId, ...records)).toBe("won");
  }

  killAll(): this {
    for (const nodeId of IDS) this.kill(nodeId);
    this.run(1_000);
    return this;
  }

  command(line: CommandLine, machineId = "elsewhere"): string | undefined {
    const command = this.runCommand(machineId, line);
    this.runUntil("the command ends", () => command.result !== undefined);
    return command.result;
  }

  /** Starts broker 1 once. Returns the error that refuses the start, or kills the broker when it serves. */
  tryStart(settings: readonly string[] = [], onLaunched = (): void => {}): Trouble | undefined {
    const { brokers } = this;
    const { host, disk } = this.getNode(1);
    const process = brokers.makeProcess("broker-1.once", host);
    let refusal: Trouble | undefined;
    const onTrouble = (trouble: Trouble): void => {
      refusal = trouble;
    };
    const started = brokers.launcher.launch({ process, nodeId: 1, bucket: brokers.bucket, disk, settings, onTrouble });
    onLaunched();
    this.runUntil("the start ends", () => refusal !== undefined || started.broker !== undefined);
    process.kill("by the test");
    this.history.findings.splice(0, refusal === undefined ? 0 : 1);
    return refusal;
  }

  expectServed(): void {
    this.start(...IDS);
    this.runUntil("all brokers serve", () => this.brokers.isWhole);
    this.run(1_500);
    expect([this.image.formatLevel, this.fetch("t"), this.history.findings]).toEqual([SERVED_FORMAT, WRITTEN, []]);
  }

  count(event: string): number {
    return this.logged.filter((each) => each === event).length;
  }
}

test("of three brokers that start at once after a crash, one migrates, and all recover their WALs", () => {
  const cluster = new OldCluster().killAll();
  cluster.age(OLD_LEVEL);
  cluster.expectServed();
  expect(cluster.count("cluster.migrated")).toBe(1);
});

test.each([
  ["0.1.3", 15, false],
  ["0.2.0", 16, true],
  ["0.3.0", 17, false],
])("the REST Proxy's routes of a cluster that %s ran last, when it is migrated or restored", (_release, brokerLevel, isRefused) => {
  const cluster = new OldCluster().killAll();
  cluster.age(brokerLevel);
  const restored = draftRestoredImage(cluster.image, { clusterId: CLUSTER_ID, nodeId: 1, timeMs: 0 });
  expect(cluster.tryStart()).toBeUndefined();
  for (const image of [cluster.image, restored]) {
    if (isRefused) expect(() => refuseStoredMode(image)).toThrow("rest.proxy.mode=confluent");
    else refuseStoredMode(image);
  }
});

test("a new effect stops the start and changes nothing, until the setting names this level", () => {
  const cluster = new OldCluster().killAll();
  cluster.age(OLD_LEVEL, GROUP_ACL);
  const { slot } = cluster.image;
  for (const settings of [[], [`upgrade.accept.effects=${SERVED_FORMAT + 1}`]]) {
    expect(cluster.tryStart(settings)).toMatchObject({
      code: "upgrade-effects",
      exitCode: 2,
      message: expect.stringContaining("DENY Group:guests from *: READ on TOPIC t"),
      remedy: expect.stringContaining(`upgrade.accept.effects=${SERVED_FORMAT}`),
    });
  }
  expect(cluster.image.slot).toBe(slot);
  expect(cluster.tryStart([`upgrade.accept.effects=${SERVED_FORMAT}`])).toBeUndefined();
  expect(cluster.count("feature.format-effect")).toBe(1);
  cluster.expectServed();
});

test("an ACL that is stored after the start has read the metadata stops it too", () => {
  const cluster = new OldCluster().killAll();
  cluster.age(OLD_LEVEL);
  // The start waits for broker 3, whose machine is silent.
  cluster.loseMachine(3);
  const refusal = cluster.tryStart([], () => {
    cluster.run(700);
    expect(cluster.command((_, world) => cluster.write(world, GROUP_ACL))).toBe("done");
  });
  expect([refusal?.code, cluster.image.formatLevel]).toEqual(["upgrade-effects", OLD_LEVEL]);
});

test("a start with another node id migrates nothing in a cluster of one broker", () => {
  const cluster = new OldCluster().killAll();
  const { nodeId, incarnation, walId, rack, listeners } = cluster.image.getBroker(2)!;
  cluster.age(OLD_LEVEL, { type: "broker-registered", nodeId, incarnation, walId, rack, listeners });
  expect([cluster.tryStart(["cluster.brokers=one"])?.code, cluster.image.formatLevel]).toEqual(["cluster-occupied", OLD_LEVEL]);
});

test("a living broker that cannot read the new format refuses the start", () => {
  const cluster = new OldCluster();
  for (const nodeId of [1, 2]) cluster.kill(nodeId);
  cluster.age(OLD_LEVEL);
  expect(cluster.tryStart()).toMatchObject({ code: "upgrade-old-broker", message: expect.stringContaining("still run: 3.") });
  expect(cluster.image.formatLevel).toBe(OLD_LEVEL);
  cluster.killAll().expectServed();
});

test("a living controller that reads the new format keeps serving while another broker migrates", () => {
  const cluster = new OldCluster();
  const other = IDS.find((nodeId) => nodeId !== cluster.image.controllerNodeId)!;
  cluster.kill(other);
  cluster.age(SERVED_FORMAT);
  cluster.expectServed();
  expect(cluster.count("cluster.migrated")).toBe(1);
});

const setRelay = (value: string) =>
  ({ type: "config", resourceType: ConfigResourceType.BROKER, resourceName: "", name: "zone.relay", value }) as const;

test("a living broker of 0.7.0 refuses the start while the file, the cluster or a topic asks for relaying", () => {
  const cluster = new OldCluster();
  const topicId = cluster.image.getTopic("t")!.topicId;
  const setTopic = (value: string) => ({ type: "topic-config", topicId, name: "weir.zone.relay", value }) as const;
  const expectRefused = (settings: readonly string[], cause: string): void => {
    expect(cluster.tryStart(settings)).toMatchObject({
      code: "upgrade-old-relay",
      exitCode: 2,
      message: expect.stringMatching(`still run: 2, 3\\. .* because ${cause}$`),
      remedy: expect.stringContaining("zone.relay=none"),
    });
  };
  cluster.kill(1);
  cluster.age(SERVED_FORMAT);
  for (const line of ["zone.relay=all", "zone.relay.ports=19100-19199"]) expectRefused([line], "zone.relay is all");
  cluster.age(SERVED_FORMAT, setRelay("reads"));
  expectRefused(["zone.relay=none"], "zone.relay is reads");
  cluster.age(SERVED_FORMAT, setRelay("none"), setTopic("all"));
  expectRefused([], "these topics have weir.zone.relay: t");
  expect(cluster.count("cluster.migrated")).toBe(0);
  cluster.age(SERVED_FORMAT, setTopic(" none "));
  expect(cluster.tryStart(["zone.relay=all"])).toBeUndefined();
});

test("killed brokers of 0.7.0 refuse no start, although relaying is on", () => {
  const cluster = new OldCluster().killAll();
  cluster.age(SERVED_FORMAT, setRelay("all"));
  cluster.expectServed();
});

test("a crash at any moment before the registration leaves a cluster that the next start serves", () => {
  const cluster = new OldCluster().killAll();
  cluster.age(OLD_LEVEL);
  const node = cluster.getNode(1);
  const levels = new Set<number>();
  const { brokerEpoch } = cluster.image.getBroker(1)!;
  for (let steps = 1; cluster.image.getBroker(1)!.brokerEpoch === brokerEpoch; steps++) {
    cluster.start(1);
    for (let step = 0; step < steps; step++) cluster.scheduler.step();
    node.current?.process.kill("by the test");
    node.awayUntilMs = NEVER_MS;
    cluster.run(100);
    levels.add(cluster.image.formatLevel);
  }
  expect([...levels]).toEqual([OLD_LEVEL, SERVED_FORMAT]);
  cluster.expectServed();
});

const COMMANDS: Record<string, (cluster: OldCluster) => string | undefined> = {
  evacuate: (cluster) => cluster.command((config, world) => evacuate(config, world, { nodeId: 1, mayLeaveUnassigned: true }), "a"),
  abandon: (cluster) =>
    cluster.command((config, world) => abandonWal(config, world, { walId: cluster.image.getBroker(1)!.walId, accept: () => true })),
  restore: (cluster) => cluster.command((config, world) => restoreCluster(config, world, () => true)),
};

test.each(Object.keys(COMMANDS))("%s migrates under the same rule as a start", (name) => {
  const cluster = new OldCluster().killAll();
  cluster.age(OLD_LEVEL, GROUP_ACL);
  const { brokerEpoch } = cluster.image.getBroker(1)!;
  expect(COMMANDS[name]!(cluster)).toBe("upgrade-effects");
  expect([cluster.image.formatLevel, cluster.image.getBroker(1)!.brokerEpoch]).toEqual([OLD_LEVEL, brokerEpoch]);
  cluster.age(OLD_LEVEL, { ...GROUP_ACL, value: undefined } as MetadataRecord);
  expect([COMMANDS[name]!(cluster), cluster.image.formatLevel]).toEqual(["done", SERVED_FORMAT]);
});

test("a restore that only shows its plan migrates nothing", () => {
  const cluster = new OldCluster().killAll();
  cluster.age(OLD_LEVEL);
  const { slot } = cluster.image;
  expect([cluster.command((config, world) => restoreCluster(config, world, () => false)), cluster.image.slot]).toEqual(["done", slot]);
});

test("a broker behind a firewall is asked for a sign of life before a migration could end it", () => {
  const cluster = new OldCluster();
  cluster.age(OLD_LEVEL);
  for (const { host } of cluster.brokers.nodes) cluster.network.cutBetween(COMMAND_HOST, host, NEVER_MS);
  expect([COMMANDS.abandon!(cluster), cluster.image.formatLevel]).toEqual(["broker-alive", OLD_LEVEL]);
});
