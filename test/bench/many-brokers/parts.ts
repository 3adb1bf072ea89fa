/** What the controller's process and the follower's have in common. */
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { followMembers } from "../../../src/cluster/membership.ts";
import type { MetadataLog } from "../../../src/metadata/log/metadata-log.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import { DirectoryStore } from "../../../src/objectstore/directory-store.ts";
import { Ownership } from "../../../src/partition/ownership.ts";
import { encodeFrame } from "../../../src/peer/messages.ts";
import { NoPeers } from "../../../src/peer/no-peers.ts";
import type { PeerNetwork } from "../../../src/peer/peer-network.ts";
import { RecordingLogger } from "../../unit/support/recording-telemetry.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";

export async function openParts(folder: string) {
  const [clock, random] = [new SystemClock(), new SeededRandom(1)];
  const store = await DirectoryStore.open(folder, random, clock);
  return { store, clock, random, logger: new RecordingLogger(), crc32c: loadAddon().crc32c };
}

/** Of all threads, so with the runtime's garbage collection. */
export function readProcessMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** The listeners of a broker whose work depends on the size of the cluster. */
export function listen(log: MetadataLog, nodeId: number): void {
  const metadata = {
    get image() {
      return log.image;
    },
    get newestSlot() {
      return log.newestSlot;
    },
    onChange: (listener: (topicIds: ReadonlySet<string>) => void) => log.onImage((_image, topicIds) => listener(topicIds)),
    reach: (slot: number) => log.reach(slot),
    accept: log.accept.bind(log),
  };
  const peers: PeerNetwork = new NoPeers();
  peers.tell = (_nodeId, kind, body) => void encodeFrame({ type: "tell", kind, body });
  new Ownership({ metadata, nodeId });
  followMembers({ metadata, peers, nodeId, logger: new RecordingLogger() });
}
