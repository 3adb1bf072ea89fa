/** The base of the classes that `served-apis.ts` puts around the Produce handler. */
import { type ProduceRequest, type ProduceResponse, produceApi } from "../../protocol/messages/produce.ts";
import type { PipelinedHandler, RequestContext } from "../handler.ts";

export type ProduceServer = PipelinedHandler<ProduceRequest, ProduceResponse>;
export type Begun = ReturnType<ProduceServer["begin"]>;

export abstract class ProduceWrapper<Inner extends ProduceServer = ProduceServer> implements ProduceServer {
  readonly kind = "pipelined";
  readonly api = produceApi;
  readonly minVersion: number;
  readonly maxVersion: number;
  /** A wrapper must copy the batches that it still needs after the response. */
  readonly isFrameFreeAfterAnswer: boolean;
  protected readonly inner: Inner;

  constructor(inner: Inner) {
    this.inner = inner;
    this.minVersion = inner.minVersion;
    this.maxVersion = inner.maxVersion;
    this.isFrameFreeAfterAnswer = inner.isFrameFreeAfterAnswer === true;
  }

  abstract begin(request: ProduceRequest, context: RequestContext): Begun;
}
