/** What users may do at each broker of a secured cluster, asked over connections of their own; and how soon what was taken away is gone everywhere. */
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import { ClientConnection } from "../../../src/client/client-connection.ts";
import { passwordLogin } from "../../../src/client/client-mechanisms.ts";
import {
  alterUserScramCredentialsApi,
  newAlterUserScramCredentialsRequest,
  newScramCredentialDeletion,
} from "../../../src/protocol/messages/alter-user-scram-credentials.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../src/protocol/messages/metadata.ts";
import { BunTransport } from "../../../src/server/bun-transport.ts";
import { mustRunTool, runTool, type ToolResult } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";
import { type Credentials, mechanism, type User } from "./credentials.ts";

const pollMs = 5;
const deadlineMs = 30_000;
const SCRAM_SHA_512 = 2;
const transport = new BunTransport((error) => {
  throw error;
});

const BANNED_WITHIN_MS = 5_000;

export class Access {
  readonly #credentials: Credentials;
  readonly #nodeIds: readonly number[];

  constructor(credentials: Credentials, nodeIds: readonly number[]) {
    this.#credentials = credentials;
    this.#nodeIds = nodeIds;
  }

  /** Refused logins of other clients here may have banned this address for a second. */
  async connect(user: User, nodeId: number): Promise<ClientConnection> {
    const deadline = performance.now() + BANNED_WITHIN_MS;
    for (;;) {
      try {
        return await this.#connectOnce(user, nodeId);
      } catch (error) {
        if ((error as { readonly code?: string }).code !== "broker-unreachable" || performance.now() > deadline) throw error;
      }
    }
  }

  #connectOnce(user: User, nodeId: number): Promise<ClientConnection> {
    const [host = "", port] = this.#credentials.placeOf(nodeId).split(":");
    return ClientConnection.open(
      { host, port: Number(port) },
      {
        ...{ transport, clock: new SystemClock(), random: new SystemRandom(), tls: this.#credentials.tls },
        ...{
          login: passwordLogin({ mechanism, user, password: this.#credentials.passwordOf(user) }),
          clientId: `access-${user}`,
          softwareVersion: "1",
        },
        ...{ connectTimeoutMs: 10_000, requestTimeoutMs: 10_000 },
      },
    );
  }

  /** The code of the trouble that a login at this broker meets; undefined: it works. */
  async findRefusal(user: User, nodeId: number): Promise<string | undefined> {
    try {
      (await this.connect(user, nodeId)).close();
      return undefined;
    } catch (error) {
      return String((error as { readonly code?: string }).code);
    }
  }

  /** `weir acl WORDS` as this user, at one broker. */
  async acl(user: User, nodeId: number, ...words: readonly string[]): Promise<ToolResult> {
    const where = ["--bootstrap-server", this.#credentials.placeOf(nodeId), "--command-config", this.#credentials.propertiesOf(user)];
    return runTool([weirExecutable, "acl", ...words, ...where]);
  }

  async mustAcl(user: User, nodeId: number, ...words: readonly string[]): Promise<void> {
    const { exitCode, stdout, stderr } = await this.acl(user, nodeId, ...words);
    if (exitCode !== 0) throw new Error(`weir acl ${words.join(" ")} as ${user} ended with ${exitCode}: ${stdout}${stderr}`);
  }

  async createUser(as: User, nodeId: number, name: User): Promise<void> {
    const where = ["--bootstrap-server", this.#credentials.placeOf(nodeId), "--command-config", this.#credentials.propertiesOf(as)];
    await mustRunTool([weirExecutable, "user", "create", name, ...where], { stdin: this.#credentials.passwordOf(name) });
  }

  /** Deletes a user through a broker. */
  async deleteUser(as: User, nodeId: number, name: User): Promise<void> {
    const connection = await this.connect(as, nodeId);
    const deletions = [newScramCredentialDeletion({ name, mechanism: SCRAM_SHA_512 })];
    const { results } = await connection.request(alterUserScramCredentialsApi, newAlterUserScramCredentialsRequest({ deletions }));
    connection.close();
    const errorCode = results[0]?.errorCode;
    if (errorCode !== 0) throw new Error(`${as} could not delete ${name}: error ${errorCode}`);
  }

  /** While `takeAway` goes on: how long until each broker refuses the topic, or closes the connection, that `user` had before. The longest of all. */
  async measureLoss(user: User, topic: string, takeAway: () => Promise<void>): Promise<number> {
    const connections = await Promise.all(this.#nodeIds.map((nodeId) => this.connect(user, nodeId)));
    for (const connection of connections) {
      if (!(await mayDescribe(connection, topic))) throw new Error(`${user} may not use ${topic} at ${connection.place.port}`);
    }
    const began = performance.now();
    const taken = takeAway();
    const lost = connections.map(async (connection) => {
      while (await mayDescribe(connection, topic)) {
        if (performance.now() - began > deadlineMs) throw new Error(`${user} can still use ${topic} at ${connection.place.port}`);
        await Bun.sleep(pollMs);
      }
      return performance.now() - began;
    });
    await taken;
    const times = await Promise.all(lost);
    for (const connection of connections) connection.close();
    return Math.max(...times);
  }
}

async function mayDescribe(connection: ClientConnection, topic: string): Promise<boolean> {
  const request = newMetadataRequest({ topics: [newMetadataRequestTopic({ name: topic })], allowAutoTopicCreation: false });
  const answer = await connection.request(metadataApi, request, { max: 12 }).catch(() => undefined);
  return answer?.topics[0]?.errorCode === 0;
}
