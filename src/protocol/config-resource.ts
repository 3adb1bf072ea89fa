/** Kafka's ConfigResource.Type: the kinds of resources that have configs, as requests and the metadata log number them. */
export const ConfigResourceType = { TOPIC: 2, BROKER: 4, BROKER_LOGGER: 8, CLIENT_METRICS: 16, GROUP: 32 } as const;
