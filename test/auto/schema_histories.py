"""Random histories of compatible schemas, messages for each version, and what a consumer with the newest version reads.

A type is a dict with a `kind`. The fields of a record keep their `number` through all versions.
"""
import base64
import copy
import datetime
import decimal
import io
import json
import struct

import fastavro
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
WORDS = ["", "a", "Zürich", "two words", '"quoted"', "😀", "0012"]


class History:
    """The versions of one schema. Subclasses say how a format writes and reads them."""

    scalars = ["int", "long", "float", "double", "string", "boolean"]
    changes = ["add", "add", "widen", "widen", "remove"]
    wider = {"int": ["long", "double"], "long": ["double"], "float": ["double"]}
    schema_type = None

    def __init__(self, random):
        self.random = random
        self.numbers = 0
        self.versions = [self.new_record(0, 5)]

    def new_record(self, depth, count):
        self.numbers += 1
        return {"kind": "record", "name": f"R{self.numbers}", "fields": [self.new_field(depth) for _ in range(count)]}

    def new_field(self, depth):
        self.numbers += 1
        field = {"number": self.numbers, "name": f"f{self.numbers}", "aliases": [], "optional": self.random.random() < 0.4}
        return {**field, "type": self.new_type(depth)}

    def new_type(self, depth, kinds=("record", "array", "map")):
        if depth < 2 and self.random.random() < 0.35:
            kind = self.random.choice(kinds)
            return self.new_record(depth + 1, 2) if kind == "record" else {"kind": kind, "item": self.new_type(depth + 1, ["record"])}
        self.numbers += 1
        return {"kind": self.random.choice(self.scalars), "scale": 2, "unit": 1000, "symbols": 2, "name": f"E{self.numbers}"}

    def evolve(self):
        root = copy.deepcopy(self.versions[-1])
        for _ in range(self.random.randint(1, 3)):
            record = self.random.choice(list(records_in(root)))
            field = self.random.choice(record["fields"])
            change = self.random.choice(self.changes)
            if change == "add":
                record["fields"].insert(self.random.randint(0, len(record["fields"])), self.added_field())
            elif change == "remove" and len(record["fields"]) > 2:
                record["fields"].remove(field)
            elif change == "rename":
                field["aliases"].append(field["name"])
                field["name"] += "x"
            elif change == "widen":
                self.widen(field["type"].get("item", field["type"]))
        self.versions.append(root)

    def added_field(self):
        return {**self.new_field(1), "optional": True}

    def widen(self, type):
        if type["kind"] in self.wider:
            type["kind"] = self.random.choice(self.wider[type["kind"]])
        elif type["kind"] != "record":
            type.update(scale=type["scale"] + 2, unit=1, symbols=type["symbols"] + 1)

    def value(self, type):
        random, kind = self.random, type["kind"]
        if kind == "record":
            return {f["name"]: None if f["optional"] and random.random() < 0.3 else self.value(f["type"]) for f in type["fields"]}
        if kind == "array":
            return [self.value(type["item"]) for _ in range(random.randint(0, 3))]
        if kind == "map":
            return {key: self.value(type["item"]) for key in random.sample(["k", "l", "m"], random.randint(0, 2))}
        return {
            "int": lambda: random.randint(-1000, 1000),
            "long": lambda: random.choice([0, random.randint(-(2**45), 2**45)]),
            "float": lambda: struct.unpack("f", struct.pack("f", random.uniform(-9, 9)))[0],
            "double": lambda: random.choice([0.0, 10.0, random.uniform(-1e6, 1e6)]),
            "string": lambda: random.choice(WORDS),
            "boolean": lambda: random.random() < 0.5,
            "enum": lambda: f"{type['name']}_{random.randrange(type['symbols'])}",
            "decimal": lambda: decimal.Decimal(random.randint(-(10**9), 10**9)).scaleb(-type["scale"]),
            "date": lambda: (EPOCH + datetime.timedelta(days=random.randint(-9000, 30000))).date(),
            "timestamp": lambda: EPOCH + datetime.timedelta(microseconds=random.randint(0, 2 * 10**15) // type["unit"] * type["unit"]),
        }[kind]()

    def message(self, version):
        """The bytes behind the id, and a function that reads them with the version that is the newest at its call."""
        raise NotImplementedError


def records_in(type):
    if type["kind"] == "record":
        yield type
    for inner in [field["type"] for field in type.get("fields", [])] + ([type["item"]] if "item" in type else []):
        yield from records_in(inner)


def oneofs_in(record):
    return list(dict.fromkeys(field["oneof"] for field in record["fields"] if "oneof" in field))


class Avro(History):
    scalars = History.scalars + ["enum", "decimal", "date", "timestamp"]
    changes = History.changes + ["rename", "rename"]
    schema_type = "AVRO"

    def added_field(self):
        field = super().added_field()
        # fastavro returns the defaults of logical types as they are written.
        if "logicalType" not in json.dumps(self.avro(field["type"])) and self.random.random() < 0.7:
            field.update(optional=False, default=self.value(field["type"]))
        return field

    def evolve(self):
        # The default of a record would have to change with its fields.
        while True:
            super().evolve()
            fields = [field for record in records_in(self.versions[-1]) for field in record["fields"]]
            before = {field["number"]: field["type"] for record in records_in(self.versions[-2]) for field in record["fields"]}
            if all(before.get(field["number"], field["type"]) == field["type"] for field in fields if "default" in field):
                return
            self.versions.pop()

    def avro(self, type):
        kind = type["kind"]
        if kind == "record":
            return {"type": "record", "name": type["name"], "fields": [self.avro_field(field) for field in type["fields"]]}
        if kind in ("array", "map"):
            return {"type": kind, "items" if kind == "array" else "values": self.avro(type["item"])}
        return {
            "enum": {"type": "enum", "name": type["name"], "symbols": [f"{type['name']}_{i}" for i in range(type["symbols"])]},
            "decimal": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": type["scale"]},
            "date": {"type": "int", "logicalType": "date"},
            "timestamp": {"type": "long", "logicalType": "timestamp-millis" if type["unit"] == 1000 else "timestamp-micros"},
        }.get(kind, kind)

    def avro_field(self, field):
        type = self.avro(field["type"])
        declared = {"type": ["null", type], "default": None} if field["optional"] else {"type": type}
        return {"name": field["name"], "aliases": field["aliases"], **declared, **({"default": field["default"]} if "default" in field else {})}

    def text(self, version):
        return json.dumps(self.avro(self.versions[version]))

    def message(self, version):
        out, writer = io.BytesIO(), self.avro(self.versions[version])
        fastavro.schemaless_writer(out, writer, self.value(self.versions[version]))
        return out.getvalue(), lambda: fastavro.schemaless_reader(io.BytesIO(out.getvalue()), writer, self.avro(self.versions[-1]))


class Protobuf(History):
    scalars = History.scalars + ["enum"]
    changes = History.changes + ["rename", "rename"]
    wider = {"int": ["long"]}
    schema_type = "PROTOBUF"
    syntax = "proto3"
    names = {"int": "int32", "long": "int64", "boolean": "bool"}

    def added_field(self):
        return self.new_field(1)

    def name_of(self, type):
        return type["name"] if type["kind"] in ("record", "enum") else self.names.get(type["kind"], type["kind"])

    def symbols_of(self, enum):
        return {i: f"{enum['name']}_{i}" for i in range(enum["symbols"])}

    def enums_in(self, root):
        items = [f["type"].get("item", f["type"]) for record in records_in(root) for f in record["fields"]]
        return {type["name"]: self.symbols_of(type) for type in items if type["kind"] == "enum"}

    def field_lines(self, record):
        def declared(field):
            type = field["type"]
            name = self.name_of(type.get("item", type))
            name = {"array": f"repeated {name}", "map": f"map<string, {name}>"}.get(type["kind"], f"optional {name}" if field["optional"] else name)
            return f"{name} {field['name']} = {field['number']};"

        members = lambda oneof: " ".join(declared(field) for field in record["fields"] if field.get("oneof") == oneof)
        return [members(None), *(f"oneof {oneof} {{ {members(oneof)} }}" for oneof in oneofs_in(record))]

    def declarations(self, root):
        bodies = {record["name"]: ("message", self.field_lines(record)) for record in records_in(root)}
        bodies |= {name: ("enum", [f"{one} = {i};" for i, one in symbols.items()]) for name, symbols in self.enums_in(root).items()}
        return {name: f"{kind} {name} {{ {' '.join(lines)} }}" for name, (kind, lines) in bodies.items()}

    def text(self, version):
        return "\n".join([f'syntax = "{self.syntax}";', *self.declarations(self.versions[version]).values()])

    def compiled(self, root):
        Field = descriptor_pb2.FieldDescriptorProto
        file = descriptor_pb2.FileDescriptorProto(name="history.proto", syntax=self.syntax)

        def typed(type):
            if type["kind"] in ("record", "enum"):
                return {"type": Field.TYPE_MESSAGE if type["kind"] == "record" else Field.TYPE_ENUM, "type_name": f".{type['name']}"}
            return {"type": Field.Type.Value(f"TYPE_{self.name_of(type).upper()}")}

        for name, symbols in self.enums_in(root).items():
            file.enum_type.add(name=name, value=[{"name": symbol, "number": i} for i, symbol in symbols.items()])
        for record in records_in(root):
            message = file.message_type.add(name=record["name"], oneof_decl=[{"name": name} for name in oneofs_in(record)])
            for field in record["fields"]:
                type, named = field["type"], {"name": field["name"], "number": field["number"]}
                if type["kind"] == "map":
                    entry = message.nested_type.add(name=f"{field['name'].capitalize()}Entry", options={"map_entry": True})
                    entry.field.add(name="key", number=1, type=Field.TYPE_STRING)
                    entry.field.add(name="value", number=2, **typed(type["item"]))
                    message.field.add(**named, label=Field.LABEL_REPEATED, type=Field.TYPE_MESSAGE, type_name=f".{record['name']}.{entry.name}")
                elif type["kind"] == "array":
                    message.field.add(**named, label=Field.LABEL_REPEATED, **typed(type["item"]))
                elif "oneof" in field:
                    message.field.add(**named, **typed(type), oneof_index=oneofs_in(record).index(field["oneof"]))
                elif field["optional"] and self.syntax == "proto3":
                    message.field.add(**named, **typed(type), proto3_optional=True, oneof_index=len(message.oneof_decl))
                    message.oneof_decl.add(name=f"_{field['name']}")
                else:
                    message.field.add(**named, **typed(type))
        pool = descriptor_pool.DescriptorPool()
        pool.Add(file)
        return message_factory.GetMessageClass(pool.FindMessageTypeByName(root["name"]))

    def class_of(self, version):
        classes = self.__dict__.setdefault("classes", {})
        if version not in classes:
            classes[version] = self.compiled(self.versions[version])
        return classes[version]

    def plain(self, type, value):
        if type["kind"] == "record":
            is_absent = lambda f: value.DESCRIPTOR.fields_by_name[f["name"]].has_presence and not value.HasField(f["name"])
            return {f["name"]: None if is_absent(f) else self.plain(f["type"], getattr(value, f["name"])) for f in type["fields"]}
        if type["kind"] == "array":
            return [self.plain(type["item"], item) for item in value]
        if type["kind"] == "map":
            return {key: self.plain(type["item"], item) for key, item in value.items()}
        return self.symbols_of(type).get(value, str(value)) if type["kind"] == "enum" else value

    def message(self, version):
        data = self.class_of(version)(**self.value(self.versions[version])).SerializeToString()
        return b"\0" + data, lambda: self.plain(self.versions[-1], self.class_of(len(self.versions) - 1).FromString(data))


class Json(History):
    scalars = ["int", "long", "double", "string", "boolean", "date", "timestamp"]
    wider = {"int": ["long", "double"], "long": ["double"], "date": ["string"], "timestamp": ["string"]}

    def new_type(self, depth, kinds=("record", "array")):
        return super().new_type(depth, kinds)

    def message(self, version):
        spacing = self.random.choice([(",", ":"), (", ", ": ")])
        data = json.dumps(self.value(self.versions[version]), default=lambda time: time.isoformat(), separators=spacing).encode()
        return data, lambda: json.loads(data)


class Connect(History):
    """The JSON converter of Kafka Connect. It reads each message with the schema in it."""

    scalars = History.scalars + ["decimal", "date", "timestamp"]
    wider = {"int": ["long"], "float": ["double"]}

    def schema(self, type):
        kind = type["kind"]
        if kind == "record":
            return {"type": "struct", "fields": [{**self.schema(f["type"]), "optional": f["optional"], "field": f["name"]} for f in type["fields"]]}
        if kind == "array":
            return {"type": "array", "items": self.schema(type["item"])}
        if kind == "map":
            return {"type": "map", "keys": {"type": "string"}, "values": self.schema(type["item"])}
        return {
            "int": {"type": "int32"},
            "long": {"type": "int64"},
            "decimal": {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "version": 1, "parameters": {"scale": str(type["scale"])}},
            "date": {"type": "int32", "name": "org.apache.kafka.connect.data.Date", "version": 1},
            "timestamp": {"type": "int64", "name": f"io.debezium.time.{'' if type['unit'] == 1000 else 'Micro'}Timestamp", "version": 1},
        }.get(kind, {"type": kind})

    def value(self, type):
        # A float that Java and Python print alike.
        return self.random.randint(-999, 999) / 8 if type["kind"] == "float" else super().value(type)

    def payload(self, type, value):
        kind = type["kind"]
        if value is None:
            return None
        if kind == "record":
            return {f["name"]: self.payload(f["type"], value[f["name"]]) for f in type["fields"]}
        if kind == "array":
            return [self.payload(type["item"], item) for item in value]
        if kind == "map":
            return {key: self.payload(type["item"], item) for key, item in value.items()}
        if kind == "decimal":
            unscaled = int(value.scaleb(type["scale"]))
            return base64.b64encode(unscaled.to_bytes((unscaled + (unscaled < 0)).bit_length() // 8 + 1, "big", signed=True)).decode()
        if kind == "timestamp":
            return (value - EPOCH) // datetime.timedelta(microseconds=type["unit"])
        return (value - EPOCH.date()).days if kind == "date" else value

    def message(self, version):
        root = self.versions[version]
        value = self.value(root)
        return json.dumps({"schema": self.schema(root), "payload": self.payload(root, value)}, separators=(",", ":")).encode(), lambda: value


FORMATS = {"avro": Avro, "protobuf": Protobuf, "json": Json, "connect": Connect}


def normal(type, value, is_inferred=False):
    """A value of the newest schema in one form, whichever program has read it. Fields that this schema lacks are left out."""
    kind = type["kind"]
    if value is None:
        return None
    if kind == "record":
        fields = {f["name"]: normal(f["type"], value.get(f["name"]), is_inferred) for f in type["fields"]}
        # JSON gets a column for an object or array only with the first value in it.
        return None if is_inferred and all(inner is None for inner in fields.values()) else fields
    if kind == "array":
        items = [normal(type["item"], item, is_inferred) for item in value]
        return None if is_inferred and all(item is None for item in items) else items
    if kind == "map":
        return {key: normal(type["item"], item, is_inferred) for key, item in dict(value).items()}
    if kind == "float":
        return struct.unpack("f", struct.pack("f", value))[0]
    if kind == "decimal":
        return decimal.Decimal(value)
    if kind in ("date", "timestamp") or (is_inferred and kind == "string"):
        return time_or_text(value)
    return float(value) if kind == "double" else value


def time_or_text(value):
    """A field whose producers have sent only times so far is a time, even if its newest schema allows any text."""
    if not isinstance(value, str):
        return value
    try:
        return datetime.date.fromisoformat(value) if len(value) == 10 else datetime.datetime.fromisoformat(value)
    except ValueError:
        return value
