/** Sends the same HTTP request on many connections at once. The clients read only the start of their responses. */

export interface Call {
  readonly method: string;
  readonly path: string;
  readonly body?: Uint8Array | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

export interface Outcome {
  /** It is 0 if the connection has ended without a response. */
  readonly status: number;
  /** The start of the response's body. */
  readonly text: string;
}

const PIECE_BYTES = 256 * 1024;
/** A listener's backlog drops connections if many more arrive at once. */
const CONNECTS_AT_ONCE = 200;
const NOTHING = new Uint8Array();

interface Client {
  send(): void;
  readonly outcome: Promise<Outcome>;
  close(): void;
}

async function connect(port: number, head: Uint8Array, body: Uint8Array): Promise<Client> {
  const { promise: outcome, resolve } = Promise.withResolvers<Outcome>();
  const unsent: Uint8Array[] = [];
  let received = "";
  const send = (): void => {
    while (unsent.length > 0) {
      const piece = unsent[0]!.subarray(0, PIECE_BYTES);
      const taken = Math.max(0, socket.write(piece));
      unsent[0] = unsent[0]!.subarray(taken);
      if (taken < piece.length) return;
      if (unsent[0].length === 0) unsent.shift();
    }
  };
  const finish = (): void => resolve({ status: Number(received.slice(9, 12)), text: received.split("\r\n\r\n")[1] ?? received });
  const socket = await Bun.connect({
    hostname: "127.0.0.1",
    port,
    socket: {
      data(_, chunk) {
        received += chunk.toString("latin1", 0, 2000);
        unsent.length = 0;
        // The head may arrive in pieces.
        if (!received.includes("\r\n\r\n")) return;
        // The body of an error may follow its head.
        if (/^HTTP\S+ [45]/.test(received) && /content-length: [1-9].*\r\n\r\n$/is.test(received) && head[0] !== 0x48) return;
        socket.pause();
        finish();
      },
      drain: () => send(),
      close: finish,
      error: finish,
    },
  });
  return {
    outcome,
    close: () => socket.terminate(),
    send() {
      unsent.push(head, body);
      send();
    },
  };
}

/** The clients take turns among `logins`. With `stalls`, all stay connected until each has its status. */
export async function sendCrowd(port: number, call: Call, count: number, logins: readonly string[], stalls: boolean): Promise<Outcome[]> {
  const { method, path, body } = call;
  const heads = logins.map((authorization) => {
    const content = body && { "content-type": "application/json", "content-length": body.length };
    const lines = Object.entries({ host: "127.0.0.1", authorization, ...content, ...call.headers }).map((each) => each.join(": "));
    return Buffer.from([`${method} ${path} HTTP/1.1`, ...lines, "", ""].join("\r\n"));
  });
  const clients: Client[] = [];
  try {
    while (clients.length < count) {
      const length = Math.min(CONNECTS_AT_ONCE, count - clients.length);
      const some = await Promise.all(Array.from({ length }, (_, at) => connect(port, heads[at % heads.length]!, body ?? NOTHING)));
      clients.push(...some);
      // The broker closes a connection that is silent for 10 s, so a very large crowd cannot wait until all have connected.
      if (count > 2000) for (const client of some) client.send();
    }
    if (count <= 2000) for (const client of clients) client.send();
    return await Promise.all(clients.map(({ outcome, close }) => (stalls ? outcome : outcome.finally(close))));
  } finally {
    for (const client of clients) client.close();
  }
}
