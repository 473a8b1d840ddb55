/** A greedy covering array: each value of a factor meets each value of every other factor in some row. */
const CANDIDATES = 30

/** `sizes` has the number of values of each factor. A row has the index of a value for each factor. */
export function pairwise(sizes: readonly number[], random: () => number): number[][] {
  const below = (count: number): number => Math.floor(random() * count)
  const keyOf = (a: number, x: number, b: number, y: number): string => (a < b ? [a, x, b, y] : [b, y, a, x]).join()
  const open = new Set<string>()
  for (const [b, size] of sizes.entries())
    for (let a = 0; a < b; a++) for (let x = 0; x < sizes[a]!; x++) for (let y = 0; y < size; y++) open.add(keyOf(a, x, b, y))
  const pairsOf = (row: readonly number[]): string[] => row.flatMap((y, b) => row.slice(0, b).map((x, a) => keyOf(a, x, b, y)))
  const best = <T>(all: readonly T[], score: (one: T) => number): T =>
    all.map(one => ({ one, score: score(one) + random() / 2 })).reduce((a, b) => (b.score > a.score ? b : a)).one
  const candidate = (): number[] => {
    const [a, x, b, y] = [...open][below(open.size)]!.split(',').map(Number)
    const row = sizes.map((_, factor) => (factor === a ? x! : factor === b ? y! : -1))
    for (const [factor, size] of sizes.entries()) {
      if (row[factor] !== -1) continue
      const choices = Array.from({ length: size }, (_, value) => value)
      row[factor] = best(choices, value => row.filter((other, i) => open.has(keyOf(i, other, factor, value))).length)
    }
    return row
  }
  const rows: number[][] = []
  while (open.size > 0) {
    const row = best(Array.from({ length: CANDIDATES }, candidate), one => pairsOf(one).filter(pair => open.has(pair)).length)
    for (const pair of pairsOf(row)) open.delete(pair)
    rows.push(row)
  }
  return rows
}
