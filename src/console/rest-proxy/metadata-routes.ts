/** The REST Proxy's metadata routes that producer libraries need: the cluster's id, its brokers, topics and partitions. */
import type { Context, Hono } from "hono";
import { collectInSlices } from "../../base/collections/in-slices.ts";
import { encodeJsonInSlices } from "../../base/text/json-in-slices.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { Trouble } from "../../base/trouble.ts";
import { readConfigs, topicResource } from "../../client/admin/configs.ts";
import type { TopicInfo, TopicPartitionInfo } from "../../client/kafka-client.ts";
import { startListing } from "../../client/start-listing.ts";
import { readConsoleUrl } from "../../config/security/console-url.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { findOwnUrl } from "../own-url.ts";
import { findPartitionError, type ProxyCall } from "./proxy-call.ts";
import { readTopicName, showTopicName } from "./topic-names.ts";

export interface ProxyEnv {
  readonly Bindings: ProxyCall;
}

export const V3_ROOTS = ["/v3", "/kafka/v3"] as const;

async function readTopic(call: ProxyCall, name: string): Promise<TopicInfo> {
  const [{ kafka }, { storedName }] = [call, readTopicName(call, name)];
  return (await kafka.retrying(() => kafka.topics([storedName])))[0]!;
}

async function listTopics(call: ProxyCall) {
  const { kafka } = call;
  const { topics } = await kafka.retrying(() => kafka.metadata(null));
  const listed = topics.filter(({ errorCode, isInternal }) => errorCode === ErrorCodes.NONE && !isInternal);
  return collectInSlices(startListing(call.services), listed, ({ name, partitions }) => ({
    name: showTopicName(call, name ?? ""),
    partitions,
  }));
}

/** Works like `Response.json`, but yields to the event loop while it encodes. */
async function respondInSlices(slices: TimeSlices, value: object): Promise<Response> {
  return new Response(await encodeJsonInSlices(slices, value), { headers: { "content-type": "application/json;charset=utf-8" } });
}

const toPartition = ({ partition, leaderId, replicas, isr }: TopicPartitionInfo) => ({
  partition,
  leader: leaderId,
  replicas: replicas.map((broker) => ({ broker, leader: broker === leaderId, in_sync: isr.includes(broker) })),
});

export function addMetadataRoutes(app: Hono<ProxyEnv>): void {
  app.get("/brokers", async ({ env: { kafka } }) => Response.json({ brokers: await kafka.retrying(() => kafka.listBrokers()) }));
  app.get("/topics", async ({ env }) => Response.json((await listTopics(env)).map(({ name }) => name)));
  app.get("/topics/:topic", async ({ env, req }) => {
    const { name, partitions } = await readTopic(env, req.param("topic"));
    // The settings are left out if access is denied, because a producer need not have DESCRIBE_CONFIGS.
    const settings = await readConfigs(env.kafka, topicResource(name)).catch((error: unknown) =>
      error instanceof Trouble && error.code === "topic-authorization-failed" ? [] : Promise.reject(error),
    );
    const configs = Object.fromEntries(settings.map((setting) => [setting.name, setting.value]));
    return Response.json({ name: req.param("topic"), configs, partitions: partitions.map(toPartition) });
  });
  app.get("/topics/:topic/partitions", async ({ env, req }) =>
    Response.json((await readTopic(env, req.param("topic"))).partitions.map(toPartition)),
  );
  app.get("/topics/:topic/partitions/:partition{\\d+}", async ({ env, req }) => {
    const [topic, partition] = [await readTopic(env, req.param("topic")), Number(req.param("partition"))];
    const missing = findPartitionError(topic, partition);
    if (missing !== undefined) throw missing;
    return Response.json(toPartition(topic.partitions[partition]!));
  });
  for (const root of V3_ROOTS) addV3Routes(app, `${root}/clusters` as const);
}

/** Adds the metadata routes of API v3. Its resources link to each other, and only links to routes that Weir serves are included. */
function addV3Routes(app: Hono<ProxyEnv>, clusters: `${(typeof V3_ROOTS)[number]}/clusters`): void {
  const open = ({ env: { services }, req }: Context<ProxyEnv>) => {
    const { clusterId } = services.metadata.image;
    const base = findOwnUrl(readConsoleUrl(services.config), req.raw) + clusters;
    const toResource = (kind: string, path: string, crn: string) => ({
      kind,
      metadata: { self: `${base}/${clusterId}${path}`, resource_name: `crn:///kafka=${clusterId}${crn}` },
      cluster_id: clusterId,
    });
    return {
      cluster: { ...toResource("KafkaCluster", "", ""), topics: { related: `${base}/${clusterId}/topics` } },
      toList: (kind: string, path: string | undefined, data: readonly object[]) =>
        respondInSlices(startListing(services), {
          kind,
          metadata: { self: path === undefined ? base : `${base}/${clusterId}${path}`, next: null },
          data,
        }),
      toTopic: (name: string, isInternal: boolean, partitions: number, replicas = 1) => ({
        ...toResource("KafkaTopic", `/topics/${name}`, `/topic=${name}`),
        topic_name: name,
        is_internal: isInternal,
        replication_factor: replicas,
        partitions_count: partitions,
      }),
    };
  };
  app.get(clusters, (context) => {
    const { toList, cluster } = open(context);
    return toList("KafkaClusterList", undefined, [cluster]);
  });
  app.get(`${clusters}/:cluster`, (context) => Response.json(open(context).cluster));
  app.get(`${clusters}/:cluster/topics`, async (context) => {
    const { toList, toTopic } = open(context);
    const topics = await listTopics(context.env);
    const data = await collectInSlices(startListing(context.env.services), topics, ({ name, partitions }) =>
      toTopic(name, false, partitions.length, partitions[0]?.replicaNodes.length),
    );
    return toList("KafkaTopicList", "/topics", data);
  });
  app.get(`${clusters}/:cluster/topics/:topic`, async (context) => {
    const name = context.req.param("topic");
    const { isInternal, partitions } = await readTopic(context.env, name);
    return Response.json(open(context).toTopic(name, isInternal, partitions.length, partitions[0]?.replicas.length));
  });
}
