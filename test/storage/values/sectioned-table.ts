import { JsonTable } from './support.ts'

/** A table whose one row group has three sections. Some of its columns have no value in the second one. */
export async function sectionedTable() {
  const documents = Array.from({ length: 1500 }, (_, id) => {
    const has = (every: number) => (id < 450 || id > 1050) && id % every !== 1
    return {
      id,
      text: String(id).padEnd(4000, 'x'),
      kind: has(3) ? `kind ${id % 4}` : null,
      flag: has(5) ? id % 3 === 0 : null,
      price: has(7) ? id + 0.5 : null,
      tags: has(11) ? Array.from({ length: (id + 1) % 4 }, (_, i) => (i === 1 ? null : `tag ${i}`)) : null,
      items: Array.from({ length: (id + 1) % 3 }, (_, n) => ({ n, sizes: n === 0 ? [id, 1] : [] })),
    }
  })
  const table = new JsonTable()
  await table.flush(documents.map(document => JSON.stringify(document)))
  return { table, documents }
}
