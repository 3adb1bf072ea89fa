/** Stands in for a listener of Amazon MSK. It ends TLS and checks the IAM login itself, and passes all other requests to a plain listener. */
import { connect } from "node:net";
import { createServer, type TLSSocket } from "node:tls";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { apiVersionsApi } from "../../../src/protocol/messages/api-versions.ts";
import { newResponseHeader, readRequestHeader, writeResponseHeader } from "../../../src/protocol/messages/headers.ts";
import { newSaslAuthenticateResponse, saslAuthenticateApi } from "../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeResponse, saslHandshakeApi } from "../../../src/protocol/messages/sasl-handshake.ts";
import { Reader } from "../../../src/protocol/reader.ts";
import { Writer } from "../../../src/protocol/writer.ts";
import type { Identity } from "../../support/certificates.ts";
import { readIamToken, signIamToken } from "../../support/iam-tokens.ts";
import { frame } from "../../support/kafka-connection.ts";

export const IAM_KEYS = { accessKeyId: "AKIDEXAMPLE", secretAccessKey: "secret/key", sessionToken: "a+session/token" };
export const IAM_REGION = "eu-west-1";

export function startIamStandIn(identity: Identity, port: number, kafkaPort: number): Disposable {
  const server = createServer(identity, (client) => serve(client, kafkaPort)).listen(port, "127.0.0.1");
  return { [Symbol.dispose]: () => void server.close() };
}

async function isSigned(login: Uint8Array): Promise<boolean> {
  const token = readIamToken(Buffer.from(login).toString());
  const wallMs = Date.parse((token.query["X-Amz-Date"] ?? "").replace(/(..)(..)T(..)(..)/, "-$1-$2T$3:$4:"));
  return Math.abs(Date.now() - wallMs) < 900_000 && Bun.deepEquals(token, await signIamToken(IAM_KEYS, IAM_REGION, wallMs));
}

function serve(client: TLSSocket, kafkaPort: number): void {
  const kafka = connect(kafkaPort, "127.0.0.1");
  const end = (): void => {
    client.destroy();
    kafka.destroy();
  };
  for (const socket of [client, kafka]) socket.on("error", end).on("close", end);
  kafka.pipe(client);
  let isLoggedIn = false;
  let received = Buffer.alloc(0);
  const take = async (body: Buffer): Promise<void> => {
    const key = body.readInt16BE(0);
    if (key === saslHandshakeApi.key) {
      const check = async ({ mechanism }: { mechanism: string }) =>
        newSaslHandshakeResponse({ errorCode: mechanism === "OAUTHBEARER" ? ErrorCodes.NONE : ErrorCodes.UNSUPPORTED_SASL_MECHANISM });
      client.write(await answer(saslHandshakeApi, body, check));
    } else if (key === saslAuthenticateApi.key) {
      const check = async ({ authBytes }: { authBytes: Uint8Array }) => {
        isLoggedIn = await isSigned(authBytes);
        return newSaslAuthenticateResponse(
          isLoggedIn ? {} : { errorCode: ErrorCodes.SASL_AUTHENTICATION_FAILED, errorMessage: "Access denied" },
        );
      };
      client.write(await answer(saslAuthenticateApi, body, check));
    } else if (isLoggedIn || key === apiVersionsApi.key) kafka.write(frame(body));
    else end();
  };
  client.on("data", (chunk: Buffer) => {
    received = Buffer.concat([received, chunk]);
    while (received.length >= 4 && received.length >= 4 + received.readInt32BE(0)) {
      const body = received.subarray(4, 4 + received.readInt32BE(0));
      received = received.subarray(4 + body.length);
      take(body).catch(end);
    }
  });
}

async function answer<Request, Response>(
  api: ApiDefinition<Request, Response>,
  body: Buffer,
  respond: (request: Request) => Promise<Response>,
): Promise<Buffer> {
  const [version, reader, writer] = [body.readInt16BE(2), new Reader(body), new Writer()];
  const { correlationId } = readRequestHeader(reader, api.requestHeaderVersion(version));
  writeResponseHeader(writer, newResponseHeader({ correlationId }), api.responseHeaderVersion(version));
  api.writeResponse(writer, await respond(api.readRequest(reader, version)), version);
  return frame(writer.toBytes());
}
