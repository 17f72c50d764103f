"""Prints the use of a generic member. The compiler accepts one only if it can infer all type parameters, so the use is in a
function that has the same parameters and bounds."""

import json
from dataclasses import dataclass

from .rustdoc import Item, Json, Workspace, definition

STANDARD_CRATES = ("core", "alloc", "std")
# The modules that are part of a public path. All other nested modules of the standard library are private.
STANDARD_NESTED = ("std::os::fd", "std::collections::hash_map", "std::sync::atomic", "std::sync::mpsc")


class UnnameableError(Exception):
    """A signature has a type that other crates cannot name."""


def type_parameters(generics: Json) -> list[Json]:
    return [it for it in generics["params"] if "lifetime" not in it["kind"]]


@dataclass
class Printer:
    workspace: Workspace
    crate: Json
    generics: Json
    self_type: str = ""
    # For a trait, the bound of the type parameter that stands for `Self`.
    self_bound: str = ""

    @staticmethod
    def of_impl(workspace: Workspace, path: str, block: Item) -> "Printer":
        printer = Printer(workspace, block.crate, block.details["generics"])
        printer.self_type = path + printer.arguments(block.details["for"]["resolved_path"]["args"])
        return printer

    @staticmethod
    def of_trait(workspace: Workspace, path: str, trait: Item) -> "Printer":
        names = ", ".join(it["name"] for it in trait.details["generics"]["params"])
        return Printer(workspace, trait.crate, trait.details["generics"], "Implementor", f"{path}<{names}>")

    def use(self, member: Item) -> str:
        if member.kind == "function":
            return self.call(member)
        if member.kind == "assoc_type":
            return self.function([], [f"_: &{self.self_type}::{member.name}"], "")
        return self.function([], [], f"let _ = <{self.self_type}>::{member.name};")

    def call(self, method: Item) -> str:
        inputs, arguments = [], []
        for index, (_, parameter) in enumerate(method.details["sig"]["inputs"]):
            is_synthetic = '"impl_trait"' in json.dumps(parameter)
            inputs += [f"a{index}: {self.type(parameter)}"] if is_synthetic else []
            arguments.append(f"a{index}" if is_synthetic else "any()")
        named = [it["name"] for it in type_parameters(method.details["generics"]) if not it["name"].startswith("impl ")]
        turbofish = f"::<{', '.join(named)}>" if named else ""
        body = f"let _ = <{self.self_type}>::{method.name}{turbofish}({', '.join(arguments)});"
        return self.function([method.details["generics"]], inputs, body)

    def function(self, scopes: list[Json], inputs: list[str], body: str) -> str:
        scopes = [self.generics, *scopes]
        parameters = [it for scope in scopes for it in scope["params"] if not it["name"].startswith("impl ")]
        parameters.sort(key=lambda it: "lifetime" not in it["kind"])
        predicates = [it["bound_predicate"] for scope in scopes for it in scope["where_predicates"] if "bound_predicate" in it]
        clauses = ", ".join(f"{self.type(it['type'])}: {self.bounds(it['bounds'])}" for it in predicates)
        declared = [*map(self.parameter, parameters), *([f"{self.self_type}: {self.self_bound}"] if self.self_bound else [])]
        # A parameter of the type brings the lifetime bounds that the type implies.
        head = f"fn uses<{', '.join(declared)}>({', '.join([f'it: &{self.self_type}', *inputs])})"
        return f"{head}{clauses and ' where ' + clauses} {{ {body} }}"

    def parameter(self, parameter: Json) -> str:
        match parameter["kind"]:
            case {"const": constant}:
                return f"const {parameter['name']}: {self.type(constant['type'])}"
            case {"type": {"bounds": [_, *_] as bounds}}:
                return f"{parameter['name']}: {self.bounds(bounds)}"
        return str(parameter["name"])

    def bounds(self, bounds: list[Json]) -> str:
        return " + ".join(map(self.bound, bounds))

    def bound(self, bound: Json) -> str:
        if "outlives" in bound:
            return str(bound["outlives"])
        trait = bound["trait_bound"]
        lifetimes = ", ".join(it["name"] for it in trait["generic_params"])
        prefix = "?" if trait["modifier"] == "maybe" else lifetimes and f"for<{lifetimes}> "
        return prefix + self.path(trait["trait"])

    def path(self, path: Json) -> str:
        defined = definition(self.crate, path["id"]) or ""
        parts = defined.split("::")
        if parts[0] in STANDARD_CRATES:
            standard = "::".join(["std", *parts[1:]])
            module = next((it for it in STANDARD_NESTED if standard.startswith(f"{it}::")), f"std::{parts[1]}")
            return f"{module}::{parts[-1]}{self.arguments(path['args'])}"
        if defined in self.workspace.public_paths:
            return self.workspace.public_paths[defined] + self.arguments(path["args"])
        if not defined or parts[0].startswith("ringlog"):
            raise UnnameableError(defined or path["path"])
        return f"{parts[0]}::{parts[-1]}{self.arguments(path['args'])}"

    def arguments(self, arguments: Json | None) -> str:
        match arguments:
            case {"parenthesized": {"inputs": inputs, "output": output}}:
                return f"({', '.join(map(self.type, inputs))}){f' -> {self.type(output)}' if output else ''}"
            case {"angle_bracketed": {"args": positional, "constraints": constraints}} if positional or constraints:
                return f"<{', '.join([*map(self.argument, positional), *map(self.constraint, constraints)])}>"
        return ""

    def argument(self, argument: Json) -> str:
        if "type" in argument:
            return self.type(argument["type"])
        return str(argument.get("lifetime") or argument["const"]["expr"])

    def constraint(self, constraint: Json) -> str:
        if "equality" in constraint["binding"]:
            return f"{constraint['name']} = {self.type(constraint['binding']['equality']['type'])}"
        return f"{constraint['name']}: {self.bounds(constraint['binding']['constraint'])}"

    def type(self, of: Json) -> str:
        match of:
            case {"generic": "Self"}:
                return self.self_type
            case {"generic": name} | {"primitive": name}:
                return str(name)
            case {"resolved_path": path}:
                return self.path(path)
            case {"borrowed_ref": {"lifetime": lifetime, "is_mutable": is_mutable, "type": target}}:
                return f"&{f'{lifetime} ' if lifetime else ''}{'mut ' if is_mutable else ''}({self.type(target)})"
            case {"impl_trait": bounds}:
                return f"impl {self.bounds(bounds)}"
            case {"dyn_trait": {"traits": traits}}:
                return "dyn " + " + ".join(self.path(it["trait"]) for it in traits)
            case {"tuple": parts}:
                return f"({''.join(f'{self.type(it)}, ' for it in parts)})"
            case {"slice": element}:
                return f"[{self.type(element)}]"
            case {"array": {"type": element, "len": length}}:
                return f"[{self.type(element)}; {length}]"
            case {"qualified_path": {"name": name, "self_type": owner}}:
                return f"{self.type(owner)}::{name}"
        raise UnnameableError(json.dumps(of))
