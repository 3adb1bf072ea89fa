/** It is loaded before a test file, and gives that file a cluster with relays for each single broker that it starts. */
import { KafkaConnection } from "../../../support/kafka-connection.ts";
import { WeirProcess } from "../../../support/weir-process.ts";
import { type Shape, startRelayed } from "./relayed-cluster.ts";

const shape = JSON.parse(process.env.TEST_RELAYED_SHAPE!) as Shape;
const startAlone = WeirProcess.start;

WeirProcess.start = (options) => {
  const { "cluster.brokers": brokers, "object.store": store } = options.settings ?? {};
  // A test with a cluster of its own keeps it, and a bucket in memory cannot be shared.
  return brokers !== undefined || store === "memory:" ? startAlone(options) : startRelayed(options, shape);
};

const open = KafkaConnection.open;

// Raw requests follow no preferred read replica. So they are in the zone of broker 1, which relays them for the other leaders.
KafkaConnection.open = async (...address) => Object.assign(await open(...address), { clientId: "zone=a,weir-test" });
