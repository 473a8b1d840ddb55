/** Loads a Protobuf schema with the files that it imports. */
import { create, createFileRegistry, fromBinary } from '@bufbuild/protobuf'
import type { FileRegistry } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'
import type { FileDescriptorProto } from '@bufbuild/protobuf/wkt'
import { invalidSchema } from '../../refusal.ts'
import type { SchemaSource } from '../../schema-lookup.ts'
import { conflictText } from '../format.ts'
import { isCustom, setOption } from './proto-options.ts'
import type { Owner, WrittenOption, WrittenOptions } from './proto-options.ts'
import { parseProto } from './proto-parser.ts'
import { Symbols, declarationsOf, scopeOf } from './proto-symbols.ts'
import { importedFiles, usedConflict } from './proto-versions.ts'
import { wellKnownFile } from './well-known-files.ts'

export interface ProtoSchema {
  /** The descriptor, with all type names resolved to full names. */
  readonly file: FileDescriptorProto
  /** `symbols` and `registry` also cover the imported files. */
  readonly symbols: Symbols
  readonly registry: FileRegistry
  /** Options that no imported file declares, or whose values do not fit. They stay in the text, but not in the descriptor. */
  readonly unknownOptions: WrittenOptions
  /** Name of a type whose versions in the dependencies contradict each other, so that data cannot be read. */
  readonly conflict: string | null
}

/** Confluent's clients expect this name. */
const FILE_NAME = 'default'

/** Whether the text is a FileDescriptorProto in base64. No `.proto` file with a declaration looks like one. */
export function isSerialized(text: string): boolean {
  return /^[A-Za-z0-9+/]+={0,2}$/.test(text.trim())
}

/** Loads a schema for reading data. Throws a Refusal if the schema is invalid or has a conflict. */
export function loadProto(source: Pick<SchemaSource, 'text' | 'dependencies'>): ProtoSchema {
  const schema = inspectProto(source)
  if (schema.conflict !== null) throw invalidSchema(conflictText(schema.conflict))
  return schema
}

/** Throws a Refusal if the schema is invalid. */
export function inspectProto({ text, dependencies }: Pick<SchemaSource, 'text' | 'dependencies'>): ProtoSchema {
  const { texts, conflicts } = importedFiles(dependencies)
  const symbols = new Symbols()
  const files = new Map<string, FileDescriptorProto | null>()

  const load = (name: string, source: string | FileDescriptorProto): { file: FileDescriptorProto; options: WrittenOptions } => {
    const loaded = typeof source === 'string' ? parseProto(source) : { file: source, options: new Map() }
    const { file } = loaded
    file.name = name
    files.set(name, null)
    for (const path of [...file.dependency, ...file.optionDependency]) {
      if (files.get(path) === null) throw invalidSchema(`${path} imports itself`)
      if (files.has(path)) continue
      const imported = texts.get(path) ?? wellKnownFile(path)
      if (imported === undefined) throw invalidSchema(`the import "${path}" needs a reference with this name`)
      load(path, imported)
    }
    symbols.link(file)
    // Move the file to the end of the map: `createFileRegistry` needs each file after its imports.
    files.delete(name)
    files.set(name, file)
    for (const [owner, options] of loaded.options) if ('$typeName' in owner) setStandardOptions(owner as Owner, options)
    return loaded
  }

  const unknownOptions = new Map<object, WrittenOption[]>()
  const keep = (owner: Owner, option: WrittenOption): void => {
    unknownOptions.getOrInsert(owner, []).push(option)
  }
  const setStandardOptions = (owner: Owner, options: readonly WrittenOption[]): void => {
    for (const option of options) if (!isCustom(option) && !setOption(owner, option)) keep(owner, option)
  }

  const { file, options } = load(
    FILE_NAME,
    isSerialized(text) ? checked(() => fromBinary(FileDescriptorProtoSchema, Buffer.from(text, 'base64'))) : text,
  )
  const registry = checked(() => createFileRegistry(create(FileDescriptorSetSchema, { file: [...files.values()].map(other => other!) })))
  for (const { declaration, scope } of [{ declaration: file, scope: scopeOf(file) }, ...declarationsOf(file)]) {
    for (const option of options.get(declaration)?.filter(isCustom) ?? []) {
      const path = option.path.map(part => part.replace(/(?<=^\().*(?=\)$)/, name => symbols.extensionName(name, scope) ?? name))
      if (!setOption(declaration, { ...option, path }, registry)) keep(declaration, option)
    }
  }
  return { file, symbols, registry, unknownOptions, conflict: usedConflict(file, symbols, conflicts) }
}

/** Runs a function of the Protobuf library, whose errors mean that the descriptor is invalid. */
export function checked<T>(task: () => T): T {
  try {
    return task()
  } catch (error) {
    throw invalidSchema(`its descriptor is invalid: ${(error as Error).message}`)
  }
}
