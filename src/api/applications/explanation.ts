/** Why a client got an error, and what to change. */
export interface Explanation {
  readonly reason: string;
  readonly remedy?: string | undefined;
  /** Replaces `remedy` in a report if the application has only acted as a consumer. That may become known only after the error. */
  readonly consumerRemedy?: string | undefined;
  /** The rejected producer epoch, if this broker does not know why it is no longer valid. See `ClientErrorFields`. */
  readonly unexplainedEpoch?: number | undefined;
}
