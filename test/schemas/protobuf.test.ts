/** Validity, printing and compatibility of Protobuf schemas. `referees.slow.ts` compares the descriptors with those of protoc. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { fromBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { operations } from '../../storage/schemas/formats/operations.ts'
import { Refusal } from '../../storage/schemas/refusal.ts'
import { sourceOf } from './support.ts'
import { fc } from '../support/fast-check.ts'

const files = ['legacy', 'modern', 'edition'].map(name => readFileSync(new URL(`protos/${name}.proto`, import.meta.url), 'utf8'))
const parse = (text: string, imports = {}) => operations.parse(sourceOf('PROTOBUF', text, imports))
const serialized = (text: string) => operations.serializeProto(sourceOf('PROTOBUF', text))
const textsOf = (text: string) => [parse(text).canonical, parse(text).normal, parse(text).explicit?.text]
const proto3 = (body: string) => `syntax = "proto3"; ${body}`

test('text, descriptor and the stored text of a file are one schema', () => {
  for (const text of files) {
    const parsed = parse(text)
    assert.equal(parsed.flaw, null)
    const saved = ['\r\n', '\r'].map(end => `\uFEFF// a comment\n${text}`.replaceAll('\n', end))
    for (const other of [serialized(text), parsed.canonical, parsed.explicit?.text ?? text, ...saved])
      assert.deepEqual(textsOf(other), textsOf(text))
  }
})

test('the stored text has a fixed form, on which ids depend', () => {
  const text = proto3(`package a; import "confluent/meta.proto"; import "google/type/date.proto"; // why
    message M { oneof o { bool b = 3; } google.type.Date d = 2 [(confluent.field_meta) = { params: [{ key: "k", value: "v" }], doc: 'x' }, (mine).x = -1];
      message TagsEntry { option map_entry = true; string key = 1; M value = 2; } repeated TagsEntry tags = 1 [json_name = "tags"]; }`)
  const expected = `syntax = "proto3";
package a;

import "confluent/meta.proto";
import "google/type/date.proto";

message M {
  .google.type.Date d = 2 [(confluent.field_meta) = { doc: "x" params: { key: "k" value: "v" } }, (mine).x = -1];
  map<string, .a.M> tags = 1;
  oneof o {
    bool b = 3;
  }
}
`
  assert.equal(parse(text).canonical, expected)
  assert.match(parse(text).normal, /tags = 1;\n.* d = 2/)
})

test('nested messages keep their positions, also beside maps and groups', () => {
  for (const text of textsOf(files[0]!)) {
    const { nestedType } = fromBinary(FileDescriptorProtoSchema, Buffer.from(serialized(text!), 'base64')).messageType[1]!
    assert.deepEqual(
      nestedType.map(({ name }) => name),
      ['First', 'PartsEntry', 'Second', 'Line'],
    )
  }
})

test('the oneof that an optional field implies may be written out', () => {
  const message = (fields: string) => proto3(`message M { ${fields} oneof o { bool b = 2; } }`)
  assert.equal(serialized(message('oneof _a { optional int32 a = 1; }')), serialized(message('optional int32 a = 1;')))
  assert.throws(() => parse(message('oneof _a { optional int32 a = 1; int32 c = 3; }')), /has no label/)
})

test('invalid files are refused with their reason', () => {
  const cases: [string, RegExp][] = [
    ['message M {\nint32 a = 1; }', /line 2: expected "optional"/],
    [proto3('message M { int32 a = 1 }'), /expected ";"/],
    [proto3('message M { int32 a = 1; int32 b = 1; }'), /number 1 twice/],
    [proto3('message M { int32 a = 0; }'), /not between 1 and/],
    [proto3('message M {} enum M { A = 0; }'), /M is defined twice/],
    [proto3('package a; message M { message a {} a.M m = 1; }'), /a\.M of a\.M\.m is not defined/],
    [proto3('import "other.proto";'), /needs a reference/],
    [proto3('message M { map<float, int32> a = 1; }'), /type of a key/],
    [proto3('/* open'), /unexpected/],
    [proto3('message M {'.repeat(65)), /64 levels/],
    ['AAAA', /descriptor is invalid/],
  ]
  for (const [text, reason] of cases) assert.throws(() => parse(text), reason)
  assert.throws(() => parse('import "a";', { a: 'import "a";' }), /imports itself/)
  for (const body of ['enum E { A = 1; }', 'message M { reserved 1 to 3; int32 a = 3; }', 'enum E { A = 0; B = 0; }'])
    assert.notEqual(parse(proto3(body)).flaw, null)
})

test('changes that keep the wire format are compatible', () => {
  const problems = (reader: string, writer: string, syntax = 'proto3') => {
    const [a, b] = [reader, writer].map(body =>
      sourceOf('PROTOBUF', `syntax = "${syntax}"; enum E { Z = 0; } message N {} message M { ${body} }`),
    )
    return operations.compare(a!, b!).join()
  }
  for (const [reader, writer] of [
    ['int32 b = 2;', 'string a = 1;'],
    ['uint64 renamed = 1;', 'E a = 1;'],
    ['repeated bytes a = 1;', 'string a = 1;'],
    ['map<int64, N> b = 1;', 'map<int32, N> a = 1;'],
    ['oneof o { int32 a = 1; int32 b = 2; }', 'optional int32 a = 1;'],
    ['oneof o { int32 a = 1; } int32 b = 2;', 'oneof o { int32 a = 1; int32 b = 2; }'],
  ] as const)
    assert.equal(problems(reader, writer), '')
  for (const [reader, writer, reason] of [
    ['sint32 a = 1;', 'int32 a = 1;', /sint32 in the reader and int32/],
    ['M a = 1;', 'N a = 1;', /type \.M in the reader/],
    ['map<string, M> a = 1;', 'map<string, N> a = 1;', /has the type/],
    ['int32 a = 1;', 'repeated int32 a = 1;', /repeated in only one/],
    ['', 'message Inner {}', /M\.Inner, the reader lacks this message/],
    ['oneof o { int32 a = 1; }', 'oneof o { int32 a = 1; int32 b = 2; }', /oneof o lacks field 2/],
    ['oneof p { int32 a = 1; }', 'oneof o { int32 a = 1; int32 b = 2; }', /lacks field 2/],
    ['oneof o { int32 a = 1; int32 b = 2; }', 'int32 a = 1; int32 b = 2;', /share a oneof/],
  ] as const)
    assert.match(problems(reader, writer), reason)
  assert.match(problems('required int32 a = 1;', 'optional int32 a = 1;', 'proto2'), /required only in the reader/)
  assert.match(problems('', 'required int32 a = 1;', 'proto2'), /lacks the required/)
  assert.match(operations.compare(sourceOf('PROTOBUF', 'package a;'), sourceOf('PROTOBUF', 'package b;')).join(), /package/)
  const importing = (type: string) =>
    sourceOf('PROTOBUF', proto3('import "n"; message M { N n = 1; }'), { n: proto3(`message N { ${type} a = 1; }`) })
  assert.match(operations.compare(importing('string'), importing('int32')).join(), /in N, field 1/)
  const moved = (scope: string, type: string) =>
    sourceOf('PROTOBUF', proto3(`import "n"; message M { ${scope}.N n = 1; }`), {
      n: proto3(`package ${scope}; message N { ${type} a = 1; }`),
    })
  assert.deepEqual(operations.compare(moved('v2', 'int64'), moved('v1', 'int32')), [])
  assert.match(operations.compare(moved('v2', 'string'), moved('v1', 'int32')).join(), /in v1.N, field 1/)
})

function assertParsedOrRefused(text: string): void {
  let canonical: string
  try {
    canonical = parse(text).canonical
  } catch (error) {
    return assert.ok(error instanceof Refusal, error as Error)
  }
  assert.equal(parse(canonical).canonical, canonical)
  parse(serialized(canonical))
}

test('a damaged text or descriptor is parsed or refused', async () => {
  const words = files.map(text => text.split(/\b/))
  const ofText = fc.property(fc.nat(2), fc.nat(), fc.nat(), fc.nat(3), (file, at, from, count) => {
    const own = words[file]!
    assertParsedOrRefused(own.toSpliced(at % own.length, count, own[from % own.length]!).join(''))
  })
  await fc.assert(ofText, { numRuns: 250 })
  const descriptors = files.map(serialized)
  const ofBytes = fc.property(fc.nat(2), fc.nat(), fc.nat(255), (file, at, byte) => {
    const bytes = Buffer.from(descriptors[file]!, 'base64')
    bytes[at % bytes.length] = byte
    assertParsedOrRefused(bytes.toString('base64'))
  })
  await fc.assert(ofBytes, { numRuns: 120 })
})
