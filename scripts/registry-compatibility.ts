/** The section of docs/COMPATIBILITY.md on the schema registry. */

const results = [
  [
    'confluent-kafka 2.16.2 for Python',
    'its integration tests of the registry: 50 of 51 pass, with the blocking and with the asyncio client. The other expects a status 500 of Confluent 7.0.1',
  ],
  [
    "Confluent's Java client 7.5.3, with Avro",
    'calls for schemas, subjects, settings and imports work. `/v1/metadata/id` and `/v1/metadata/version` are not served',
  ],
  ["franz-go's `sr` 1.9.0", 'calls for schemas, subjects, settings and imports work'],
  ['Karapace', 'its integration tests of the REST API: 106 of 186 pass. 64 more need its own settings or topic'],
]

export function registryTable(): string {
  return [['Client', 'Result'], ['---', '---'], ...results].map(cells => `| ${cells.join(' | ')} |`).join('\n')
}

export const registryDifferences = [
  'Responses add `guid`, `schemaType` and `warnings`, and lists of subjects are sorted. A compatibility check returns `messages` only with `verbose=true`, and `includeSubjects` is ignored. `DELETE /config/{subject}` returns `compatibilityLevel`.',
  'A malformed body has the code 42201, an unknown id 40403, and a missing subject 40401. `GET /mode/{subject}` returns 404 if the subject has no mode of its own, unless you pass `defaultToGlobal`. A compatibility check against the latest version succeeds if the subject has no versions.',
  'Returned schemas are formatted differently. Two schemas count as different if their custom attributes differ. Unless `normalize` is on, they also do if their JSON properties are in another order. Avro namespaces may have any characters.',
  'A schema gets a new id after its permanent deletion. A version can be deleted softly while only deleted versions refer to it. A Protobuf reference must have the name of its import.',
  'JSON Schemas are compared by the documents that they accept. So a change to the schema `true`, which accepts everything, is always backward compatible, and so is a change from the schema `false`. Adding `propertyNames` is not.',
  '`Accept` is ignored, a body must be UTF-8 with a media type, and `/` is the console.',
]
