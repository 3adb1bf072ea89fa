/** The Kafka listeners of a broker: their server, the limits that it gets from the settings, and their advertised ports. */

import { readAcceptLimits } from "../config/accept-limits.ts";
import type { Config, ListenerConfig } from "../config/config.ts";
import { deriveConnectionLimit, deriveWorkLimit } from "../config/limits.ts";
import { listClientHosts } from "../config/security/client-hosts.ts";
import type { ClientState } from "../flow/client-state.ts";
import { ConfigResourceType } from "../protocol/config-resource.ts";
import { KafkaServer } from "../server/kafka-server.ts";
import type { ZoneTraffic } from "../zones/zone-traffic.ts";
import type { RegisteredParts } from "./parts.ts";
import type { World } from "./world.ts";

export function makeServer(config: Config, world: World, traffic: ZoneTraffic, clientState: ClientState): KafkaServer {
  const tryGetSetLimit = () => (config.isSet("max.connections") ? config.getNumber("max.connections") : undefined);
  const hasTls = config.listeners.some(({ securityProtocol }) => securityProtocol.endsWith("SSL"));
  const budget = clientState.count(
    "connections",
    deriveConnectionLimit(config.memoryBytes, hasTls, world.transport.descriptorCount),
    tryGetSetLimit,
  );
  return new KafkaServer({
    ...world,
    traffic,
    listClientHosts: (listenerName) => listClientHosts(config, listenerName),
    limits: {
      maxFrameBytes: config.getNumber("socket.request.max.bytes"),
      maxPendingRequests: config.getNumber("max.pending.requests.per.connection"),
      idleMs: config.getNumber("connections.max.idle.ms"),
      progressTimeoutMs: config.getNumber("request.progress.timeout.ms"),
      isProgressLenient: !config.isSet("request.progress.timeout.ms"),
    },
    logins: {
      maxFrameBytes: config.getNumber("sasl.server.max.receive.size"),
      failureDelayMs: config.getNumber("connection.failed.authentication.delay.ms"),
    },
    requestMemoryBytes: config.requestMemoryBytes,
    workLimitBytes: deriveWorkLimit(config),
    backlog: config.getNumber("socket.listen.backlog.size"),
    acceptLimits: readAcceptLimits(config),
    applicationLimit: { clientState, budget, isEnforced: () => tryGetSetLimit() === undefined },
  });
}

/** Returns the advertised listeners. Where one has port 0, the port that the operating system has assigned to it is filled in. */
export function withRealPorts(config: Config, opened: readonly ListenerConfig[]): readonly ListenerConfig[] {
  return config.advertisedListeners.map((listener) => {
    const real = opened.find((candidate) => candidate.name === listener.name);
    return listener.port === 0 && real !== undefined ? { ...listener, port: real.port } : listener;
  });
}

/** Applies the dynamic broker configuration, now and after each change. */
export function followConfigs({ config, metadata, server, logLevel }: RegisteredParts): void {
  const { BROKER } = ConfigResourceType;
  const follow = (): void => {
    const before = config.revision;
    config.follow(metadata.image.getConfigs(BROKER, ""), metadata.image.getConfigs(BROKER, String(config.nodeId)));
    if (config.revision === before) return;
    server.limitAccepting(readAcceptLimits(config));
    logLevel.followSetting(config.get("logger.level"));
  };
  follow();
  metadata.onChange(follow);
}
