/** Names offsets in a message, such as "offsets 5 to 9" or "offset 5". `until` is exclusive. */
export function formatRange({ from, until }: { readonly from: number; readonly until: number }): string {
  return until - from === 1 ? `offset ${from}` : `offsets ${from} to ${until - 1}`;
}
