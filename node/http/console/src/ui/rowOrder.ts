/** Rows whose keys are in `shown` keep that order, and new rows follow them. */
export function keepOrder<Row>(rows: readonly Row[], keyOf: (row: Row) => string, shown: string[]) {
  const places = new Map(shown.map((key, place) => [key, place]));
  const placeOf = (row: Row) => places.get(keyOf(row)) ?? places.size;
  return [...rows].sort((a, b) => placeOf(a) - placeOf(b));
}

export type SortKey = string | number | bigint;

export function sortBy<Row>(
  rows: readonly Row[],
  keyOf: (row: Row) => SortKey,
  descending: boolean,
) {
  const compare = (a: SortKey, b: SortKey) => Number(a > b) - Number(a < b);
  return [...rows].sort((a, b) => (descending ? -1 : 1) * compare(keyOf(a), keyOf(b)));
}
