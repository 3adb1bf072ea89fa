/** It is loaded before a test file, and gives that file a cluster with relays for each single broker that it starts. */
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { WeirProcess } from "../../../support/weir-process.ts";
import { type Shape, startRelayed } from "./relayed-cluster.ts";
import { openPlain, openRouted } from "./routed-connection.ts";

const shape = JSON.parse(process.env.TEST_RELAYED_SHAPE!) as Shape;
const startAlone = WeirProcess.start;
/** The ports of the brokers that a test takes for single ones. */
const relayedPorts = new Set<number>();

WeirProcess.start = async (options) => {
  const { "cluster.brokers": brokers, "object.store": store } = options.settings ?? {};
  // A test with a cluster of its own keeps it, and a bucket in memory cannot be shared.
  if (brokers !== undefined || store === "memory:") return await startAlone(options);
  const first = await startRelayed(options, shape);
  relayedPorts.add(first.kafkaPort);
  return first;
};

KafkaConnection.open = (port, ...rest) => (relayedPorts.has(port) ? openRouted : openPlain)(port, ...rest);
