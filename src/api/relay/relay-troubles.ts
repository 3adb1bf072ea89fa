/** The errors with which a relay closes a client's connection, or a leader ends a relayed one. */
import { Trouble } from "../../base/trouble.ts";

export function notForwarded(owner: number): Trouble {
  const message = `a produce request with acks=0 could not be relayed to broker ${owner}, so the client's connection is closed`;
  return new Trouble({ code: "produce-unacknowledged-error", message, retryable: true });
}

export function tooLate(): Trouble {
  return new Trouble({
    code: "relay-too-late",
    message: "the relayed request reached the leader after the client's timeout",
    retryable: true,
  });
}
