/** Short scripts with which the model finds a fault, each with the seed that gives its order of events. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { play } from './play.ts'
import { VirtualWorld } from './virtual/world.ts'

const scripts = {
  'appended rows are typed although an OPTIMIZE takes them first': [201, 'create debezium 2 format=auto; write a b c d; append; optimize'],
  'appended rows keep their partitions if an OPTIMIZE puts them beside the records of one': [
    33,
    'join; busy; create protobuf 3 format=auto policy=compact,delete segment=7 retention=5 tableRetention=-1; keyless; write a b c d; ' +
      'trim 3 0.5; write c b; policy compact; tombstone d c; retention 2; append; optimize',
  ],
  'compaction keeps the history of a table': [
    1,
    'create json 1 retention=2 tableRetention=-1; write a b c; days 3; policy compact; days 1.5',
  ],
  'a tombstone in the history stays with the rows before it': [
    1,
    'create json 1 policy=compact,delete segment=7 retention=2 tableRetention=-1; write a b; check; tombstone a; check; write c; days 3; days 1.5',
  ],
  'a tombstone stays while another partition has its key': [
    1,
    'create json 1 policy=compact; write a b; partitions; tombstone a; write c; days 1.5; write c; days 1.5',
  ],
  'an erased tombstone stays in a restored topic that has older rows of its key': [
    1,
    'create json 1 retention=2; write a b; days 1.5; tombstone a; check; backup; days 1; check; erase whereKey a; check; restoreTopic newest keep-records here',
  ],
  'compaction keeps records without a key': [1, 'create json 1; keyless; write a a; policy compact; write b; days 1.5'],
  'the current-state table of a deleted topic goes on': [
    2,
    'create json 1 retention=2 current=true; write a b; check; write a; tombstone b; delete; days 3; undelete same',
  ],
  'a restore with --keep-records keeps the history of a table': [
    1,
    'create json 1 retention=2 tableRetention=4; write a b; days 3; backup; days 3; restoreCluster newest keep-records; days 1.5',
  ],
  'a topic that gets the policy delete after a restore with --keep-records has its own retention': [
    1,
    'create json 1 policy=compact retention=2; write a b; backup; restoreCluster newest keep-records; days 3; policy compact,delete; days 1.5',
  ],
  'a restore erases what compaction took before the erasure': [
    1,
    'create json 1 policy=compact; write a b; backup; check; write a b; write c; days 1.5; erase key a; restoreCluster newest aged',
  ],
  'a restore erases appended rows': [1, 'create json 1; write a; check; append; backup; check; erase key x; restoreCluster newest aged'],
  'a second restore repeats the erasures of the first': [
    1,
    'create json 1; write a b; backup; restoreTopic newest aged here; @1 erase key a; restoreTopic newest aged here',
  ],
  'an erasure by key takes all changes of a row': [1, 'create debezium 1 format=auto current=true; write a b; write a; check; erase key a'],
  'an erasure of the newest record goes back to the earlier one, also in a derived topic and after a restore': [
    1,
    'create debezium 2 format=auto current=true; write a b; derive; write a b; check; backup; erase newest a; check; restoreCluster newest aged',
  ],
  'an erasure by a condition takes the earlier tombstone of its key': [
    1,
    'create json 1 format=auto current=true; write a b; tombstone a; write a; check; erase where a',
  ],
  'an erasure ends after a field was renamed': [
    1,
    'create avro 1 format=auto current=true; write a b; check; evolve 3; write c d; check; erase key b',
  ],
  'a restored topic is not read with the schemas of another cluster': [
    1,
    'create avro 1 format=auto; write a b; backup; restoreTopic newest aged beside-other-schemas',
  ],
  'the current state of an emptied topic that becomes bytes has a warning': [
    1,
    'create debezium 1 format=auto retention=2 current=true; write a; check; days 3; format bytes; check; write b',
  ],
  'a mirror is split, copied anew, joined and promoted': [
    1,
    'join; busy; create json 1; link json 3 format=auto current=true; @1 shards 1; @1 transact 0 a b; check; @1 delete; @1 shards 1; ' +
      '@1 write c; check; @1 shards 100; promote orderly',
  ],
  'a derived topic loses erased rows, goes on after an undelete, and in a restored cluster': [
    1,
    'join; create avro 2 format=auto; write a b c; derive; evolve 3; write a b; check; backup; erase key a; delete; undelete renamed; ' +
      'write d; check; restoreCluster newest aged; write c',
  ],
  'an erasure reaches or names derived rows whose records have left, also behind a purged topic': [
    1,
    'create json 1 format=auto; write a b; derive copy root delete; derive keyed chain delete; check; derive copy chain delete; check; trim 0 0.5; ' +
      'days 1; write a; check; erase key a; check; changeDerived 0 purge; erase where b',
  ],
  'a repeated erasure reaches a derived topic that was deleted, and one that was restored': [
    1,
    'create json 1; write a b c; derive copy root delete; derive copy chain delete; check; backup; changeDerived 0 delete; erase where b; ' +
      'check; erase where b; check; changeDerived 1 purge; changeDerived 0 erase; erase where c; check; changeDerived 1 restore',
  ],
  'an erasure in a restored source reaches the rows of the soft-deleted one': [
    1,
    'create json 1; write a b; derive copy root delete; check; backup; delete; restoreTopic newest aged here; erase where b',
  ],
  'an erasure in a mirror names the topics that have read its first copy': [
    1,
    'create json 1; link json 1; @1 derive copy root delete; check; @1 delete; @1 erase where b',
  ],
} as const

const python = noDeltaReaders ? null : new DeltaReader(new URL('other_program.py', import.meta.url))
after(() => python?.close())

for (const [title, [seed, script]] of Object.entries(scripts))
  test(title, { skip: noDeltaReaders }, async () => {
    const { failure } = await play(new VirtualWorld(seed, python), seed, [...script.split('; '), 'check'])
    assert.ifError(failure)
  })
