/** Counts the reads that the bucket has answered. A slow bucket raises the count, and a silent or failing one does not. */
import { type SendCall, type StoreCall, StoreDecorator } from "../../objectstore/store-decorator.ts";

export class CountedReads extends StoreDecorator {
  answeredCount = 0;

  protected override async pass<Answer>(_call: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    const answer = await send();
    this.answeredCount += 1;
    return answer;
  }
}
