/**
 * Makes a Produce request that names an unknown topic wait until this broker has caught up with the metadata log. Another broker may have
 * created the topic a moment ago.
 */
import type { ProduceRequest } from "../../protocol/messages/produce.ts";
import { beginAfter, type RequestContext } from "../handler.ts";
import { findProducedTopic } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { type Begun, type ProduceServer, ProduceWrapper } from "./produce-wrapper.ts";

type Services = Pick<ApiServices, "metadata">;

export class UnknownTopics extends ProduceWrapper {
  readonly #services: Services;

  constructor(services: Services, inner: ProduceServer) {
    super(inner);
    this.#services = services;
  }

  begin(request: ProduceRequest, context: RequestContext): Begun {
    const { image } = this.#services.metadata;
    for (const topic of request.topicData) {
      if (findProducedTopic(image, topic, context.apiVersion) === undefined) return this.#beginAfterReading(request, context);
    }
    return this.inner.begin(request, context);
  }

  #beginAfterReading(request: ProduceRequest, context: RequestContext): Begun {
    const reading = this.#services.metadata.readOn();
    return reading === undefined ? this.inner.begin(request, context) : beginAfter(reading, () => this.inner.begin(request, context));
  }
}
