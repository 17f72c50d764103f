//! Files that import each other in a loop can only be read together. No such loop is allowed.

use std::collections::{BTreeMap, BTreeSet};

use super::source::{self, Named, Source};

#[test]
fn no_files_import_each_other_in_a_loop() {
    for files in libraries() {
        let loops = loops(&imports(&files));
        assert!(loops.is_empty(), "files that import each other: {loops:#?}");
    }
}

/// The files of each crate, without those of tests. Cargo allows no loop between crates.
fn libraries() -> impl Iterator<Item = Vec<&'static Source>> {
    let mut libraries = BTreeMap::<_, Vec<_>>::new();
    for file in source::tree()
        .iter()
        .filter(|it| !it.path.contains("/tests"))
    {
        if let Some(library) = file.library() {
            libraries.entry(library).or_default().push(file);
        }
    }
    libraries.into_values()
}

/// A loop of modules needs no loop of files: `shard` uses files of `node`, so no file of `node` may use `shard`.
#[test]
fn no_top_modules_import_each_other_in_a_loop() {
    for files in libraries() {
        let loops = loops_in(&["crate"], &files);
        assert!(
            loops.is_empty(),
            "modules that import each other: {loops:#?}"
        );
    }
}

#[test]
fn no_parts_of_a_shard_import_each_other_in_a_loop() {
    let is_ours = |files: &Vec<&Source>| files[0].library() == Some("ringlog");
    let files = libraries().find(is_ours).expect("the broker's files");
    let loops = loops_in(&["crate", "shard"], &files);
    assert!(loops.is_empty(), "parts that import each other: {loops:#?}");
}

/// The loops between the modules in a parent. The parent's own file counts as one of them, except for a crate's, which
/// re-exports other crates.
fn loops_in(parent: &[&str], files: &[&Source]) -> Vec<Vec<String>> {
    const OWN: &str = "mod.rs";
    let inside = |parts: &[String]| {
        let (front, rest) = parts.split_at_checked(parent.len())?;
        (front == parent).then(|| rest.first().map_or(OWN.to_owned(), String::clone))
    };
    let files = files.iter();
    let files: Vec<_> = files
        .filter_map(|file| Some((inside(&file.module_path())?, file)))
        .filter(|(module, _)| module != OWN || parent.len() > 1)
        .collect();
    let modules: BTreeSet<&str> = files.iter().map(|(module, _)| &**module).collect();
    let mut imports: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (module, file) in &files {
        // The parent alone comes from `pub(super)`.
        let is_import = |path: &Named| path.parts.len() > 1 && path.parts != parent;
        let paths = file.paths().into_iter().filter(is_import);
        let named = paths.filter_map(|path| match inside(&path.parts) {
            Some(name) => modules.get(&*name).or(modules.get(OWN)).copied(),
            None => modules
                .get(&*path.parts[0])
                .copied()
                .filter(|_| module == OWN),
        });
        let others = named.filter(|other| other != module);
        imports.entry(module).or_default().extend(others);
    }
    let owned = |it: BTreeSet<&str>| it.into_iter().map(str::to_owned).collect();
    loops(&imports).into_iter().map(owned).collect()
}

/// The imports of each file. The `mod.rs` of a folder has the shared parts of its files, so it does not count as part
/// of a loop. A folder that has only tests does not count.
fn imports<'a>(files: &[&'a Source]) -> BTreeMap<&'a str, BTreeSet<&'a str>> {
    let is_folder = |file: &Source| {
        let folder = format!("{}/", file.path.trim_end_matches(".rs"));
        file.path.ends_with("/mod.rs") || files.iter().any(|it| it.path.starts_with(&folder))
    };
    let ours = files.iter().copied().filter(|file| !is_folder(file));
    // `io` re-exports the modules of its back end, so each has two paths.
    let is_back_end = |part: &String| ["linux", "uring"].contains(&part.as_str());
    let short = |path: Vec<String>| Vec::from_iter(path.into_iter().filter(|it| !is_back_end(it)));
    let modules: BTreeMap<Vec<String>, &Source> =
        ours.map(|file| (short(file.module_path()), file)).collect();
    let imported = |file: &&Source| {
        let named = file.paths().into_iter().filter_map(|named| {
            let parts = short(named.parts);
            let prefixes = (2..=parts.len()).rev();
            let found = prefixes.filter_map(|len| modules.get(&parts[..len]));
            found.map(|other| &*other.path).next()
        });
        named.filter(|path| *path != file.path).collect()
    };
    modules
        .values()
        .map(|file| (&*file.path, imported(file)))
        .collect()
}

/// The sets of files that import each other, directly or through others.
fn loops<'a>(imports: &BTreeMap<&'a str, BTreeSet<&'a str>>) -> BTreeSet<BTreeSet<&'a str>> {
    let reached: BTreeMap<&str, BTreeSet<&str>> = imports
        .keys()
        .map(|file| (*file, reach(imports, file)))
        .collect();
    let in_loop = reached.iter().filter(|(file, reach)| reach.contains(*file));
    in_loop
        .map(|(file, reach)| {
            let back = reach.iter().filter(|other| reached[*other].contains(file));
            back.copied().collect()
        })
        .collect()
}

fn reach<'a>(imports: &BTreeMap<&'a str, BTreeSet<&'a str>>, from: &str) -> BTreeSet<&'a str> {
    let mut reached = BTreeSet::new();
    let mut open = vec![from];
    while let Some(file) = open.pop() {
        for next in &imports[file] {
            if reached.insert(*next) {
                open.push(next);
            }
        }
    }
    reached
}

#[test]
fn loops_are_found() {
    let files = [
        ("src/a/x.rs", "use super::y::Y;"),
        ("src/a/y.rs", "use crate::b::Z;"),
        ("src/b.rs", "use crate::a::x::X;"),
        ("src/c.rs", "use crate::b::Z; use crate::a::A;"),
        ("src/a/mod.rs", "use crate::c::C;"),
    ]
    .map(|(path, text)| Source::new(path, text));
    let expected = BTreeSet::from(["src/a/x.rs", "src/a/y.rs", "src/b.rs"]);
    assert_eq!(
        loops(&imports(&files.each_ref())),
        BTreeSet::from([expected])
    );
}

#[test]
fn a_loop_through_the_parent_is_found() {
    let files = [
        ("src/a/mod.rs", "mod x; mod y; use x::X;"),
        ("src/a/x/z.rs", "use crate::a::A;"),
        ("src/a/y.rs", "pub(super) use crate::a::A;"),
    ]
    .map(|(path, text)| Source::new(path, text));
    assert_eq!(
        loops_in(&["crate", "a"], &files.each_ref()),
        [["mod.rs", "x"]]
    );
}
