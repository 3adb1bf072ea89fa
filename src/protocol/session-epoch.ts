/** The epochs of fetch sessions (KIP-227) and share sessions (KIP-932). */

export const OPENING_EPOCH = 0;
export const CLOSING_EPOCH = -1;

export function nextSessionEpoch(epoch: number): number {
  return epoch === 0x7fffffff ? 1 : epoch + 1;
}
