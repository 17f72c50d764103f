"""Prints uses that compile only while the types of a released item stay: the types of its fields, variants, parameters and
results, the target of an alias, and the standard traits that it implements. Generic functions and types, the members of traits,
associated constants, and types that the test cannot name are left unchecked."""

import json
import re
from collections.abc import Iterator

from .generics import Printer, UnnameableError, type_parameters
from .rustdoc import Item, Json, Workspace, definition

CHECKED_TRAITS = ("Clone", "Copy", "Debug", "Default", "Display", "Eq", "Error", "Hash", "Ord", "Send", "Sync")
# The test does not depend on all other crates that signatures name, and rustdoc gives only the private paths of their items.
FOREIGN_PATH = re.compile(r"(?<![\w:])(?!ringlog|std::|bytes::|serde_json::)\w+::")
NO_GENERICS: Json = {"params": [], "where_predicates": []}


def typed_uses(workspace: Workspace, path: str, item: Item) -> Iterator[str]:
    printer = Printer(workspace, item.crate, NO_GENERICS)
    if item.kind == "function":
        yield from typed_call(printer, path, item)
    if item.kind == "constant":
        yield from function(printer, [], [binding(printer, item.details["type"], path)])
    if item.kind == "type_alias":
        printer = printer_of(workspace, path, item)
        target = nameable(printer, item.details["type"])
        yield from function(printer, [f"it: &{printer.self_type}"], [target and f"let _: &({target}) = it;"])
    if item.kind in ("struct", "enum"):
        yield from type_uses(workspace, path, item)


def type_uses(workspace: Workspace, path: str, item: Item) -> Iterator[str]:
    blocks = item.children(item.details["impls"])
    for block in (it for it in blocks if it.details["trait"] is None):
        printer = Printer.of_impl(workspace, path, block)
        for member in block.children(block.details["items"]):
            if member.kind == "function":
                yield from typed_call(printer, f"<{printer.self_type}>::{member.name}", member)
    if type_parameters(item.details["generics"]):
        return
    printer = printer_of(workspace, path, item)
    if item.kind == "struct":
        checks = [binding(printer, it.details, f"it.{it.name}") for it in fields_of(item)]
    else:
        checks = [variant_check(printer, path, it) for it in item.children(item.details["variants"])]
    yield from function(printer, [f"it: {printer.self_type}"], [trait_check(printer, blocks), *checks])


def printer_of(workspace: Workspace, path: str, item: Item) -> Printer:
    generics = item.details["generics"]
    return Printer(workspace, item.crate, generics, path + parameters(generics))


def parameters(generics: Json) -> str:
    names = ", ".join(it["name"] for it in generics["params"])
    return names and f"<{names}>"


def fields_of(item: Item) -> list[Item]:
    """The public fields of a struct or a variant. Those of a tuple have numbers as names."""
    match item.details["kind"]:
        case {"plain": {"fields": ids}} | {"struct": {"fields": ids}} | {"tuple": ids}:
            return item.children(ids)
    return []


def variant_check(printer: Printer, path: str, variant: Item) -> str:
    fields = fields_of(variant)
    names = "".join(f"{it.name}: a{index}, " for index, it in enumerate(fields))
    checks = " ".join(filter(None, (binding(printer, it.details, f"*a{index}") for index, it in enumerate(fields))))
    return checks and f"if let {path}::{variant.name} {{ {names}.. }} = &it {{ {checks} }}"


def trait_check(printer: Printer, blocks: list[Item]) -> str:
    own = [it.details for it in blocks if not it.details["is_negative"] and not it.details["blanket_impl"]]
    traits = [it["trait"] for it in own if it["trait"]]
    paths = [(definition(printer.crate, it["id"]) or "").split("::") for it in traits]
    bounds = sorted({f"std::{it[1]}::{it[-1]}" for it in paths if it[0] == "core" and it[-1] in CHECKED_TRAITS})
    return f"fn is(_: &(impl {' + '.join(bounds)})) {{}} is(&it);" if bounds else ""


def typed_call(printer: Printer, callee: str, member: Item) -> Iterator[str]:
    generics, signature, header = (member.details[it] for it in ("generics", "sig", "header"))
    if type_parameters(generics) or type_parameters(printer.generics):
        return
    types = [nameable(printer, parameter) for _, parameter in signature["inputs"]]
    inputs = [f"a{index}: {it}" for index, it in enumerate(types) if it]
    call = f"{callee}({', '.join(f'a{index}' if it else 'any()' for index, it in enumerate(types))})"
    call = f"unsafe {{ {call} }}" if header["is_unsafe"] else call
    result = f"{call}.await" if header["is_async"] else call
    check = binding(printer, signature["output"] or {"tuple": []}, result) or f"let _ = {result};"
    lifetimes = {"params": printer.generics["params"] + generics["params"], "where_predicates": []}
    scope = Printer(printer.workspace, printer.crate, lifetimes)
    yield from (f"async {it}" if header["is_async"] else it for it in function(scope, inputs, [check]))


def nameable(printer: Printer, of: Json) -> str:
    """The type as source code, or an empty text."""
    if '"impl_trait"' in json.dumps(of):
        return ""
    try:
        name = printer.type(of)
    except UnnameableError:
        return ""
    return "" if FOREIGN_PATH.search(name) else name


def binding(printer: Printer, of: Json, value: str) -> str:
    name = nameable(printer, of)
    return name and f"let _: {name} = {value};"


def function(printer: Printer, inputs: list[str], checks: list[str]) -> Iterator[str]:
    if any(checks):
        yield f"fn uses{parameters(printer.generics)}({', '.join(inputs)}) {{ {' '.join(filter(None, checks))} }}"
