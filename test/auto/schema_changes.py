"""Random histories of four versions with the changes that the registry accepts, and what the format's library reads with each version.

A history is the top-level fields of a record, with everything in them. Many histories can share a schema, because their names and numbers
differ, and their encodings can be concatenated. Types are as in schema_histories.py. Each keeps its `id` through all versions.

A *reader* is the schema of a table or a query, changed by the exceptions that the manual states. The library does all the decoding.
"""
import copy
import decimal
import functools
import io
import json
import re
import struct

import fastavro
from schema_histories import Avro, Protobuf, normal

VERSIONS = 4
# The number of the recursive Protobuf field, which is above those of all histories.
PARENT = 500_000
NUMBERS = ["int", "long", "float", "double"]


class Unresolved(Exception):
    """A consumer with this schema cannot read the value."""


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def inner_types(type):
    return [field["type"] for field in type.get("fields", [])] + type.get("branches", []) + ([type["item"]] if "item" in type else [])


def types_in(type):
    yield type
    for inner in inner_types(type):
        yield from types_in(inner)


def values_of(type):
    """The branches of a union besides null. Any other type is its own only branch."""
    return [branch for branch in type.get("branches", [type]) if branch["kind"] != "null"]


def is_struct(type):
    return type["kind"] == "union" and not (len(type["branches"]) == 2 and len(values_of(type)) == 1)


def label_of(type):
    if type["kind"] in ("record", "enum", "fixed"):
        return type["name"]
    return {"date": "int", "timestamp": "long", "decimal": "bytes"}.get(type["kind"], type["kind"])


def members_of(type):
    """The names and types of the fields of a type's column."""
    if is_struct(type):
        return [(label_of(branch), branch) for branch in values_of(type)]
    return [(field["name"], field["type"]) for field in values_of(type)[0].get("fields", [])]


def shown(type, value, bytes_of=str.encode):
    """A value of a column or a derived record in one form, without the fields that its type lacks. `bytes_of` decodes bytes from a text."""
    if value is None:
        return None
    if not is_struct(type):
        type = values_of(type)[0]
    if type["kind"] in ("record", "union"):
        return {name: shown(inner, value.get(name), bytes_of) for name, inner in members_of(type)}
    if type["kind"] == "array":
        return [shown(type["item"], item, bytes_of) for item in value]
    if type["kind"] == "map":
        return {key: shown(type["item"], item, bytes_of) for key, item in dict(value).items()}
    if type["kind"] in ("bytes", "fixed"):
        return bytes_of(value) if isinstance(value, str) else value
    # SQL returns a DECIMAL as text.
    if type["kind"] == "decimal" or (re.search("int|long|fixed", type["kind"]) and isinstance(value, str)):
        return decimal.Decimal(str(value))
    # A FLOAT is printed with the fewest digits that identify it.
    if type["kind"] == "float" and isinstance(value, (decimal.Decimal, int)):
        return struct.unpack("f", struct.pack("f", value))[0]
    return normal(type, value) if type["kind"] in ("date", "timestamp") else value


class Changes:
    """A change is a method `change_<name>(type, field)`. `field` is the nearest one around the type. It returns whether it has applied."""

    def __init__(self, random, first_number, is_reversed=False):
        self.random, self.numbers, self.is_reversed = random, first_number, is_reversed
        self.versions = [self.new_record(0, 2)]
        self.made = []
        changes = [name for name in dir(self) if name.startswith("change_")]
        while len(self.versions) < VERSIONS:
            root, wanted = copy.deepcopy(self.versions[-1]), len(self.made) + random.randint(1, 2)
            while len(self.made) < wanted:
                name, places = random.choice(changes), list(self.places(root, None))
                random.shuffle(places)
                if any(getattr(self, name)(*place) for place in places):
                    self.made.append(name.removeprefix("change_"))
            self.versions.append(root)
        # Each change is backward compatible, so its reverse is forward compatible.
        if is_reversed:
            self.versions.reverse()

    def places(self, type, field):
        yield type, field
        for inner in type.get("fields", []):
            yield from self.places(inner["type"], inner)
        for inner in [] if "fields" in type else inner_types(type):
            yield from self.places(inner, field)

    def named(self, type):
        self.numbers += 1
        return {**type, "id": self.numbers}

    def new_record(self, depth, count):
        return self.named(super().new_record(depth, count if depth == 0 else self.random.choice([0, 1, 1, 2])))

    def new_leaf(self, kind):
        type = self.named({"kind": kind, "scale": 2, "unit": 1000})
        if kind == "fixed":
            return {**type, "name": f"F{type['id']}"}
        return {**type, "name": f"E{type['id']}", "symbols": {n: f"E{type['id']}_{n}" for n in range(3)}} if kind == "enum" else type

    def change_add_field(self, type, _):
        if type["kind"] == "record":
            type["fields"].insert(self.random.randint(0, len(type["fields"])), self.added_field())
            return True

    def change_first_field(self, type, field):
        return type.get("fields") == [] and self.change_add_field(type, field)

    def change_remove_field(self, type, field):
        removable = [one for one in type.get("fields", []) if "oneof" not in one]
        if removable and (field is not None or len(type["fields"]) > 1):
            type["fields"].remove(self.random.choice(removable))
            return True

    def change_rename_field(self, _, field):
        if field is not None and not self.is_reversed:
            field["aliases"].append(field["name"])
            field["name"] += "x"
            return True

    def change_reorder_fields(self, type, _):
        if len(type.get("fields", [])) > 1:
            type["fields"].reverse()
            return True

    def change_add_symbol(self, type, _):
        if type["kind"] == "enum":
            self.numbers += 1
            type["symbols"][self.numbers] = f"E{type['id']}_{self.numbers}"
            return True

    def change_remove_symbol(self, type, _):
        if len(type.get("symbols", [])) > 1:
            del type["symbols"][max(type["symbols"])]
            type["has_fallback"] = True
            return True

    def has_emptied(self, name):
        """Whether a record in a top-level field of the last version has no fields, but had some."""
        empty = [type["id"] for type in types_in(dict(members_of(self.versions[-1]))[name]) if type.get("fields") == []]
        return any(type["id"] in empty and type["fields"] for root in self.versions for type in types_in(root))

    def has_narrowed(self, name, version):
        """Whether a top-level field had a union in this version whose struct has become one type, or has lost its int to the long."""
        def narrowed(known, written):
            own = {branch["id"]: branch for branch in values_of(written)}
            pairs = [(one, own.pop(one["id"])) for one in values_of(known) if one["id"] in own]
            if is_struct(written) and (not is_struct(known) or any(one.get("is_twin") for one in own.values())):
                return True
            return any(inside(*pair) for pair in pairs)

        def inside(known, written):
            if "item" in known:
                return narrowed(known["item"], written["item"])
            own = {field["number"]: field["type"] for field in written.get("fields", [])}
            return any(narrowed(field["type"], own[field["number"]]) for field in known.get("fields", []) if field["number"] in own)

        field = {"fields": [one for one in self.versions[-1]["fields"] if one["name"] == name]}
        return self.schema_type == "AVRO" and inside(field, self.versions[version])

    def fits_expressions(self, known):
        """A Protobuf bool that becomes a number is not cut to true. It may fail the record instead, which would hide the other histories."""
        kinds = lambda root: {field["number"]: field["type"].get("item", field["type"])["kind"] for one in types_in(root) for field in one.get("fields", [])}
        booleans = [number for number, kind in kinds(self.versions[known]).items() if kind == "boolean"]
        return self.schema_type == "AVRO" or all(kinds(root).get(number, "boolean") == "boolean" for root in self.versions[known:] for number in booleans)

    def gains_members(self, known, type):
        """Whether a struct in a type gets a further member later. That fails an expression over the whole, and would hide the other histories."""
        ids = {one["id"] for one in types_in(type) if one["kind"] == "record" or is_struct(one)}
        members = lambda one: [field["number"] for field in one["fields"]] if "fields" in one else [branch["id"] for branch in values_of(one)]
        known_in = lambda roots: {(one["id"], member) for root in roots for one in types_in(root) if one["id"] in ids for member in members(one)}
        return known_in(self.versions) != known_in(self.versions[: known + 1])

    def value(self, type):
        kind = type["kind"]
        if kind == "enum":
            return self.random.choice(list(type["symbols"].values()))
        if kind == "fixed":
            return self.random.choice([b"abc", b"   ", "ü1".encode()])
        if kind == "bytes":
            return super().value({"kind": "string"}).encode()
        # Exact in any floating-point type.
        return self.random.randint(-999, 999) / 8 if kind in ("float", "double") else super().value(type)


class AvroChanges(Changes, Avro):
    scalars = Avro.scalars + ["bytes", "enum", "string", "fixed"]
    wider = {"int": NUMBERS[1:], "long": NUMBERS[2:], "float": ["double"], "string": ["bytes"], "bytes": ["string"]}

    def new_field(self, depth):
        return {**super().new_field(depth), "optional": False}

    def new_type(self, depth, kinds=("record", "record", "array", "map", "union", "union", "nullable")):
        if depth > 2 or self.random.random() < 0.35 + 0.15 * depth:
            return self.new_leaf(self.random.choice(self.scalars))
        kind = self.random.choice(kinds)
        if kind == "record":
            return self.new_record(depth + 1, 0)
        if kind in ("array", "map"):
            return self.named({"kind": kind, "item": self.new_type(depth + 1)})
        union = self.named({"kind": "union", "branches": [self.new_branch(depth)]})
        for _ in range(self.random.randint(0, 2) if kind == "union" else 0):
            self.change_add_branch(union, {})
        if kind == "nullable" or self.random.random() < 0.4:
            self.change_add_null(union, {})
        return union

    def new_branch(self, depth):
        return self.new_record(depth + 1, 0) if self.random.random() < 0.5 else self.new_type(depth + 1, ["array", "map"])

    def added_field(self):
        field = self.new_field(1)
        type = field["type"]
        if type["kind"] in (*NUMBERS, "string", "boolean"):
            return {**field, "default": self.value(type)}
        if type["kind"] in ("enum", "array", "map"):
            return {**field, "default": type["symbols"][0] if type["kind"] == "enum" else [] if type["kind"] == "array" else {}}
        return {**field, "default": None, "type": self.named({"kind": "union", "branches": [self.new_leaf("null"), *values_of(type)]})}

    def is_branch(self, type, field):
        return any(branch is type for outer in types_in(field["type"]) for branch in outer.get("branches", []))

    def insert(self, type, field, branch):
        """Makes a type a union if it is none. A default has the type of the first branch."""
        if type["kind"] != "union":
            if field is None or self.is_branch(type, field):
                return False
            own = dict(type)
            type.clear()
            type.update(self.named({"kind": "union", "branches": [own]}))
            # For a query that has known the earlier union of this type, the new one is its next version.
            type["id"] = own.pop("union_id", type["id"])
        if branch is not None:
            type["branches"].insert(self.random.randint("default" in field, len(type["branches"])), branch)
        return True

    def change_add_null(self, type, field):
        return all(one["kind"] != "null" for one in type.get("branches", [type])) and self.insert(type, field, self.new_leaf("null"))

    def change_add_branch(self, type, field):
        # The values that the library returns must tell the branches apart.
        family = lambda one: "int" if label_of(one) in NUMBERS else "string" if one["kind"] in ("bytes", "fixed", "decimal") else label_of(one)
        branch = self.new_branch(1)
        return family(branch) not in map(family, values_of(type)) and self.insert(type, field, branch)

    def change_nullable_gains_branch(self, type, field):
        return type["kind"] == "union" and not is_struct(type) and self.change_add_branch(type, field)

    def change_union_of_one(self, type, field):
        return type["kind"] != "union" and self.insert(type, field, None)

    def change_union_to_type(self, type, _):
        if len(type.get("branches", [])) == 1:
            own = {**type["branches"][0], "union_id": type["id"]}
            type.clear()
            type.update(own)
            return True

    def change_int_beside_long(self, type, field):
        numbers = [one for one in values_of(type) if label_of(one) in NUMBERS]
        is_long = [(one["kind"], one.get("is_widened")) for one in numbers] == [("long", None)]
        if is_long and "default" not in field and self.insert(type, field, self.new_leaf("int")):
            for one in values_of(type):
                one["is_twin"] = one["kind"] in NUMBERS
            return True

    def change_int_into_long(self, type, _):
        twins = [one for one in type.get("branches", []) if one.get("is_twin") and one["kind"] == "int"]
        return twins and not type["branches"].remove(twins[0])

    def change_reorder_branches(self, type, field):
        return len(type.get("branches", [])) > 1 and "default" not in field and not type["branches"].reverse()

    def change_reorder_symbols(self, type, _):
        if type["kind"] == "enum":
            type["symbols"] = dict(reversed(type["symbols"].items()))
            return True

    def change_rename_type(self, type, field):
        if "name" in type and field is not None and not self.is_reversed:
            type["aliases"] = [*type.get("aliases", []), type["name"]]
            type["name"] += "x"
            return True

    def change_widen(self, type, field):
        if type["kind"] in self.wider and not type.get("is_twin") and str(field.get("default")).isascii():
            type.update(kind=self.random.choice(self.wider[type["kind"]]), is_widened=True)
            return True

    def change_finer_unit(self, type, _):
        if type["kind"] in ("decimal", "timestamp"):
            type.update(scale=type["scale"] + 2, unit=1)
            return True

    def avro(self, type, is_marked=False):
        """With `is_marked`, the library adds its id to each record that it returns."""
        kind, named = type["kind"], {key: type[key] for key in ("name", "aliases") if key in type}
        if kind == "record":
            declared = lambda field: {key: field[key] for key in ("name", "aliases", "default") if key in field}
            fields = [{**declared(field), "type": self.avro(field["type"], is_marked)} for field in type["fields"]]
            return {"type": kind, **named, "fields": fields + [{"name": "_id", "type": "int", "default": type["id"]}] * is_marked}
        if kind == "enum":
            fallback = {"default": type["symbols"][0]} if type.get("has_fallback") else {}
            return {"type": kind, **named, "symbols": list(type["symbols"].values()), **fallback}
        if kind == "fixed":
            return {"type": kind, **named, "size": 3}
        if kind == "union":
            return [self.avro(branch, is_marked) for branch in type["branches"]]
        if kind in ("array", "map"):
            return {"type": kind, "items" if kind == "array" else "values": self.avro(type["item"], is_marked)}
        return kind if kind == "null" else super().avro({**type, "name": "", "symbols": 0})

    def value(self, type):
        if type["kind"] == "union":
            branch = self.random.choice(type["branches"])
            return None if branch["kind"] == "null" else (label_of(branch), self.value(branch))
        # No int is so large, and a float holds it.
        return self.random.randint(2**20, 2**21) * self.random.choice([1, -(2**20)]) if type["kind"] == "long" else super().value(type)

    @functools.cache
    def writer(self, version):
        return fastavro.parse_schema(self.avro(self.versions[version]))

    def encoded(self, version):
        out = io.BytesIO()
        fastavro.schemaless_writer(out, self.writer(version), self.value(self.versions[version]))
        return out.getvalue()

    def reader(self, known, written, use):
        """`use` is `table`, or for a query whether the writer is `older` or `newer`."""
        if "union" in (known["kind"], written["kind"]):
            own = {branch["id"]: branch for branch in values_of(written)}
            branches = [self.reader(one, own.pop(one["id"]), use) if one["id"] in own else one for one in values_of(known)]
            # In a struct, a further branch is like a new field.
            further = [one for one in own.values() if is_struct(known) and not one.get("is_twin")]
            return {"kind": "union", "branches": [{"kind": "null"}, *branches, *further]}
        if known["kind"] == "record":
            own = {field["number"]: field for field in written["fields"]}
            resolved = lambda field, match: {**field, "aliases": [match["name"]], "type": self.reader(field["type"], match["type"], use)}
            fields = [resolved(field, own[field["number"]]) for field in known["fields"] if field["number"] in own]
            filled = [field for field in known["fields"] if field["number"] not in own and "default" in field and use != "newer"]
            return {**known, "name": written["name"], "aliases": [], "fields": fields + filled}
        if "item" in known:
            return {**known, "item": self.reader(known["item"], written["item"], use)}
        if known["kind"] in ("enum", "fixed"):
            return known if use == "table" and known.get("has_fallback") else written
        is_wider = known["kind"] in NUMBERS and NUMBERS.index(written["kind"]) > NUMBERS.index(known["kind"])
        return written if is_wider and use != "table" else known

    @functools.cache
    def parsed_reader(self, written, known, use):
        root = self.versions[known]
        # Without exceptions, the library also has to find the fields and branches.
        reader = root if use == "table" and not self.is_reversed else self.reader(root, self.versions[written], use)
        return fastavro.parse_schema(self.avro(reader, True))

    def read(self, data, written, known, use):
        try:
            value = fastavro.schemaless_reader(io.BytesIO(data), self.writer(written), self.parsed_reader(written, known, use))
            return self.columns(self.versions[known], value)
        except fastavro.read.SchemaResolutionError as error:
            raise Unresolved from error

    def columns(self, type, value):
        """Gives a value of the library the form of `shown`."""
        if value is None:
            return None
        if is_struct(type):
            own = [one for one in values_of(type) if self.is_of(one, value, type)]
            return {label_of(one): self.columns(one, value) if one in own[:1] else None for one in values_of(type)}
        type = values_of(type)[0]
        if type["kind"] == "record":
            return {name: self.columns(inner, value.get(name)) for name, inner in members_of(type)}
        if type["kind"] == "array":
            return [self.columns(type["item"], item) for item in value]
        if type["kind"] == "map":
            return {key: self.columns(type["item"], item) for key, item in value.items()}
        # The library promotes the bytes of a decimal to a text, and then returns a number, which is no value of the reader's type. Nor are
        # the bytes that it returns in the reverse case.
        if (type["kind"], value.__class__) in [("string", decimal.Decimal), ("decimal", bytes)]:
            raise Unresolved
        # The library returns defaults as they are written.
        return value.encode() if type["kind"] == "bytes" and isinstance(value, str) else value

    def is_of(self, branch, value, union):
        kind, python = branch["kind"], type(value).__name__
        if python == "dict":
            return value["_id"] == branch["id"] if "_id" in value else kind == "map"
        if python == "str" and re.match(r"E\d+_", value):
            return value.startswith(f"E{branch['id']}_")
        if python in ("int", "float") and sum(one["kind"] in NUMBERS for one in union["branches"]) > 1:
            return kind == ("int" if abs(value) <= 1000 else "long")
        families = {"int": NUMBERS, "float": NUMBERS, "str": ["string", "bytes"], "bytes": ["string", "bytes", "fixed"]}
        return kind in families.get(python, [{"bool": "boolean", "list": "array", "datetime": "timestamp"}.get(python, python.lower())])

    @staticmethod
    def schema(histories, version, as_union):
        fields = [field for history in histories for field in history.avro(history.versions[version])["fields"]]
        root = {"type": "record", "name": "Root", "fields": [{"name": "id", "type": "int"}, *fields, {"name": "parent", "type": ["null", "Root"]}]}
        return json.dumps([root, {"type": "record", "name": "Other", "fields": [{"name": "n", "type": "int"}]}] if as_union else root)

    @staticmethod
    def message(id, body, as_union):
        """Its parent has the same fields, and no parent."""
        out = io.BytesIO()
        fastavro.schemaless_writer(out, "int", id)
        own = out.getvalue() + body
        return b"\0" * as_union + own + b"\2" + own + b"\0"

    @staticmethod
    def namesake(histories, id):
        """The schema and a message of another type of event, which a reader of `Root` would take for one of its own."""
        card = {"name": "card", "type": "string", "aliases": [field["name"] for field in histories[0].versions[0]["fields"]]}
        schema, out = {"type": "record", "name": "other.Root", "fields": [{"name": "id", "type": "int"}, card]}, io.BytesIO()
        fastavro.schemaless_writer(out, schema, {"id": id, "card": "4000"})
        return json.dumps(schema), out.getvalue()


class ProtobufChanges(Changes, Protobuf):
    families = [["int", "long", "uint32", "uint64", "boolean", "enum"], ["sint32", "sint64"], ["fixed32", "sfixed32"], ["string", "bytes"]]
    scalars = [kind for family in families for kind in family] + ["enum", "enum", "string", "float", "double"]

    def new_type(self, depth, kinds=("record", "record", "array", "map")):
        if depth > 2 or self.random.random() < 0.35 + 0.15 * depth:
            return self.new_leaf(self.random.choice(self.scalars))
        kind = self.random.choice(kinds)
        return self.new_record(depth + 1, 0) if kind == "record" else self.named({"kind": kind, "item": self.new_type(depth + 1, ["record"])})

    def new_record(self, depth, count):
        record = super().new_record(depth, count)
        if depth < 2 and self.random.random() < 0.3:
            self.numbers += 1
            record["fields"].append(self.new_member(f"o{self.numbers}", depth))
            self.change_add_member(record, None)
        return record

    def new_member(self, oneof, depth):
        return {**self.new_field(3), "optional": False, "oneof": oneof, "type": self.new_type(depth, ["record"])}

    def change_add_member(self, type, _):
        oneofs = [field["oneof"] for field in type.get("fields", []) if "oneof" in field]
        return oneofs and not type["fields"].append(self.new_member(self.random.choice(oneofs), 1))

    def change_into_oneof(self, type, field):
        if field is not None and field["type"] is type and "item" not in type and "oneof" not in field:
            field.update(oneof=f"o{field['number']}n", optional=False)
            return True

    def change_presence(self, type, field):
        if field is not None and field["type"] is type and "item" not in type and "oneof" not in field:
            field["optional"] = not field["optional"]
            return True

    def change_repetition(self, type, field):
        item = type["item"] if type["kind"] == "array" else type
        if field is not None and field["type"] is type and "oneof" not in field and item["kind"] in ("record", "string", "bytes"):
            field["type"] = self.named({"kind": "array", "item": type}) if item is type else item
            return True

    def change_retype(self, type, _):
        others = [kind for family in self.families if type["kind"] in family for kind in family if kind != type["kind"]]
        if others:
            other = self.new_leaf(self.random.choice(others))
            type.clear()
            type.update(other)
            return True

    def change_rename_symbols(self, type, _):
        if type["kind"] == "enum":
            type["symbols"] = {number: f"{symbol}x" for number, symbol in type["symbols"].items()}
            return True

    def value(self, type):
        kind = type["kind"]
        if kind == "record":
            members = {field["oneof"]: field for field in self.random.sample(type["fields"], len(type["fields"])) if "oneof" in field}
            is_set = lambda field: members.get(field.get("oneof"), field) is field and self.random.random() < 0.8
            return {field["name"]: self.value(field["type"]) for field in type["fields"] if is_set(field)}
        if re.search(r"int|long|fixed", kind):
            return self.random.choice([0, 1, 2, 77, 2**40 + 1 if re.search("long|64", kind) else 5, -3 if re.match("int|long|s", kind) else 9])
        return super().value(type)

    def symbols_of(self, enum):
        return enum["symbols"]

    def encoded(self, version):
        return self.class_of(version)(**self.value(self.versions[version])).SerializeToString()

    def reader(self, known, written, use):
        """`use` is `table`, or for a query whether the writer is `older` or `newer`."""
        kinds, written = (known["kind"], written.get("item", written)["kind"]), written.get("item", written)
        if "item" in known:
            return {**known, "item": self.reader(known["item"], written, use)}
        if known["kind"] == "record":
            own = {field["number"]: field for field in written["fields"]}
            fields = [field for field in known["fields"] if field["number"] in own or use != "newer"]
            # A message that has become empty may show its first list or map as empty.
            if not own and not fields and all("item" in field["type"] for field in known["fields"]):
                fields = known["fields"][:1]
            return {**known, "fields": [self.field_reader(field, own.get(field["number"]), use) for field in fields]}
        if kinds == ("enum", "enum"):
            return {**known, "symbols": dict(sorted({**written["symbols"], **known["symbols"]}.items()))}
        # The library would cut a number of 64 bits to an enum's 32.
        if use == "newer" and kinds[0] == "enum" and kinds[1] in ("long", "uint64"):
            return {**written, "shown_as": known}
        # A number is not cut to a narrower type. To an older one, that applies only among those that are BIGINT.
        pattern = r"int|long|fixed" if use == "newer" else r"^(?!uint64).*(int|long|fixed)"
        is_kept = all(re.search(pattern, kind) for kind in kinds) or (use == "newer" and kinds[0] == "boolean")
        return written if is_kept else known

    def plain(self, type, value):
        return super().plain(type.get("shown_as", type), value)

    def field_reader(self, field, written, use):
        if written is None:
            return field
        resolved = {**field, "type": self.reader(field["type"], written["type"], use)}
        has_zero = not written["optional"] and "oneof" not in written and "item" not in written["type"]
        return {**{key: resolved[key] for key in resolved if key != "oneof"}, "optional": False} if use == "newer" and has_zero else resolved

    @functools.cache
    def parsed_reader(self, written, known, use):
        reader = self.reader(self.versions[known], self.versions[written], use)
        return reader, self.compiled(reader)

    def has_several(self, known, written, message):
        """Whether a repeated field has several values, of which a query would see only one."""
        types = {field["number"]: field["type"] for field in known.get("fields", [])}
        for field in written.get("fields", []):
            type, own, value = types.get(field["number"]), field["type"], getattr(message, field["name"])
            values = list(value.values() if own["kind"] == "map" else value) if "item" in own else [value]
            if type and "item" not in type and len(values) > 1:
                return True
            if type and any(self.has_several(type.get("item", type), own.get("item", own), one) for one in values):
                return True
        return False

    def read(self, data, written, known, use):
        if use != "table" and self.has_several(self.versions[known], self.versions[written], self.class_of(written).FromString(data)):
            raise Unresolved
        reader, message = self.parsed_reader(written, known, use)
        return shown(self.versions[known], self.plain(reader, message.FromString(data)))

    @classmethod
    def schema(cls, histories, version, _):
        fields = [line for history in histories for line in history.field_lines(history.versions[version])]
        declared, label = {}, "optional " * (cls.syntax == "proto2")
        # The registry refuses to remove a message, so each keeps its last declaration.
        for history in histories:
            for root in history.versions[: version + 1]:
                declared.update({name: text for name, text in history.declarations(root).items() if name != root["name"]})
        return "\n".join([f'syntax = "{cls.syntax}";', "message Root {", f"{label}int32 id = 1;", *fields, f"{label}Root parent = {PARENT};", "}", *declared.values()])

    @staticmethod
    def message(id, body, _):
        own = b"\10" + varint(id) + body
        return b"\0" + own + varint(PARENT << 3 | 2) + varint(len(own)) + own

    @staticmethod
    def namesake(histories, id):
        numbers = [field["number"] for history in histories for field in history.versions[0]["fields"]]
        fields = [f"string card{number if at else ''} = {number};" for at, number in enumerate(numbers)]
        schema = " ".join(['syntax = "proto3"; package other; message Root { int32 id = 1;', *fields, "}"])
        return schema, b"\0\10" + varint(id) + b"".join(varint(number << 3 | 2) + b"\0044000" for number in numbers)


class Proto2Changes(ProtobufChanges):
    """Every single field has presence, and lists are not packed. An enum is closed, so it cannot stand for a number."""

    syntax = "proto2"
    families = [[kind for kind in family if kind != "enum"] for family in ProtobufChanges.families]

    def new_field(self, depth):
        return {**super().new_field(depth), "optional": True}

    def change_presence(self, type, field):
        return False
