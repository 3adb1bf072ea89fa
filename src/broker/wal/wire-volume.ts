/** Constructs the check that compares this broker's WAL volume with the volumes of the other brokers. */
import { VolumeWatch } from "../../cluster/load/volume-watch.ts";
import type { Config } from "../../config/config.ts";
import { readVolumeLimits } from "../../config/machine-share.ts";
import { getWalKind } from "../../config/wal-kinds.ts";
import { GP3_BASELINE } from "../../flow/volume/allowance.ts";
import { listServing } from "../../metadata/broker-status.ts";
import { isAnswering } from "../../peer/peer-network.ts";
import type { ServingParts } from "../parts.ts";

/**
 * Constructs the check that compares the write latency of the WAL's volume with other brokers' volumes. Returns undefined if the WAL has no
 * device.
 */
export function wireVolume({ config, world, metadata, peers, hangs, owned: { wal } }: ServingParts): VolumeWatch | undefined {
  if (getWalKind(config.wal).path === undefined) return undefined;
  const watch = new VolumeWatch({
    ...world,
    device: hangs,
    bytesPerSecond: getVolumeThroughput(config),
    listOthers: () =>
      listServing(metadata.image).flatMap(({ nodeId }) => {
        const state = peers.getState(nodeId);
        return (isAnswering(state) ? state?.volume : undefined) ?? [];
      }),
    // The probe's error is ignored here, because a failing device makes the WAL fail at its next write.
    probe: () => void (wal.state.kind === "failed" || wal.rewriteHeader().catch(() => {})),
  });
  peers.getVolumePulse = () => watch.pulse;
  return watch;
}

/** Returns this broker's share of the volume's throughput in bytes a second. The default is that of a gp3 volume. */
export function getVolumeThroughput(config: Config): number {
  const { bytesPerSecond, walCount = 1 } = readVolumeLimits(config) ?? {};
  return bytesPerSecond ?? GP3_BASELINE.bytes / walCount;
}
