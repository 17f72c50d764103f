"""Reads the public items of a workspace from rustdoc's JSON output, which omits hidden items."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]


@dataclass(frozen=True)
class Item:
    crate: Json
    id: int

    @property
    def name(self) -> str:
        return str(self.crate["index"][str(self.id)]["name"])

    @property
    def kind(self) -> str:
        return str(next(iter(self.crate["index"][str(self.id)]["inner"])))

    @property
    def details(self) -> Json:
        details: Json = self.crate["index"][str(self.id)]["inner"][self.kind]
        return details

    def children(self, ids: list[int]) -> list["Item"]:
        return [Item(self.crate, it) for it in ids if str(it) in self.crate["index"]]


def definition(crate: Json, item_id: int | None) -> str | None:
    """The path at which an item is defined. It identifies the item across crates, but may lead through private modules."""
    entry = crate["paths"].get(str(item_id))
    return entry and "::".join(entry["path"])


class Workspace:
    def __init__(self, directory: Path) -> None:
        crates = {it.stem: json.loads(it.read_text()) for it in sorted(directory.glob("*.json"))}
        self.definitions = {
            ("::".join(entry["path"]), entry["kind"]): Item(crate, int(item_id))
            for crate in crates.values()
            for item_id, entry in crate["paths"].items()
            if entry["crate_id"] == 0 and item_id in crate["index"]
        }
        self.items = [it for name, crate in crates.items() for it in self.members(Item(crate, crate["root"]), name)]
        self.public_paths = {definition(item.crate, item.id): path for path, item in reversed(self.items) if item}

    def members(self, module: Item, path: str) -> Iterator[tuple[str, Item | None]]:
        """All paths below a module. The item is None for a re-export from outside of the workspace."""
        for child in module.children(module.details["items"]):
            item = self.target_of(child) if child.kind == "use" else child
            if child.kind == "use" and child.details["is_glob"]:
                yield from self.members(item, path) if item else ()
                continue
            member = f"{path}::{child.details['name'] if child.kind == 'use' else child.name}"
            yield member, item
            if item and item.kind == "module":
                yield from self.members(item, member)

    def target_of(self, use: Item) -> Item | None:
        target = str(use.details["id"])
        if use.crate["index"].get(target, {}).get("crate_id") == 0:
            return Item(use.crate, int(target))
        entry = use.crate["paths"].get(target)
        return self.definitions.get(("::".join(entry["path"]), entry["kind"])) if entry else None
