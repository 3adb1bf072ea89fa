/**
 * Counts the reads that the bucket has answered. The count keeps rising while the bucket is only slow, and stops rising if the bucket fails
 * or does not respond.
 */
import { type SendCall, type StoreCall, StoreDecorator } from "../../objectstore/store-decorator.ts";

export class CountedReads extends StoreDecorator {
  answeredCount = 0;

  protected override async pass<Answer>(_call: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    const answer = await send();
    this.answeredCount += 1;
    return answer;
  }
}
