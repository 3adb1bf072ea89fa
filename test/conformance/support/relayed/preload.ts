/** It is loaded before a test file, and gives that file a cluster with relays for each single broker that it starts. */
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { WeirProcess } from "../../../support/weir-process.ts";
import { type Shape, startRelayed } from "./relayed-cluster.ts";
import { openRouted } from "./routed-connection.ts";

const shape = JSON.parse(process.env.TEST_RELAYED_SHAPE!) as Shape;
const startAlone = WeirProcess.start;

WeirProcess.start = (options) => {
  const { "cluster.brokers": brokers, "object.store": store } = options.settings ?? {};
  // A test with a cluster of its own keeps it, and a bucket in memory cannot be shared.
  return brokers !== undefined || store === "memory:" ? startAlone(options) : startRelayed(options, shape);
};

KafkaConnection.open = openRouted;
