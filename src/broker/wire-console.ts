/** Gives the HTTP listener its console, and lets the visitors of other brokers reach this one's handlers. */
import type { Config } from "../config/config.ts";
import type { ConsoleApp } from "../console/console-app.ts";
import type { ConsoleServices } from "../console/console-services.ts";
import { serveVisits } from "../console/visits/serve-visits.ts";
import type { AcceptVisitor } from "../console/visits/visitor.ts";
import type { BrokerMetadata } from "../controller/broker-metadata.ts";
import type { PeerNetwork } from "../peer/peer-network.ts";
import type { KafkaServer } from "../server/kafka-server.ts";
import type { Security } from "./wire-security.ts";
import type { World } from "./world.ts";

export interface ConsoleInputs {
  readonly config: Config;
  readonly world: World;
  readonly metadata: BrokerMetadata;
  readonly peers: PeerNetwork;
  readonly server: KafkaServer;
  readonly security: Security;
}

/** The console's code is loaded for its first visitor, so a broker without one starts as fast and stays as small. */
export function wireConsole({ config, world, metadata, peers, server, security }: ConsoleInputs): ConsoleApp {
  const accept: AcceptVisitor = (connection, principal) => server.acceptVisitor(connection, principal);
  serveVisits(peers, world.clock, accept);
  const services: ConsoleServices = { ...world, config, metadata, peers, accept, authorizer: security.authorizer };
  let app: Promise<ConsoleApp> | undefined;
  return async (request, caller) => {
    app ??= import("../console/console-app.ts").then(({ makeConsoleApp }) => makeConsoleApp(services));
    return (await app)(request, caller);
  };
}
