/** Lets a command work on many groups at once. A broker serves one connection's requests in turn, so each lane has its own client. */
import { mapAtOnce } from "../../base/collections/lists.ts";
import { LinkedController } from "../../base/waits/linked-controller.ts";
import { KafkaClient } from "../../client/kafka-client.ts";

const MAX_CLIENTS = 16;
/** A further client pays for its connections only if it gets several items. */
const ITEMS_OF_A_CLIENT = 4;

/** Works like `mapAtOnce`, and gives each call a client that no other call uses meanwhile. */
export async function mapWithClients<Item, Result>(
  client: KafkaClient,
  items: readonly Item[],
  work: (client: KafkaClient, item: Item) => Promise<Result>,
): Promise<Result[]> {
  using ended = new LinkedController(client.options.signal);
  const free = [client];
  return await mapAtOnce(items, Math.min(MAX_CLIENTS, Math.ceil(items.length / ITEMS_OF_A_CLIENT)), (item) => {
    const own = free.pop() ?? new KafkaClient({ ...client.options, signal: ended.signal });
    return work(own, item).finally(() => free.push(own));
  });
}
