/** The section of docs/COMPATIBILITY.md on the schema registry. */

const results = [
  [
    'confluent-kafka 2.16.2 for Python',
    'its integration tests of the registry: 50 of 51 pass, with the blocking and with the asyncio client. The other expects a status 500 of Confluent 7.0.1',
  ],
  ["Confluent's Java client 7.5.3, with Avro", 'calls for schemas, subjects, settings and imports work'],
  ["franz-go's `sr` 1.9.0", 'calls for schemas, subjects, settings and imports work'],
  ['Karapace', 'its integration tests of the REST API: 106 of 186 pass. 64 more need its own settings or topic'],
]

export function registryTable(): string {
  return [['Client', 'Result'], ['---', '---'], ...results].map(cells => `| ${cells.join(' | ')} |`).join('\n')
}
