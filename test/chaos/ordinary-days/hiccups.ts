/** The hiccups of `test/sim/ordinary/` for real processes. `rolling-restart.ts` has late names. */
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { Application, Role } from "./application.ts";
import type { Mood } from "./moody-bucket.ts";
import { NODE_IDS, type Stage } from "./stage.ts";

export interface Hiccup {
  readonly description: string;
  run(): Promise<void>;
  /** `leaderId`: of the role's topic. In doubt a role needs the slow part. */
  isNeededBy(role: Role, leaderId: number): boolean;
}

interface Scene {
  readonly stage: Stage;
  readonly random: SeededRandom;
  readonly nodeIds: readonly number[];
  readonly forMs: number;
}

/** Undefined: this cluster has no such part. */
type Draw = (scene: Scene) => Hiccup | undefined;

const nameBrokers = (nodeIds: readonly number[]): string => (nodeIds.length > 1 ? "all brokers" : `broker ${nodeIds[0]}`);

/** A coordinator may be any broker, and so may the holder of a WAL's replica. */
function writesAt({ stage, nodeIds }: Scene, { part, isCoordinated }: Role, leaderId: number): boolean {
  return isCoordinated === true || (part === "wal" && (stage.wal === "peer" || nodeIds.includes(leaderId)));
}

function disturbBucket(isOfZone: boolean, drawMood: (random: SeededRandom) => Omit<Mood, "nodeIds">): Draw {
  return (scene) => {
    const { stage, random, nodeIds, forMs } = scene;
    if (isOfZone && stage.zoneBuckets.length === 0) return undefined;
    const [bucket, mood] = [isOfZone ? random.pick(stage.zoneBuckets) : stage.bucket, drawMood(random)];
    // On one machine a WAL with `peer:` may keep its replica in the bucket.
    const hasWal = isOfZone || !["device", "express", "mirror-express"].includes(stage.wal);
    return {
      description: `${isOfZone ? "a zone bucket" : "the bucket"} has ${JSON.stringify(mood)} for ${nameBrokers(nodeIds)}`,
      isNeededBy: (role, leaderId) =>
        role.part === "bucket" ? !isOfZone && nodeIds.includes(leaderId) : hasWal && writesAt(scene, role, leaderId),
      run: async () => {
        bucket.mood = { ...mood, nodeIds };
        await Bun.sleep(forMs);
        bucket.mood = undefined;
      },
    };
  };
}

function drawStalls({ random, nodeIds, forMs }: Scene, set: (index: number, isStalled: boolean) => unknown) {
  const [stallMs, gapMs] = [200 + random.nextInt(800), 500 + random.nextInt(3_000)];
  const run = async (): Promise<void> => {
    for (const endMs = performance.now() + forMs; performance.now() < endMs;) {
      await Promise.all(nodeIds.map((nodeId) => set(nodeId - 1, true)));
      await Bun.sleep(stallMs);
      await Promise.all(nodeIds.map((nodeId) => set(nodeId - 1, false)));
      await Bun.sleep(Math.max(0, Math.min(gapMs, endMs - performance.now())));
    }
  };
  return { text: `${nameBrokers(nodeIds)} for ${stallMs} ms with gaps of ${gapMs} ms`, run };
}

const stallVolume: Draw = (scene) => {
  const { disks } = scene.stage;
  if (disks.length === 0) return undefined;
  const { text, run } = drawStalls(scene, (index, isStalled) => (isStalled ? disks[index]!.hold("write") : disks[index]!.release()));
  return { description: `the volume stalls at ${text}`, run, isNeededBy: (role, leaderId) => writesAt(scene, role, leaderId) };
};

const withholdCpu: Draw = (scene) => {
  const { stage, nodeIds } = scene;
  const { text, run } = drawStalls(scene, (index, isStalled) => stage.brokers[index]!.child.kill(isStalled ? "SIGSTOP" : "SIGCONT"));
  return {
    description: `SIGSTOP for ${text}`,
    run,
    isNeededBy: (role, leaderId) => nodeIds.includes(leaderId) || writesAt(scene, role, leaderId),
  };
};

function disturbApplication(verb: string, disturb: (application: Application, scene: Scene) => Promise<void>, staysServed = false): Draw {
  return (scene) => {
    const application = scene.random.pick(scene.stage.applications);
    return {
      description: `the clients of ${application.library} ${verb}`,
      isNeededBy: (role) => !staysServed && application.roles.includes(role),
      run: () => disturb(application, scene),
    };
  };
}

const MOODS: Readonly<Record<string, (random: SeededRandom) => Omit<Mood, "nodeIds">>> = {
  slow: (random) => ({ delayMs: 300 + random.nextInt(2_700) }),
  "503": (random) => ({ refusedShare: random.pick([0.05, 0.15, 0.3]) }),
  reset: (random) => ({ resetShare: random.pick([0.05, 0.15, 0.3]) }),
  hang: () => ({ hangs: true }),
};

/** A session of a group ends after 45 s, in Kafka too. */
const LONGEST_ABSENCE_MS = 30_000;

const DRAWS: Readonly<Record<string, Draw>> = {
  ...Object.fromEntries(Object.entries(MOODS).map(([name, drawMood]) => [`bucket.${name}`, disturbBucket(false, drawMood)])),
  ...Object.fromEntries(Object.entries(MOODS).map(([name, drawMood]) => [`zone-bucket.${name}`, disturbBucket(true, drawMood)])),
  "volume.stall": stallVolume,
  "cpu.stall": withholdCpu,
  "clients.pause": disturbApplication("pause", async (application, { forMs }) => {
    application.burst = 0;
    application.program.signal("SIGSTOP");
    await Bun.sleep(Math.min(forMs, LONGEST_ABSENCE_MS));
    application.program.signal("SIGCONT");
    application.burst = 1;
  }),
  "clients.restart": disturbApplication("restart", async (application, { stage, forMs }) => {
    await application.kill();
    await Bun.sleep(Math.min(forMs, LONGEST_ABSENCE_MS));
    application.start();
    await stage.waitWorking();
  }),
  "clients.burst": disturbApplication(
    "offer twice their load",
    async (application, { forMs }) => {
      application.burst = 2;
      await Bun.sleep(forMs);
      application.burst = 1;
    },
    true,
  ),
};

export const HICCUP_KINDS = Object.keys(DRAWS);

/** Undefined: this cluster has no such part. */
export function tryDrawHiccup(kind: string, stage: Stage, random: SeededRandom, longestMs: number): Hiccup | undefined {
  const [nodeIds, forMs] = [random.chance(50) ? NODE_IDS : [random.pick(NODE_IDS)], 1_000 + random.nextInt(longestMs - 999)];
  const hiccup = DRAWS[kind]!({ stage, random, nodeIds, forMs });
  return hiccup && { ...hiccup, description: `${hiccup.description}, for ${forMs} ms` };
}
