/** Parses the text of a `.proto` file into a descriptor, as `protoc` would. Names of types and options are resolved later. */
import { create } from '@bufbuild/protobuf'
import * as pb from '@bufbuild/protobuf/wkt'
import { FIELD_NUMBER_MAX, INT32_MAX, entryNameOf, jsonNameOf, scalarTypes } from './descriptors.ts'
import type { WrittenOption, WrittenOptions } from './proto-options.ts'
import { Tokens, escapedBytes } from './proto-tokens.ts'

const { FieldDescriptorProto_Label: Label, FieldDescriptorProto_Type: Type } = pb
const labels: ReadonlyMap<string, pb.FieldDescriptorProto_Label> = new Map([
  ['optional', Label.OPTIONAL],
  ['required', Label.REQUIRED],
  ['repeated', Label.REPEATED],
])
const editions: ReadonlyMap<string, pb.Edition> = new Map([
  ['2023', pb.Edition.EDITION_2023],
  ['2024', pb.Edition.EDITION_2024],
])

/** The lists of a file or message that take its declarations. */
interface Container {
  readonly messages: pb.DescriptorProto[]
  readonly enums: pb.EnumDescriptorProto[]
  readonly extensions: pb.FieldDescriptorProto[]
}

export function parseProto(text: string): { file: pb.FileDescriptorProto; options: WrittenOptions } {
  const parser = new Parser(text)
  return { file: parser.file(), options: parser.options }
}

class Parser {
  readonly options = new Map<object, WrittenOption[]>()
  readonly #in: Tokens
  readonly #file = create(pb.FileDescriptorProtoSchema)

  constructor(text: string) {
    this.#in = new Tokens(text)
  }

  file(): pb.FileDescriptorProto {
    const file = this.#file
    const container = { messages: file.messageType, enums: file.enumType, extensions: file.extension }
    this.#syntax()
    while (this.#in.peek() !== '') {
      if (this.#in.accept(';') || this.#optionStatement(file) || this.#declaration(container)) continue
      if (this.#in.accept('import')) this.#import()
      else if (this.#in.accept('service')) this.#service()
      else if (file.package === '' && this.#in.peek(1) !== '.' && this.#in.accept('package')) {
        file.package = this.#in.dottedName()
        this.#in.expect(';')
      } else this.#in.unexpected('a declaration')
    }
    return file
  }

  #syntax(): void {
    const isEdition = this.#in.accept('edition')
    if (!isEdition && !this.#in.accept('syntax')) return
    this.#in.expect('=')
    const name = this.#in.bytes().toString()
    if (isEdition) this.#file.edition = editions.get(name) ?? this.#in.fail(`the edition ${name} is not supported`)
    else if (name !== 'proto2' && name !== 'proto3') this.#in.fail(`the syntax ${name} is not known`)
    if (name !== 'proto2') this.#file.syntax = isEdition ? 'editions' : name
    this.#in.expect(';')
  }

  #import(): void {
    const file = this.#file
    if (this.#in.accept('public')) file.publicDependency.push(file.dependency.length)
    else if (this.#in.accept('weak')) file.weakDependency.push(file.dependency.length)
    const list = this.#in.accept('option') ? file.optionDependency : file.dependency
    list.push(this.#in.bytes().toString())
    this.#in.expect(';')
  }

  /** Parses a message, an enum or an `extend`, if one follows. */
  #declaration(container: Container): boolean {
    const tokens = this.#in
    const isMarked = ['export', 'local'].includes(tokens.peek()) && ['message', 'enum'].includes(tokens.peek(1)) && tokens.peek(2) !== '='
    const mark = isMarked
      ? { visibility: tokens.next() === 'local' ? pb.SymbolVisibility.VISIBILITY_LOCAL : pb.SymbolVisibility.VISIBILITY_EXPORT }
      : {}
    if (tokens.accept('message')) container.messages.push(Object.assign(this.#message(tokens.identifier()), mark))
    else if (tokens.accept('enum')) container.enums.push(Object.assign(this.#enum(), mark))
    else if (tokens.accept('extend')) {
      const extendee = tokens.dottedName()
      this.#block(null, () => container.extensions.push(Object.assign(this.#field(container.messages, 'extend'), { extendee })))
    } else return false
    return true
  }

  /** Calls `statement` for all but empty statements and the options of `owner`. */
  #block(owner: object | null, statement: () => void): void {
    this.#in.expect('{')
    while (!this.#in.accept('}')) if (!this.#in.accept(';') && (owner === null || !this.#optionStatement(owner))) statement()
  }

  #message(name: string): pb.DescriptorProto {
    const message = create(pb.DescriptorProtoSchema, { name })
    const container = { messages: message.nestedType, enums: message.enumType, extensions: message.extension }
    this.#block(message, () => {
      if (this.#declaration(container)) return
      if (this.#in.accept('oneof')) this.#oneof(message)
      else if (this.#in.accept('reserved')) {
        for (const [start, last] of this.#reserved(message.reservedName, 1, FIELD_NUMBER_MAX))
          message.reservedRange.push(create(pb.DescriptorProto_ReservedRangeSchema, { start, end: last + 1 }))
      } else if (this.#in.accept('extensions')) {
        for (const [start, last] of this.#ranges(1, INT32_MAX - 1, FIELD_NUMBER_MAX))
          message.extensionRange.push(create(pb.DescriptorProto_ExtensionRangeSchema, { start, end: last + 1 }))
        // The options of an extension range are parsed and dropped: they are for the compiler, and are not in the descriptors of programs.
        this.#optionList(() => this.#option({}))
        this.#in.expect(';')
      } else message.field.push(this.#field(message.nestedType, 'message'))
    })
    const names = new Set([...message.field, ...message.oneofDecl].map(member => member.name))
    for (const field of message.field.filter(({ proto3Optional }) => proto3Optional)) {
      let implied = field.name.replace(/^_?/, '_')
      while (names.has(implied)) implied = `X${implied}`
      names.add(implied)
      field.oneofIndex = message.oneofDecl.push(create(pb.OneofDescriptorProtoSchema, { name: implied })) - 1
    }
    return message
  }

  #oneof(message: pb.DescriptorProto): void {
    const oneof = create(pb.OneofDescriptorProtoSchema, { name: this.#in.identifier() })
    const oneofIndex = message.oneofDecl.push(oneof) - 1
    const before = message.field.length
    this.#block(oneof, () => message.field.push(Object.assign(this.#field(message.nestedType, 'oneof'), { oneofIndex })))
    if (message.field.length === before) this.#in.fail(`the oneof ${oneof.name} has no field`)
    // Some registries print the oneof that `optional` implies in proto3. It is added again after the declared ones.
    if (!message.field.slice(before).some(({ proto3Optional }) => proto3Optional)) return
    if (message.field.length > before + 1) this.#in.fail('a field of a oneof has no label')
    message.oneofDecl.pop()
  }

  /** The message that a map or group implies is added to `messages`. */
  #field(messages: pb.DescriptorProto[], place: 'message' | 'oneof' | 'extend'): pb.FieldDescriptorProto {
    const tokens = this.#in
    const { syntax } = this.#file
    const label = labels.get(tokens.peek())
    if (label !== undefined) tokens.next()
    const isMap = tokens.peek() === 'map' && tokens.peek(1) === '<'
    const isImplied = label === Label.OPTIONAL && syntax === 'proto3'
    if (label !== undefined && (isMap || (place === 'oneof' && !isImplied))) tokens.fail('a map or a field of a oneof has no label')
    if (isMap && place !== 'message') tokens.fail(`a map may not be in "${place}"`)
    if (label === undefined && syntax === '' && !isMap && place !== 'oneof')
      tokens.unexpected('"optional", "required" or "repeated", as the syntax is proto2')
    if ((label === Label.REQUIRED && syntax !== '') || (label === Label.OPTIONAL && syntax === 'editions'))
      tokens.fail(`this label is not allowed in ${syntax}`)
    const entry = isMap ? this.#mapFields() : null
    const isGroup = !isMap && syntax === '' && tokens.accept('group')
    const written = isMap || isGroup ? null : tokens.dottedName()
    const name = tokens.identifier()
    tokens.expect('=')
    const number = Number(tokens.integer(1, FIELD_NUMBER_MAX))
    const field = fieldOf(isGroup ? name.toLowerCase() : name, number, written ?? (isMap ? entryNameOf(name) : name))
    field.label = isMap ? Label.REPEATED : (label ?? Label.OPTIONAL)
    if (isImplied) field.proto3Optional = true
    this.#optionList(() => this.#fieldOption(field))
    if (entry !== null) messages.push(create(pb.DescriptorProtoSchema, { name: field.typeName, field: entry, options: { mapEntry: true } }))
    if (isGroup) {
      field.type = Type.GROUP
      messages.push(this.#message(name))
    } else tokens.expect(';')
    return field
  }

  #mapFields(): pb.FieldDescriptorProto[] {
    this.#in.expect('map')
    this.#in.expect('<')
    if (!scalarTypes.has(this.#in.peek()) || /^(float|double|bytes)$/.test(this.#in.peek())) this.#in.unexpected('the type of a key')
    const key = fieldOf('key', 1, this.#in.next())
    this.#in.expect(',')
    const value = fieldOf('value', 2, this.#in.dottedName())
    this.#in.expect('>')
    return [key, value]
  }

  #fieldOption(field: pb.FieldDescriptorProto): void {
    const name = this.#in.peek()
    if (name !== 'default' && name !== 'json_name') return this.#option(field)
    this.#in.next()
    this.#in.expect('=')
    if (name === 'json_name') field.jsonName = this.#in.bytes().toString()
    else if (this.#file.syntax === 'proto3' || field.label === Label.REPEATED) this.#in.fail('this field cannot have a default')
    else field.defaultValue = this.#default(field)
  }

  #default({ type, typeName }: pb.FieldDescriptorProto): string {
    const tokens = this.#in
    if (typeName !== '') return tokens.identifier()
    if (type === Type.STRING) return tokens.bytes().toString()
    if (type === Type.BYTES) return escapedBytes(tokens.bytes())
    if (type === Type.BOOL) return ['true', 'false'].includes(tokens.peek()) ? tokens.next() : tokens.unexpected('true or false')
    if (type !== Type.FLOAT && type !== Type.DOUBLE) {
      const count = 2n ** BigInt(Type[type].slice(-2))
      return String(/^(UINT|FIXED)/.test(Type[type]) ? tokens.integer(0, count - 1n) : tokens.integer(-count / 2n, count / 2n - 1n))
    }
    const sign = tokens.accept('-') ? '-' : ''
    if (tokens.accept('nan')) return 'nan'
    const value = tokens.peek() === 'inf' ? Infinity : Number(tokens.peek())
    if (Number.isNaN(value)) tokens.unexpected('a number')
    tokens.next()
    return sign + (type === Type.FLOAT ? floatText(value) : String(value)).replace('Infinity', 'inf')
  }

  #enum(): pb.EnumDescriptorProto {
    const declared = create(pb.EnumDescriptorProtoSchema, { name: this.#in.identifier() })
    this.#block(declared, () => {
      if (this.#in.peek(1) !== '=' && this.#in.accept('reserved')) {
        for (const [start, end] of this.#reserved(declared.reservedName, -INT32_MAX - 1, INT32_MAX))
          declared.reservedRange.push(create(pb.EnumDescriptorProto_EnumReservedRangeSchema, { start, end }))
        return
      }
      const name = this.#in.identifier()
      this.#in.expect('=')
      const value = create(pb.EnumValueDescriptorProtoSchema, { name, number: Number(this.#in.integer(-INT32_MAX - 1, INT32_MAX)) })
      this.#optionList(() => this.#option(value))
      this.#in.expect(';')
      declared.value.push(value)
    })
    if (declared.value.length === 0) this.#in.fail(`the enum ${declared.name} has no value`)
    return declared
  }

  /** Adds the names of the statement to `names`, or returns its ranges. */
  #reserved(names: string[], min: number, max: number): [first: number, last: number][] {
    const ranges = /^[-\d]/.test(this.#in.peek()) ? this.#ranges(min, max, max) : []
    if (ranges.length === 0) {
      do names.push(this.#file.syntax === 'editions' ? this.#in.identifier() : this.#in.bytes().toString())
      while (this.#in.accept(','))
    }
    this.#in.expect(';')
    return ranges
  }

  /** `keyword` is the number that the keyword `max` stands for. */
  #ranges(min: number, max: number, keyword: number): [first: number, last: number][] {
    const ranges: [number, number][] = []
    do {
      const first = Number(this.#in.integer(min, max))
      ranges.push([
        first,
        !this.#in.accept('to') ? first : this.#in.accept('max') ? Math.max(first, keyword) : Number(this.#in.integer(first, max)),
      ])
    } while (this.#in.accept(','))
    return ranges
  }

  #service(): void {
    const service = create(pb.ServiceDescriptorProtoSchema, { name: this.#in.identifier() })
    this.#file.service.push(service)
    const parameter = (): [type: string, isStream: boolean] => {
      this.#in.expect('(')
      const isStream = this.#in.accept('stream')
      const type = this.#in.dottedName()
      this.#in.expect(')')
      return [type, isStream]
    }
    this.#block(service, () => {
      this.#in.expect('rpc')
      const name = this.#in.identifier()
      const [inputType, clientStreaming] = parameter()
      this.#in.expect('returns')
      const [outputType, serverStreaming] = parameter()
      const streams = { ...(clientStreaming && { clientStreaming }), ...(serverStreaming && { serverStreaming }) }
      const method = create(pb.MethodDescriptorProtoSchema, { name, inputType, outputType, ...streams })
      if (!this.#in.accept(';')) this.#block(method, () => this.#in.unexpected('an option'))
      service.method.push(method)
    })
  }

  #optionStatement(owner: object): boolean {
    if (!this.#in.accept('option')) return false
    this.#option(owner)
    this.#in.expect(';')
    return true
  }

  #optionList(option: () => void): void {
    if (!this.#in.accept('[')) return
    do option()
    while (this.#in.accept(','))
    this.#in.expect(']')
  }

  #option(owner: object): void {
    const tokens = this.#in
    const path: string[] = []
    do {
      const isExtension = tokens.accept('(')
      path.push(isExtension ? `(${tokens.dottedName()})` : tokens.identifier())
      if (isExtension) tokens.expect(')')
    } while (tokens.accept('.'))
    tokens.expect('=')
    this.options.getOrInsert(owner, []).push({ path, value: this.#optionValue() })
  }

  /** Returns the tokens of the value without comments. A list in brackets is accepted as a value too, because Java's client writes such. */
  #optionValue(): string {
    const tokens = this.#in
    if (!/^[-{["'\w]|^\.\d/.test(tokens.peek())) tokens.unexpected('a value')
    let text = ''
    let depth = 0
    for (;;) {
      const next = tokens.next()
      depth += next === '{' || next === '[' ? 1 : next === '}' || next === ']' ? -1 : 0
      text += /^[-./[]$/.test(next) || /^[./:,\]]$/.test(tokens.peek()) ? next : `${next} `
      if (depth === 0 && next !== '-' && !(/^["']/.test(next) && tokens.isAtString)) return text.trimEnd()
    }
  }
}

function fieldOf(name: string, number: number, typeName: string): pb.FieldDescriptorProto {
  const type = scalarTypes.get(typeName)
  const common = { name, number, jsonName: jsonNameOf(name), label: Label.OPTIONAL }
  return create(pb.FieldDescriptorProtoSchema, type === undefined ? { ...common, typeName } : { ...common, type })
}

/** The shortest digits of a 32-bit float. */
function floatText(value: number): string {
  const float = Math.fround(value)
  for (let digits = 1; ; digits++)
    if (Math.fround(Number(float.toPrecision(digits))) === float) return String(Number(float.toPrecision(digits)))
}
