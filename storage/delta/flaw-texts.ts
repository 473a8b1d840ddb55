/**
 * The wording in which the doctor, the console and `bayou table` show flaws. The lines of `bayou.column.flaws` and `bayou.current.flaws` are
 * a stored format that earlier releases read too, so they are reworded only for display.
 */

/** Each stored phrase, with the text that is shown for it. No replacement adds a semicolon, because the last one begins the remedy. */
const rewordings: readonly (readonly [stored: RegExp, shown: string])[] = [
  // Problems of column-flaws.ts
  [
    /^(.+) lacks values of another type, which are in a column with that type in its name(?=;)/,
    'some values of $1 have a different type, and are stored in a separate column with the type as a suffix, such as _string, or in the field of a union branch',
  ],
  [/^(.+) lacks values of another type(?=;)/, 'some values of $1 have a different type, and are missing from the column'],
  [
    /^(.+) lacks or has rounded numbers that its type cannot hold/,
    'some numbers in $1 do not fit the column type, and are missing or rounded',
  ],
  [/^fields have no column, because the table has reached/, 'some fields have no column, because the table has reached'],
  [/columns that the format auto gives a schema/, 'columns that the auto format allows for a schema'],
  [/^fields have no column, because their name/, 'some fields have no column, because their name'],
  [/^keys of a map have no column/, 'some keys of a map have no column'],
  [
    /^objects have a field twice, and its column has the first value/,
    'some JSON objects contain the same field twice, and its column holds the first value',
  ],
  [
    /^messages have NULL in all columns, because they are malformed, of another format, or of an unknown schema/,
    'some messages have NULL in all columns, because they are malformed, are in a different format, or use an unknown schema',
  ],
  [
    /^messages have NULL in all columns, because they are malformed or of another format/,
    'some messages have NULL in all columns, because they are malformed or in a different format',
  ],
  [
    /^keys have no columns, because a field of the values has the column keyFields/,
    'message keys have no columns, because a field of the message values already uses the column name keyFields',
  ],
  [/^Protobuf messages have fields that their schema lacks/, 'some Protobuf messages contain fields that are not in their schema'],
  [/ may lack values until the table is typed again/, ' may be missing values until the backfill has finished'],
  [
    /^older rows are not typed yet, and may lack any column/,
    'older rows have not been backfilled yet, and may be missing values in any column',
  ],

  // Their remedies
  [/\bread them from the column (value|key)\b/, 'read the original data from the $1 column'],
  [/; raise that config, or /, '; raise bayou.value.columns.max, or '],
  [/, or name a type in bayou\.value\.json\.hints$/, ', or declare the type in bayou.value.json.hints'],
  [/, and erase them or set (\S+) to end this warning$/, ', and to clear this warning, erase these messages or set $1'],
  [/; give the producer the schema with which it encodes$/, '; configure the producer with the schema that it actually encodes with'],
  [/; wait until bayou table shows that typing is done$/, '; wait until bayou table shows that the backfill is done'],
  [/; the work has stopped: /, '; the backfill has stopped: '],

  // Problems of storage/current/
  [/^changes without a key are left out/, 'change events without a key are skipped'],
  [/^changes came without their row or document/, 'some change events arrived without their row or document'],
  [/^rows have (?=Debezium|NULL|the columns|their message|another scale)/, 'some rows have '],
  [/because the topic lacks the change that had the value/, 'because the topic does not contain the change event that had the value'],
  [/that an UPDATE left alone/, 'that an UPDATE did not change'],
  [/a large list that was left alone/, 'a large list that did not change'],
  [/if an UPDATE leaves them alone/, 'if an UPDATE does not change them'],
  [
    /^records have left the topic before they were merged/,
    'some records were deleted from the topic before they were merged into the current-state table',
  ],
  [
    /^the table was begun before the topic had a database's changes/,
    'the current-state table was created before the topic contained database change events',
  ],
  [/, and this one has them as they were/, ', and the current-state table still has the old rows'],
  [/^another program has changed its files, so it gets/, 'another program has changed the files of the current-state table, so it gets'],
  [/because their records had left the topic when it was typed/, 'because their records were deleted from the topic before the backfill'],
  [/^the key has other columns or types since /, 'the columns or types of the key changed at '],
  [/, and older rows may be gone/, ', and older rows may no longer exist in the database'],

  // Their remedies
  [/\bsend a truncate\b/, 'send a truncate event'],
  [/\bsend these rows again by an incremental snapshot/, 'resend these rows with an incremental snapshot'],
  [/; send these keys again/, '; resend these keys'],
  [/; send these again/, '; resend these events'],
  [
    /; give the table a primary key or the connector message\.key\.columns/,
    '; add a primary key to the source table or set message.key.columns in the connector',
  ],
  [
    /; give the table REPLICA IDENTITY FULL and flattened events add\.fields=op/,
    '; set REPLICA IDENTITY FULL on the source table, set add.fields=op for flattened events',
  ],
  [/; give the table REPLICA IDENTITY FULL/, '; set REPLICA IDENTITY FULL on the source table'],
  [/; give the connector skipped\.operations=none/, '; set skipped.operations=none in the connector'],
  [/; give ExtractNewRecordState (\S+), or each table a topic/, '; set $1 in ExtractNewRecordState, or use one topic per table'],
]

/** Returns a stored flaw, of the form "problem; remedy", as it is shown to users. A line without a known phrase is returned unchanged. */
export function shownFlaw(line: string): string {
  return rewordings.reduce((text, [stored, shown]) => text.replace(stored, shown), line)
}
