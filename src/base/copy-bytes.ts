/** Copies bytes that must outlive their request. `Buffer.slice` gives only a view, even where the type says Uint8Array. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes);
}
